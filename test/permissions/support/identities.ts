import { type Client, type ConnectOptions, connect, creatorAcl } from "@quorate/core";
import { afterEach, beforeEach, inject, vi } from "vitest";
import { ownPath } from "../../support/servers/own-path.ts";

/**
 * Two services that cannot read each other's znodes, as docs/operating/security.md recommends, and a directory that
 * both can use.
 */
export interface Identities {
  readonly alice: Client;
  readonly bob: Client;
  readonly path: string;
  /** An unauthenticated client, whose znodes are open to everyone. */
  readonly open: Client;
  /** Connects another client as this user. */
  as(username: string, options?: ConnectOptions): Promise<Client>;
}

const [setRealInterval, clearRealInterval] = [setInterval, clearInterval];

/**
 * Caches poll every five seconds for ACL changes, which trigger no watch. This speeds up that interval. Nothing else in
 * the client uses `setInterval`.
 */
function speedUpAclPolling(): () => void {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const passing = setRealInterval(() => vi.advanceTimersByTime(5_000), 100);
  return () => {
    clearRealInterval(passing);
    vi.useRealTimers();
  };
}

/** Creates fresh clients for each test in the file. */
export function identities(): Identities {
  const scene = {} as { -readonly [Key in keyof Identities]: Identities[Key] };
  const clients: Client[] = [];
  // All clients use one server, so that each reads the others' writes without a sync.
  const connectString = (): string => inject("zookeeper").members[0] as string;
  scene.as = async (username, options) => {
    const auth = { scheme: "digest", username, password: "secret" } as const;
    const client = await connect(connectString(), { auth, acl: creatorAcl, ...options });
    clients.push(client);
    return client;
  };
  let restoreTimers = (): void => {};
  beforeEach(async () => {
    restoreTimers = speedUpAclPolling();
    [scene.alice, scene.bob] = await Promise.all([scene.as("alice"), scene.as("bob")]);
    scene.open = await connect(connectString());
    clients.push(scene.open);
    scene.path = await ownPath(scene.open);
  });
  afterEach(async () => {
    await Promise.all(clients.splice(0).map((client) => client.close()));
    restoreTimers();
  });
  return scene;
}
