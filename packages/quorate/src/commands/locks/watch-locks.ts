import type { Output } from "../../cli/output.ts";
import { isLive, LiveRows } from "../../cli/progress.ts";
import { isoTime, timeOfDay, wallClockMs } from "../../cli/time.ts";
import type { HeldLock } from "./held-locks.ts";
import { formatLocks, lockJson, lockLine } from "./held-locks.ts";

const redrawMs = 200;

/** Redraws a live table on a terminal. Otherwise prints a line for each lock that changes. */
export function watchLocks(out: Output, path: string, snapshots: AsyncIterable<readonly HeldLock[]>): Promise<void> {
  return isLive(out) ? draw(out, path, snapshots) : printChanges(out, snapshots);
}

async function draw(out: Output, path: string, snapshots: AsyncIterable<readonly HeldLock[]>): Promise<void> {
  const screen = new LiveRows();
  let newest: readonly HeldLock[] = [];
  const redraw = async (): Promise<void> => screen.show((await formatLocks(path, newest, out.colors)).split("\n"));
  // Redraw on a timer, because the table shows how long each lock has been held.
  let timer: NodeJS.Timeout | undefined;
  try {
    for await (newest of snapshots) timer ??= setInterval(() => void redraw(), redrawMs);
  } finally {
    clearInterval(timer);
  }
  await redraw();
}

async function printChanges(out: Output, snapshots: AsyncIterable<readonly HeldLock[]>): Promise<void> {
  let previous = new Map<string, HeldLock>();
  for await (const snapshot of snapshots) {
    const now = new Map(snapshot.map((lock) => [`${lock.path} ${lock.kind}`, lock]));
    const free = [...previous]
      .filter(([key]) => !now.has(key))
      .map(([, lock]) => ({ ...lock, holders: [], queue: [] }));
    const changed = [...now].filter(([key, lock]) => !isSame(lock, previous.get(key))).map(([, lock]) => lock);
    const time = wallClockMs();
    for (const lock of [...free, ...changed])
      out.event({ time: isoTime(time), ...lockJson(lock) }, `${out.colors.dim(timeOfDay(time))}  ${lockLine(lock)}`);
    previous = now;
  }
}

function isSame(one: HeldLock, other: HeldLock | undefined): boolean {
  const [left, right] = [one, other].map((lock) => lock && [lock.holders, lock.queue].map(pathsOf).join(" "));
  return left === right;
}

function pathsOf(contenders: HeldLock["queue"]): string {
  return contenders.map(({ path }) => path).join();
}
