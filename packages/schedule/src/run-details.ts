import { describeError, tryParseJson } from "@quorate/core/internal";

/** The fields of a stored run that earlier releases do not know. */
export interface RunDetails {
  readonly error?: string | undefined;
  /** The id of the trigger that requested the run. */
  readonly trigger?: string | undefined;
  /** The number of earlier attempts that count towards `maxReruns`. Missing in the first attempt. */
  readonly reruns?: number | undefined;
}

type DetailedRun = RunDetails & { readonly outcome: string; readonly run?: string | undefined };

/** Sizes are stored bytes. With them, a history of 1000 failed runs fits into a znode. */
const maxErrorBytes = 1000;
/** After the newest errors have used this many bytes, older ones are shortened to `maxOldErrorBytes`. */
const errorBudgetBytes = 50 * maxErrorBytes;
const maxOldErrorBytes = 64;
const maxTriggerLength = 36;

/** Describes a thrown value for the run history, truncated to `maxErrorBytes`. */
export function storedError(error: unknown): string {
  for (let maxLength = maxErrorBytes; ; maxLength = Math.floor(maxLength * 0.95)) {
    const text = describeError(error, maxLength);
    if (storedBytes(text) <= maxErrorBytes) return text;
  }
}

/**
 * The stored form of a history. Earlier releases drop unknown fields when they rewrite the history, but keep `run`. A
 * run that has ended therefore stores its details there, as `<name>/<JSON>`. While the run is in progress, those
 * releases need the plain name.
 */
export function packDetails(records: readonly DetailedRun[]): unknown[] {
  let budgetBytes = errorBudgetBytes;
  const pack = (record: DetailedRun): unknown => {
    const { error: fullError, trigger, reruns, ...known } = record;
    if (record.outcome === "running" || (fullError ?? trigger ?? reruns) === undefined) return record;
    const error = fullError && truncate(fullError, budgetBytes > 0 ? maxErrorBytes : maxOldErrorBytes);
    budgetBytes -= storedBytes(error ?? "");
    return { ...known, run: `${record.run ?? ""}/${JSON.stringify({ trigger, reruns, error })}` };
  };
  return records.toReversed().map(pack).toReversed();
}

/** The `run` and the details of a stored record. Invalid details are ignored. */
export function unpackDetails(record: { readonly run?: unknown }): RunDetails & { readonly run: unknown } {
  const [, run = record.run, packed] = (typeof record.run === "string" && /^([^/]*)\/(\{.*)$/s.exec(record.run)) || [];
  const details = packed === undefined ? record : (tryParseJson(packed) ?? {});
  const { error, trigger, reruns } = details as Readonly<Record<string, unknown>>;
  return {
    run,
    ...(typeof error === "string" && { error: truncate(error, maxErrorBytes) }),
    ...(typeof trigger === "string" && trigger.length <= maxTriggerLength && { trigger }),
    ...(Number.isSafeInteger(reruns) && { reruns: reruns as number }),
  };
}

/** The text is escaped twice: in the details, and in the state. */
function storedBytes(text: string): number {
  return Buffer.byteLength(JSON.stringify(JSON.stringify(text))) - String.raw`"\"\""`.length;
}

function truncate(text: string, maxBytes: number): string {
  if (text.length <= maxBytes && storedBytes(text) <= maxBytes) return text;
  let kept = "";
  let leftBytes = maxBytes - storedBytes("…");
  for (const character of text) {
    leftBytes -= storedBytes(character);
    if (leftBytes < 0) break;
    kept += character;
  }
  return `${kept}…`;
}
