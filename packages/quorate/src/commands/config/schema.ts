import { existsSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { codecNamed } from "@quorate/config";
import { formatInvalid, isPlainObject, type LoadedCodec, pause, type Schema, timers } from "@quorate/core/internal";
import { Format } from "@quorate/core/recipe";
import { type ConfigWrite, formatOfWrite } from "@quorate/inspector/parts";
import { codeOf, ExitStatus, UsageError, userCode } from "../../cli/exit-status.ts";
import { messageOf } from "../../cli/output.ts";
import type { Run } from "../../cli/run.ts";
import { safeLine } from "../../cli/safe-text.ts";

type Module = { readonly default?: Module } & Partial<Schema>;

/** Validates the text as a `ConfigWatcher` with the schema would. `what` names the text. @throws UsageError */
type Validator = (write: ConfigWrite, what: string) => Promise<void>;

/** Runs the module, whose default export is the schema. @throws UsageError */
export async function loadSchema(file: string | undefined, { out, signal }: Run): Promise<Validator | undefined> {
  if (file === undefined) return undefined;
  if (!existsSync(file)) throw new UsageError(`the schema ${file} does not exist`);
  const load = (): Promise<Module> => import(pathToFileURL(file).href);
  const module = await runUserCode(load, signal).catch((error: unknown) => {
    const needsLoader = /\.[cm]?ts$/.test(file) && (error instanceof SyntaxError || codeOf(error)?.startsWith("ERR_"));
    const advice = needsLoader ? "; use the compiled file, or install tsx and set NODE_OPTIONS=--import=tsx" : "";
    throw new UsageError(`cannot load the schema ${file}: ${messageOf(error)}${advice}`);
  });
  // TypeScript compiles a default export to `exports.default` in CommonJS.
  const schema = [module.default, module.default?.default].find((one) => one?.["~standard"]?.validate !== undefined);
  if (schema === undefined) throw new UsageError(`the default export of ${file} must be a Standard Schema`);
  return async (write, what) => {
    const format = new Format((await codecNamed(formatOfWrite(write))) as LoadedCodec, schema as Schema);
    const result = await runUserCode(async () => format.read(Buffer.from(write.text)), signal);
    if (result.kind === "missing") throw new UsageError(`${what} is empty, which readers treat as missing`);
    if (result.kind === "invalid") throw new UsageError(formatInvalid(`${what} is invalid`, result));
    const ignored = await runUserCode(() => ignoredKeys(format, write.text, result.value), signal);
    if (ignored.length > 0) out.warn(safeLine(`the schema ignores these keys of ${what}: ${ignored.join(", ")}`));
  };
}

/** Each suspect costs a validation, which can be slow. */
const [maxSuspects, maxSuspectsMs] = [50, 5_000];

/** The key of a record can be a token, and the warning appears in the log of every run. */
const tokenPattern = /^(?=.*\d).{10,}|^.{24,}/;

/** The keys that the schema's output lacks, and without which it is the same: a transform may only have renamed one. */
async function ignoredKeys(format: Format<unknown>, text: string, value: unknown): Promise<string[]> {
  const decoded = await format.decode(Buffer.from(text));
  if (decoded.kind !== "value") return [];
  const isParent = (item: unknown): item is Record<string, unknown> =>
    typeof item === "object" && item !== null && (isPlainObject(item) || Array.isArray(item));
  const ignored: string[] = [];
  let suspects = 0;
  const deadline = timers.performance.now() + maxSuspectsMs;
  const isAccepted = async (mustBeSame: boolean): Promise<boolean> => {
    const result = await format.validate(decoded.value);
    return result.kind === "value" && (!mustBeSame || isDeepStrictEqual(result.value, value));
  };
  // A random default makes every output differ.
  let isRepeatable: boolean | undefined;
  const visit = async (input: unknown, output: unknown, prefix: string): Promise<void> => {
    if (!isParent(input) || !isParent(output)) return;
    for (const [key, item] of Object.entries(input)) {
      if (Object.hasOwn(output, key)) await visit(item, output[key], `${prefix}${tokenPattern.test(key) ? "*" : key}.`);
      else if (!Array.isArray(input) && suspects++ < maxSuspects && timers.performance.now() < deadline) {
        isRepeatable ??= await isAccepted(true);
        delete input[key];
        if (await isAccepted(isRepeatable)) ignored.push(prefix + key);
        input[key] = item;
      }
    }
  };
  await visit(decoded.value, value, "");
  return ignored;
}

/** Ends on Ctrl-C or a timeout. Meanwhile stdout goes to stderr, so that a module's log does not corrupt the result. */
async function runUserCode<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
  userCode.hasRun = true;
  const finished = new AbortController();
  const { write } = process.stdout;
  process.stdout.write = process.stderr.write.bind(process.stderr);
  // A module that calls process.exit(0) must not look like a successful write.
  const onExit = (): void => {
    process.stderr.write("quorate: the schema ended the process; nothing was written\n");
    process.exitCode = ExitStatus.usage;
  };
  process.once("exit", onExit);
  const timeout = pause(30_000, signal, finished.signal).then(() => {
    throw new UsageError("the schema did not finish within 30s");
  });
  return Promise.race([work(), timeout]).finally(() => {
    process.stdout.write = write;
    process.off("exit", onExit);
    finished.abort();
  });
}
