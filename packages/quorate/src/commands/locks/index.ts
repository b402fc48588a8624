import type { Command } from "commander";
import { serverCommand, setConnectedAction } from "../../cli/command.ts";
import { noneFound, reportIncomplete } from "../../cli/incomplete.ts";
import type { Output } from "../../cli/output.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { explainIdleLock } from "../listings/idle-path.ts";
import type { HeldLock } from "./held-locks.ts";

interface Options {
  readonly watch?: true;
  readonly shared?: true;
}

export function locks(): Command {
  const command = serverCommand(
    {
      name: "locks",
      arguments: [["[path]", "a lock, or an ancestor of locks; default /"]],
      summary: "Show the holders and waiters of locks",
      details:
        "For a lock at the path, lists every holder and waiter. For each lock below it, shows the oldest holder and the number of waiters. FOR is the time since the contender joined the wait queue. Locks are recognized by their znode names, including those of Apache Curator and kazoo. Exits with status 5 if a directory is unreadable.",
      examples: [
        ["locks /locks/backup", "id, host, age and fencing token of each contender"],
        ["locks /locks", "one row per lock: kind, holder, number of waiters"],
        ["locks /locks --watch", "update live until Ctrl-C"],
      ],
    },
    (own) =>
      own
        .option("-w, --watch", "watch for changes until Ctrl-C; the path need not exist yet")
        .option("--shared", "show only read-write locks"),
  );
  return setConnectedAction<[string?], Options>(command, async ({ client, out, signal }, [path = "/"], options) => {
    // This fails if the path does not exist or cannot be read.
    if (options.watch !== true) await client.children(path, { signal }).catch(explainIdleLock);
    const { heldLocks, hiddenIn } = await import("./held-locks.ts");
    await using cache = await client.cache(path, { unreadable: true, signal });
    const incomplete = reportIncomplete(out, { unreadable: hiddenIn(cache) });
    const snapshots = heldLocks(cache, ({ kind }) => options.shared !== true || kind === "read-write", signal);
    if (options.watch === true) {
      const { watchLocks } = await import("./watch-locks.ts");
      out.note(`watching the locks at and below ${safeLine(path)}; press Ctrl-C to stop`);
      return await out.withoutProgress(() => watchLocks(out, path, snapshots));
    }
    const { value: all = [] } = await snapshots.next();
    await show(out, path, all, incomplete);
    return incomplete;
  });
}

async function show(
  out: Output,
  path: string,
  all: readonly HeldLock[],
  incomplete: number | undefined,
): Promise<void> {
  const { lockJson, formatLocks } = await import("./held-locks.ts");
  if (!out.isJson) {
    const text = await formatLocks(path, all, out.colors);
    return out.line(all.length === 0 ? noneFound(text, incomplete) : text);
  }
  const own = all.find((lock) => lock.path === path);
  const json = own === undefined ? { path, holders: [], queue: [] } : lockJson(own);
  out.result({ ...json, locks: all.filter((lock) => lock !== own).map(lockJson) }, () => {});
}
