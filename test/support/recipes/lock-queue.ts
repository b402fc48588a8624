import type { Client } from "@quorate/core";
import { ignoreNoNode } from "@quorate/core/recipe";
import { eventually } from "../eventually.ts";

/** The children of a recipe's directory on the servers. The servers can remove an empty directory at any time. */
export async function childrenAt(observer: Client, path: string): Promise<readonly string[]> {
  await observer.sync(path, { quorum: true });
  return (await ignoreNoNode(observer.children(path))) ?? [];
}

/** The contenders in a lock's directory, in sequence order. */
export async function contendersAt(observer: Client, path: string): Promise<readonly string[]> {
  const names = await childrenAt(observer, path);
  return names.filter((name) => /\d{10}$/.test(name)).sort((a, b) => numberOf(a).localeCompare(numberOf(b)));
}

/**
 * Resolves when the servers have this many contenders. Only `observer` is sure to have the responses to its creates by
 * then. To know that a contender holds, watches or has failed, wait for that on its owner.
 */
export function waitForContenders(observer: Client, path: string, count: number): Promise<boolean> {
  return eventually(async () => {
    const names = await contendersAt(observer, path);
    if (names.length === count) return true;
    throw new Error(`expected ${count} contenders at ${path}, got ${names.join(", ") || "none"}`);
  });
}

/**
 * Resolves when the contender that `acquire` starts is enqueued; `lease` has its result. It detects the contender by
 * name, not by count, because the previous first contender of a semaphore may still be leaving.
 */
export async function queued<T>(
  observer: Client,
  path: string,
  acquire: () => Promise<T>,
): Promise<{ readonly lease: Promise<T>; readonly isHeld: () => boolean }> {
  const before = new Set(await contendersAt(observer, path));
  const lease = acquire();
  let isHeld = false;
  lease.then(
    () => {
      isHeld = true;
    },
    () => {},
  );
  await eventually(async () => (await contendersAt(observer, path)).some((name) => !before.has(name)));
  return { lease, isHeld: () => isHeld };
}

function numberOf(name: string): string {
  return /-?\d+$/.exec(name)?.[0] ?? name;
}
