import type { History, Hold, Register, RegisterEntry, Write } from "../history/history.ts";
import { holdsOf } from "./spans.ts";

/**
 * Checks the writers' logs against the servers' data: no write is lost, applied twice, or applied although it was
 * rejected.
 */
export function durability(history: History): string[] {
  return history.registers.flatMap((register) => [
    ...checkEntries(history, register),
    ...checkAcknowledged(history, register),
    ...sameVersionTwice(history, register),
  ]);
}

function checkEntries(history: History, { recipe, version, entries }: Register): string[] {
  const found: string[] = [];
  if (version !== entries.length) found.push(`${recipe}: written ${version} times, ${entries.length} entries`);
  const holds = new Map(holdsOf(history, recipe).map((hold) => [hold.id, hold]));
  const seen = new Set<string>();
  for (const entry of entries) {
    const hold = holds.get(entry.hold);
    const write = hold?.writes.find(({ number }) => number === entry.write);
    if (hold === undefined || write === undefined) found.push(`${recipe}: no writer logged ${describeEntry(entry)}`);
    else if (hold.token !== entry.token) found.push(`${recipe}: ${describeEntry(entry)} has the token ${entry.token}`);
    else if (write.outcome === "rejected")
      found.push(`${recipe}: ${describeEntry(entry)} was rejected (${write.code})`);
    if (seen.has(keyOf(entry))) found.push(`${recipe}: ${describeEntry(entry)} was applied twice`);
    seen.add(keyOf(entry));
  }
  return found;
}

function checkAcknowledged(history: History, { recipe, entries }: Register): string[] {
  const positions = new Map(entries.map((entry, index) => [keyOf(entry), { zxid: entry.zxid, version: index + 1 }]));
  return holdsOf(history, recipe).flatMap((hold) =>
    hold.writes.flatMap((write) => {
      if (write.outcome !== "applied") return [];
      const position = positions.get(keyOf({ hold: hold.id, write: write.number }));
      if (position?.zxid === write.zxid && position.version === write.version) return [];
      return [
        `${recipe}: ${describeWrite(hold, write)}; the servers have ${position ? `${position.zxid}, ${position.version}` : "nothing"}`,
      ];
    }),
  );
}

/** Two responses with the same version prove that the servers lost an acknowledged write, whatever the clients did. */
function sameVersionTwice(history: History, { recipe }: Register): string[] {
  const first = new Map<number, string>();
  return holdsOf(history, recipe).flatMap((hold) =>
    hold.writes.flatMap((write) => {
      if (write.outcome !== "applied") return [];
      const other = first.get(write.version);
      first.set(write.version, describeWrite(hold, write));
      return other === undefined
        ? []
        : [`${recipe}: the servers lost a write: ${describeWrite(hold, write)}; ${other}`];
    }),
  );
}

function describeWrite({ id }: Hold, write: Extract<Write, { outcome: "applied" }>): string {
  return `write ${write.number} of ${id} was acknowledged with zxid ${write.zxid}, version ${write.version}`;
}

function keyOf({ hold, write }: Pick<RegisterEntry, "hold" | "write">): string {
  return `${hold} ${write}`;
}

function describeEntry({ zxid, hold, write }: RegisterEntry): string {
  return `write ${write} of ${hold} at zxid ${zxid}`;
}
