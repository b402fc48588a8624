import { ConfigWatcher, type ExpectedVersion } from "@quorate/config";
import type { Client } from "@quorate/core";
import { joinPath, LimitError, nodeName, parentPath, parseJson } from "@quorate/core/internal";
import { type CallOptions, withDeadline } from "@quorate/core/recipe";
import type { ConfigValidation, ConfigVersion } from "../../view.ts";
import type { ZnodeTree } from "../layouts/layout.ts";
import { ChangeRefusedError } from "./change-refused-error.ts";

/** The number of versions that a new history keeps. A longer existing history keeps its length. */
const defaultHistoryLength = 20;
const maxHistoryLength = 1_000;
/** A history is read into memory in full. */
const maxBytes = 16 * 1024 * 1024;
/**
 * The maximum number of characters sent to the page, per version and in total. JSON may escape one character as six.
 */
const maxLength = 2 * 1024 * 1024;
const maxTotalLength = 16 * 1024 * 1024;

export interface ConfigTarget {
  readonly client: Client;
  readonly tree: ZnodeTree;
  readonly path: string;
  /** The author to record in the history. */
  readonly author: string;
  readonly validation?: ConfigValidation;
}

/** The stored versions of a configuration, newest first. A configuration without a history has one version. */
export function versionsOf(target: ConfigTarget, options: CallOptions): Promise<readonly ConfigVersion[]> {
  return withConfig("history", target, options, async (config, inner) => {
    const versions = await config.history(inner);
    let remaining = maxTotalLength;
    return versions.map(({ version, mzxid, time, value }) => {
      const text = (value ?? "").slice(0, Math.max(0, Math.min(maxLength, remaining)));
      remaining -= JSON.stringify(text).length;
      const isWhole = text.length === value?.length;
      return { version, mzxid: String(mzxid), atMs: time.getTime(), text, ...(!isWhole && { truncated: true }) };
    });
  });
}

/**
 * Writes `text` if the configuration is still at `version`.
 *
 * @throws ChangeRefusedError if the current text is a JSON document and the new one is not, because readers would
 *   reject it
 */
export async function edit(
  target: ConfigTarget,
  text: string,
  version: number | ExpectedVersion,
  options: CallOptions,
): Promise<void> {
  const { tree, path } = target;
  if ((tree.get(path)?.stat.ephemeralOwner ?? 0n) !== 0n) {
    throw new ChangeRefusedError(`cannot edit ${path}: it is an ephemeral znode, not a configuration`, {
      op: "edit",
      path,
    });
  }
  return withConfig("edit", target, options, async (config, inner) => {
    assertStillJson(path, config.value, text);
    await config.set(text, { version, ...inner });
  });
}

export function rollBack(target: ConfigTarget, version: number | ExpectedVersion, options: CallOptions): Promise<void> {
  return withConfig("rollback", target, options, async (config, inner) => {
    await config.rollback(version, inner);
  });
}

function withConfig<T>(
  op: string,
  { client, tree, path, author }: ConfigTarget,
  options: CallOptions,
  use: (config: ConfigWatcher<string>, inner: CallOptions) => Promise<T>,
): Promise<T> {
  return withDeadline(options, { op, path }, async (inner) => {
    const head = joinPath(joinPath(parentPath(path), ".history"), nodeName(path));
    const entries = tree.children(head).map((name) => tree.get(joinPath(head, name))?.stat.dataLength ?? 0);
    if (entries.reduce((sum, length) => sum + length, 0) > maxBytes) {
      throw new ChangeRefusedError(`the history of ${path} is larger than ${maxBytes} bytes`, { op, path });
    }
    const history = Math.min(Math.max(defaultHistoryLength, entries.length), maxHistoryLength);
    // A deleted configuration can be restored from its history.
    const configOptions = { codec: "text", history, author, default: "", ...inner } as const;
    await using config = await ConfigWatcher.open(client, path, configOptions);
    return await use(config, inner);
  });
}

function assertStillJson(path: string, before: string, text: string): void {
  const stored = asDocument(before);
  const given = asDocument(text);
  const context = { op: "edit", path };
  if (given instanceof LimitError && stored !== false) {
    throw new ChangeRefusedError(`edit ${path}: the text ${given.message}`, { ...context, cause: given });
  }
  if (stored === true && given === false) {
    throw new ChangeRefusedError(
      `edit ${path}: the new text must be a JSON object or array, because the current one is`,
      context,
    );
  }
}

/**
 * Whether the text is a JSON object or array, or else the limit that it exceeds. Other JSON, such as a number, could
 * also be plain text.
 */
function asDocument(text: string): boolean | LimitError {
  if (!/^\s*[[{]/.test(text)) return false;
  try {
    parseJson(text);
    return true;
  } catch (error) {
    return error instanceof LimitError && error;
  }
}
