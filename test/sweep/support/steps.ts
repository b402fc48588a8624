import type { Client } from "@quorate/core";
import { ignoreNoNode } from "@quorate/core/recipe";
import type { AnyLease } from "../../support/any-lease.ts";
import { sleep } from "../../support/sleep.ts";
import type { Call, Scene } from "./scenario.ts";

/** Creates a recipe for the client under test, and one for the other client. */
export function pair<T>({ client, other }: Scene, create: (client: Client, id: string) => T): readonly [T, T] {
  return [create(client, "mine"), create(other, "theirs")];
}

export interface Contest<Held extends AnyLease> {
  readonly mine: Call<Promise<Held>>;
  readonly theirs: Call<Promise<AnyLease>>;
}

/** The client under test waits for the other client's lease, and then holds its own while the other client waits. */
export async function contend<Held extends AnyLease>(scene: Scene, { mine, theirs }: Contest<Held>): Promise<void> {
  const { occupies, meanwhile, defer } = scene;
  const first = await theirs({ signal: new AbortController().signal });
  occupies("lease", first);
  meanwhile(() => sleep(50).then(() => first.release()));
  const lease = await scene.waits(mine);
  defer(() => scene.releases(lease));
  occupies("lease", lease);
  let hasFollowed = false;
  meanwhile(async (options) => {
    await using second = await theirs(options);
    occupies("lease", second);
    hasFollowed = true;
  });
  await holdUnderFault(scene);
  await scene.releases(lease);
  await scene.until(() => hasFollowed);
}

/** Works as a holder. A holder may send no request of its own, so this sends one at which a fault can start. */
export function holdUnderFault({ client, work }: Scene): Promise<void> {
  client.exists("/").catch(() => {});
  return work();
}

/** A znode's data, or undefined if the znode does not exist. */
export async function textAt(client: Client, path: string): Promise<string | undefined> {
  const znode = await ignoreNoNode(client.get(path));
  return znode && textOf(znode.data);
}

export function textOf(data: Uint8Array | null | undefined): string {
  return Buffer.from(data ?? []).toString();
}

export function whenAborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(undefined);
    else signal.addEventListener("abort", resolve, { once: true });
  });
}
