import { type Client, connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { ownPath } from "../../support/servers/own-path.ts";
import { type Servers, startServers } from "../../support/servers/servers.ts";

let ensemble: Servers;
let one: Client;
let two: Client;
let path: string;

beforeAll(async () => {
  ensemble = await startServers({ nodes: 1, containerCheckMs: 10 });
  [one, two] = await Promise.all([connect(ensemble.connectString), connect(ensemble.connectString)]);
});

afterAll(async () => {
  await Promise.all([one?.close(), two?.close()]);
  await ensemble?.close();
});

beforeEach(async () => {
  path = `${await ownPath(one)}/locks/orders`;
});

const isGone = async (znode: string): Promise<boolean> => (await one.exists(znode)) === undefined;

/** The czxid of the lock's directory. */
const directoryCzxid = async (): Promise<bigint | undefined> => (await one.exists(path))?.czxid;

test("the servers reap an unused lock's directories, and tokens keep increasing after they are recreated", async () => {
  const tokens: bigint[] = [];
  for (const client of [one, two, one, two]) {
    const lease = await new Mutex(client, path).acquire();
    tokens.push(lease.fencingToken);
    await lease.release();
    await eventually(() => isGone(path.replace("/orders", "")));
  }
  expect(tokens.every((token, index) => index === 0 || token > (tokens[index - 1] as bigint))).toBe(true);
});

test("the servers do not reap the directory of a lock that has a holder and waiters", async () => {
  const lease = await new Mutex(one, path).acquire();
  const made = await directoryCzxid();
  const waiting = new Mutex(two, path).acquire();
  await eventually(async () => (await one.children(path)).length === 2);
  for (const bait of ["first", "second"]) {
    const other = await new Mutex(one, `${path}-${bait}`).acquire();
    await other.release();
    await eventually(() => isGone(`${path}-${bait}`));
  }
  lease.assertHeld();
  expect(await directoryCzxid()).toBe(made);
  await lease.release();
  await using next = await waiting;
  expect(next.fencingToken).toBeGreaterThan(lease.fencingToken);
});

test("run() stays exclusive with increasing tokens while the directory is repeatedly reaped", async () => {
  const made = new Set<bigint | undefined>();
  const tokens: bigint[] = [];
  let holders = 0;
  const hold = (client: Client): Promise<void> =>
    new Mutex(client, path).run(async (lease) => {
      expect(++holders).toBe(1);
      tokens.push(lease.fencingToken);
      made.add(await directoryCzxid());
      holders--;
    });
  // The directory is briefly empty between rounds, so the server may reap it.
  while (made.size <= 5) await Promise.all([hold(one), hold(two)]);
  expect(tokens.length).toBeGreaterThan(5);
  expect(tokens.every((token, index) => index === 0 || token > (tokens[index - 1] as bigint))).toBe(true);
});

test("tryAcquire() recreates a reaped directory", async () => {
  for (let round = 0; round < 3; round++) {
    const lease = await new Mutex(one, path).tryAcquire();
    expect(lease).toBeDefined();
    await lease?.release();
    await eventually(() => isGone(path));
  }
});
