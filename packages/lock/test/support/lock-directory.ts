import { expect, vi } from "vitest";
import { trackSettled } from "../../../../test/support/fake/turns.ts";
import type { ZnodeTree } from "../../../../test/support/fake/znode-tree.ts";
import { type Contender, serveAll } from "./contender.ts";
import { withThreeContenders } from "./three-contenders.ts";

export let tree: ZnodeTree;
export let a: Contender;
export let b: Contender;

/** Before each test, assigns new clients to `a` and `b`, and a tree with the directory `/l` to `tree`. */
export function withLockDirectory(): void {
  withThreeContenders((three) => {
    tree = three.tree;
    [a, b] = three.contenders;
    tree.create("/l");
  });
}

/** Serves both clients, lets `ms` pass, and returns the state of the call. */
export async function stateOf(call: Promise<unknown>, ms = 0): Promise<string> {
  const tracked = trackSettled(call);
  await serveAll(a, b);
  if (ms > 0) await vi.advanceTimersByTimeAsync(ms);
  await serveAll(a, b);
  return tracked.state;
}

/** Returns the result of a call that must settle within `ms`. */
export async function served<T>(call: Promise<T>, ms = 0): Promise<T> {
  expect(await stateOf(call, ms)).not.toBe("pending");
  return call;
}

/** The paths of the contenders in `/l`, in queue order. */
export function contenderPaths(): string[] {
  const paths = tree.paths.filter((path) => /^\/l\/.*\d{10}$/.test(path));
  return paths.sort((left, right) => Number(left.slice(-10)) - Number(right.slice(-10)));
}

export function holderPath(): string {
  return contenderPaths()[0] ?? expect.fail("the lock has no holder");
}
