import type { Command } from "commander";
import { doingConnected, serverCommand } from "../../cli/command.ts";
import type { Output } from "../../cli/output.ts";
import { safeLine } from "../../cli/safe-text.ts";
import type { HeldLock } from "./held-locks.ts";

interface Options {
  readonly watch?: true;
  readonly shared?: true;
}

export function locks(): Command {
  const command = serverCommand(
    {
      name: "locks",
      arguments: [["[path]", "a lock, or a znode with locks below it; default /"]],
      summary: "Show who holds a lock and who waits for it, or all locks below a path",
      details:
        "Of a lock at the path itself everybody who holds it or waits, of each lock below it the oldest holder and how many wait. FOR is the time since they lined up. Locks are found by the names of their znodes, those of Apache Curator and kazoo too.",
      examples: [
        ["locks /locks/backup", "who, where, since when, with which token"],
        ["locks /locks", "all locks below it: kind, holder, how many wait"],
        ["locks /locks --watch", "live, until Ctrl-C"],
      ],
    },
    (own) =>
      own
        .option("-w, --watch", "follow them, until Ctrl-C: the path need not exist yet")
        .option("--shared", "read-write locks only"),
  );
  return doingConnected<[string?], Options>(command, async ({ client, out, signal }, [path = "/"], options) => {
    // This fails if the path does not exist or cannot be read.
    if (options.watch !== true) await client.children(path, { signal });
    const { heldLocks, hiddenIn } = await import("./held-locks.ts");
    await using cache = await client.cache(path, { unreadable: true, signal });
    warn(out, hiddenIn(cache));
    const pictures = heldLocks(cache, ({ kind }) => options.shared !== true || kind === "read-write", signal);
    if (options.watch === true) {
      const { watchLocks } = await import("./watch-locks.ts");
      out.note(`watching the locks at and below ${safeLine(path)}; Ctrl-C ends it`);
      return await out.endless(() => watchLocks(out, path, pictures));
    }
    const { value: all = [] } = await pictures.next();
    await show(out, path, all);
  });
}

function warn(out: Output, [first, ...others]: readonly string[]): void {
  if (first === undefined) return;
  out.warn(`${safeLine(first)}${others.length === 0 ? "" : ` and ${others.length} more`} may not be listed`);
}

async function show(out: Output, path: string, all: readonly HeldLock[]): Promise<void> {
  const { lockJson, lockPicture } = await import("./held-locks.ts");
  if (!out.isJson) return out.line(await lockPicture(path, all, out.colors));
  const own = all.find((lock) => lock.path === path);
  const shown = own === undefined ? { path, holders: [], queue: [] } : lockJson(own);
  out.result({ ...shown, locks: all.filter((lock) => lock !== own).map(lockJson) }, () => {});
}
