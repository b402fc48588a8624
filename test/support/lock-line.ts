import type { Client } from "@quorate/core";
import { ignoreNoNode } from "@quorate/core/recipe";
import { eventually } from "./eventually.ts";

/** What is in a recipe's directory by the servers' word. Once it is empty they may remove it at any moment. */
export async function allAt(observer: Client, path: string): Promise<readonly string[]> {
  await observer.sync(path, { quorum: true });
  return (await ignoreNoNode(observer.children(path))) ?? [];
}

/** Who stands in a lock's directory, in the order of their numbers. */
export async function lineAt(observer: Client, path: string): Promise<readonly string[]> {
  const names = await allAt(observer, path);
  return names.filter((name) => /\d{10}$/.test(name)).sort((a, b) => numberOf(a).localeCompare(numberOf(b)));
}

export function lined(observer: Client, path: string, count: number): Promise<boolean> {
  return eventually(async () => {
    const line = await lineAt(observer, path);
    if (line.length === count) return true;
    throw new Error(`${count} should stand in line at ${path}, and there are: ${line.join(", ") || "none"}`);
  });
}

/**
 * Resolves once what `acquire` starts stands in line; what comes of it is in `lease`. Told by its name, not by how many there are: whoever
 * was first in a semaphore's line may still be leaving it.
 */
export async function queued<T>(
  observer: Client,
  path: string,
  acquire: () => Promise<T>,
): Promise<{ readonly lease: Promise<T>; readonly isHeld: () => boolean }> {
  const before = new Set(await lineAt(observer, path));
  const lease = acquire();
  let isHeld = false;
  lease.then(
    () => {
      isHeld = true;
    },
    () => {},
  );
  await eventually(async () => (await lineAt(observer, path)).some((name) => !before.has(name)));
  return { lease, isHeld: () => isHeld };
}

function numberOf(name: string): string {
  return /-?\d+$/.exec(name)?.[0] ?? name;
}
