import type { ExpectedVersion } from "@quorate/config";
import { BadVersionError, type Client, InvalidArgumentError } from "@quorate/core";
import { describeType, ErrorCode, hex, invalidArgument, parentPath } from "@quorate/core/internal";
import { type CallOptions, compareAndSet, withDeadline } from "@quorate/core/recipe";
import { revokeContender } from "@quorate/lock";
import { entryWithEnabled } from "@quorate/registry";
import { pauseSchedule, resumeSchedule, triggerSchedule } from "@quorate/schedule";
import type { Change, ConfigReference, Item, ItemKind } from "../../view.ts";
import type { ZnodeTree } from "../layouts/layout.ts";
import { ChangeRefusedError } from "./change-refused-error.ts";
import { edit, rollBack } from "./config-text.ts";
import { deadLettersOf, discardUpTo, retryAll } from "./failed-items.ts";

export interface ChangeContext {
  readonly client: Client;
  readonly tree: ZnodeTree;
  readonly author: string;
  /** The current item at a path. */
  itemAt(kind: ItemKind, path: string): Item | undefined;
}

/** @throws ChangeRefusedError; the errors of the recipe that applies the change */
export async function applyChange(context: ChangeContext, change: Change, options: CallOptions): Promise<void> {
  const { client } = context;
  const { path } = change;
  switch (change.do) {
    case "edit-config":
      return edit(
        { ...context, path, validation: change },
        checked("text", change.text, "string"),
        versionIn(change),
        options,
      );
    case "roll-back-config":
      return rollBack({ ...context, path, validation: change }, versionIn(change), options);
    case "ask-to-hand-over":
      return askToHandOver(context, path, options);
    case "retry-failed-item":
      return deadLettersOf(client, path).retry(checked("item", change.item, "string"), options);
    case "discard-failed-item":
      requireItem(context, "queue", change);
      return deadLettersOf(client, path).delete(checked("item", change.item, "string"), options);
    case "retry-failed-items":
      requireItem(context, "queue", change);
      return retryAll(client, context.tree, path, options);
    case "discard-failed-items":
      requireItem(context, "queue", change);
      return discardUpTo(client, context.tree, path, zxidIn("upTo", change.upTo), options);
    case "pause-schedule":
      return pauseSchedule(client, path, options);
    case "resume-schedule":
      return resumeSchedule(client, path, options);
    case "trigger-schedule":
      return void (await triggerSchedule(client, path, options));
    case "set-enabled":
      return setEnabled(client, path, checked("enabled", change.enabled, "boolean"), options);
    default:
      throw invalidArgument("do", "a known kind of change", (change as { readonly do?: unknown }).do, { op: "change" });
  }
}

function requireItem({ itemAt }: ChangeContext, kind: ItemKind, { do: op, path }: Change): void {
  if (itemAt(kind, path) === undefined) throw new ChangeRefusedError(`${path} is not a ${kind}`, { op, path });
}

/**
 * Only mutex holders watch for revocation requests. The request overwrites the znode's data, so it must not be written
 * to any other znode.
 */
async function askToHandOver({ client, itemAt }: ChangeContext, path: string, options: CallOptions): Promise<void> {
  const lock = itemAt("lock", parentPath(path));
  const holder =
    lock?.kind === "lock" && lock.type === "mutex" ? lock.holders.find((one) => one.path === path) : undefined;
  const notHeld = (): Error =>
    new ChangeRefusedError(`${path} is not the current holder of a mutex`, { op: "ask-to-hand-over", path });
  if (holder === undefined) throw notHeld();
  await withDeadline(options, { op: "ask-to-hand-over", path }, async (inner) => {
    // The model may lag, and the path may belong to another contender by now.
    const stat = holder.unreadable === true ? undefined : await client.exists(path, inner);
    const isOther =
      stat !== undefined && (hex(stat.ephemeralOwner) !== holder.session || Number(stat.ctime) !== holder.sinceMs);
    if (isOther) throw notHeld();
    if (!(await revokeContender(client, { path, fencingToken: stat?.czxid ?? -1n }, inner))) throw notHeld();
  });
}

function setEnabled(client: Client, path: string, enabled: boolean, options: CallOptions): Promise<void> {
  const context = { op: "set-enabled", path };
  return withDeadline(options, context, async (inner) => {
    // A restarted instance has the same path and version, and may have another address.
    const base = await client.get(path, inner);
    const result = await compareAndSet(
      client,
      path,
      base,
      Buffer.from(entryWithEnabled(path, base.data, enabled)),
      inner,
    );
    if (result.kind !== "written") throw new BadVersionError(ErrorCode.BAD_VERSION, context);
  });
}

function versionIn({ version, mzxid }: ConfigReference): number | ExpectedVersion {
  checked("version", version, "number");
  return mzxid === undefined ? version : { version, mzxid: zxidIn("mzxid", mzxid) };
}

function zxidIn(name: string, text: string): bigint {
  if (/^-?\d{1,19}$/.test(checked(name, text, "string"))) return BigInt(text);
  throw invalidArgument(name, "a decimal integer", text, { op: "change" });
}

/** Changes arrive over HTTP, so their types must be checked at run time. */
function checked<Value extends string | number | boolean>(name: string, value: Value, type: string): Value {
  if (typeof value === type) return value;
  throw new InvalidArgumentError(`${name} must be a ${type}, got ${describeType(value)}`, { op: "change" });
}
