import { type Client, type ConnectOptions, connect, creatorAcl } from "@quorate/core";
import { afterEach, beforeEach, inject, vi } from "vitest";
import { ownPath } from "../../support/own-path.ts";

/** Two services that may not read each other's znodes, as docs/operating/production.md advises, and a directory open to both. */
export interface Identities {
  readonly alice: Client;
  readonly bob: Client;
  readonly path: string;
  /** Without an identity, and open to all in what it makes. */
  readonly open: Client;
  /** One more client of that name. */
  as(username: string, options?: ConnectOptions): Promise<Client>;
}

const [setRealInterval, clearRealInterval] = [setInterval, clearInterval];

/**
 * Caches look again every five seconds for what the servers do not tell: here those pass at once. Nothing else of the clients keeps time by
 * `setInterval`.
 */
function quickPatrol(): () => void {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const passing = setRealInterval(() => vi.advanceTimersByTime(5_000), 100);
  return () => {
    clearRealInterval(passing);
    vi.useRealTimers();
  };
}

/** Set up anew for each test of the file. */
export function identities(): Identities {
  const scene = {} as { -readonly [Key in keyof Identities]: Identities[Key] };
  const clients: Client[] = [];
  // All at one member: what one wrote the others read, as no member lags behind itself.
  const connectString = (): string => inject("zookeeper").members[0] as string;
  scene.as = async (username, options) => {
    const auth = { scheme: "digest", username, password: "secret" } as const;
    const client = await connect(connectString(), { auth, acl: creatorAcl, ...options });
    clients.push(client);
    return client;
  };
  let endPatrol = (): void => {};
  beforeEach(async () => {
    endPatrol = quickPatrol();
    [scene.alice, scene.bob] = await Promise.all([scene.as("alice"), scene.as("bob")]);
    scene.open = await connect(connectString());
    clients.push(scene.open);
    scene.path = await ownPath(scene.open);
  });
  afterEach(async () => {
    await Promise.all(clients.splice(0).map((client) => client.close()));
    endPatrol();
  });
  return scene;
}
