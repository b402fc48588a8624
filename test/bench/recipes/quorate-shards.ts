import { Shards } from "@quorate/shards";
import { clientsOf, pause } from "./quorate-clients.ts";

interface Member {
  readonly shards: Shards;
  leave(): Promise<void>;
}

const groups = new Map<string, Member[]>();

/** Adds or removes members concurrently until there are `members`, and waits until the shards are balanced. */
export async function share(servers: string, path: string, members: number, count: number): Promise<object> {
  const clients = await clientsOf(servers, members);
  const group = groups.get(path) ?? [];
  groups.set(path, group);
  const start = performance.now();
  const leaving = group.splice(members).map((member) => member.leave());
  for (const [index, client] of clients.entries()) {
    if (index < group.length) continue;
    const shards = new Shards(client, path, { count, id: String(index) });
    const shutdown = new AbortController();
    const running = shards.run(() => {}, { signal: shutdown.signal });
    const leave = (): Promise<void> => {
      shutdown.abort();
      return running;
    };
    group.push({ shards, leave });
  }
  const isShared = (): boolean => {
    const sizes = group.map(({ shards }) => shards.owned.length);
    return sizes.reduce((sum, size) => sum + size, 0) === count && Math.max(...sizes) - Math.min(...sizes) <= 1;
  };
  while (members > 0 && !isShared()) await pause(5);
  const elapsedMs = performance.now() - start;
  await Promise.all(leaving);
  return { elapsedMs };
}
