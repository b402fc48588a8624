import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { type Client, type ConnectOptions, connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { queued } from "../support/recipes/lock-queue.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { idOf } from "./support/server-view.ts";

/** The settings that docs/operating/production.md recommends. The holders of one row share each partition. */
const recommended = [
  {
    tickTimeMs: 2_000,
    syncLimit: 5,
    holders: [
      { sessionTimeoutMs: 30_000, sessionMarginMs: 17_000 },
      { sessionTimeoutMs: 30_000, sessionMarginMs: 19_000 },
      { sessionTimeoutMs: 40_000, sessionMarginMs: 20_000 },
    ],
  },
  { tickTimeMs: 1_000, syncLimit: 3, holders: [{ sessionTimeoutMs: 12_000, sessionMarginMs: 6_000 }] },
];

const faults = [
  { server: "a cut-off follower", role: "follower", resets: false },
  { server: "a cut-off leader", role: "leader", resets: false },
  // The followers see a reset and elect a leader immediately, while the old leader still serves.
  { server: "a leader cut off with resets", role: "leader", resets: true },
] as const;

const patient = { connectTimeoutMs: 60_000, operationTimeoutMs: 120_000 };

/** The connections that this process has accepted. They include those of the proxies between the members. */
const accepted: Socket[] = [];
const onAccepted = (message: unknown): void => void accepted.push((message as { socket: Socket }).socket);
beforeAll(() => subscribe("net.server.socket", onAccepted));
afterAll(() => void unsubscribe("net.server.socket", onAccepted));

describe.each(recommended)("with tickTime $tickTimeMs and syncLimit $syncLimit", ({ holders, ...timing }) => {
  let ensemble: ZooKeeperEnsemble;
  const clients: Client[] = [];

  beforeAll(async () => {
    ensemble = await startEnsemble({ ...timing, initLimit: 10, config: { maxSessionTimeout: 120_000 } });
  });

  afterEach(async () => {
    await ensemble.heal();
    await ensemble.ready();
    await Promise.all(clients.splice(0).map((client) => client.close()));
  });

  afterAll(() => ensemble?.close());

  async function connectTo(ids: readonly number[], options: ConnectOptions): Promise<Client> {
    const servers = ids.map((id) => ensemble.member(id).connectString);
    const client = await connect(servers.join(), { ...patient, ...options });
    clients.push(client);
    return client;
  }

  test.for(faults)(
    "the recommended margin ends a lease on $server before a successor acquires",
    async ({ role, resets }, { skip }) => {
      skip(resets && ensemble.provider !== "process", "only local processes have proxies between the members");
      const cutOff = await idOf(ensemble, role);
      const others = ensemble.members.map(({ id }) => id).filter((id) => id !== cutOff);
      const ports = resets ? await Promise.all(others.map((id) => quorumPort(ensemble, id, cutOff))) : [];
      const rival = await connectTo(others, { sessionTimeoutMs: 120_000 });
      const contests = await Promise.all(
        holders.map(async (options, index) => {
          const holder = await connectTo([cutOff], options);
          const path = `/${role}-${resets}-${index}`;
          const lease = await new Mutex(holder, path).acquire();
          const successor = await queued(rival, path, () => new Mutex(rival, path).acquire());
          const events: string[] = [];
          successor.lease.then(
            // Reads the clock, because a busy machine can delay the timer that aborts the signal.
            () => lease.validUntil > performance.now() && events.push("the successor acquired"),
            (error: unknown) => events.push(`the successor failed: ${String(error)}`),
          );
          return { lease, events };
        }),
      );

      await ensemble.partition([cutOff]);
      // The partition keeps the resets from reaching the leader.
      for (const socket of accepted) {
        if (!socket.destroyed && ports.includes(socket.localPort ?? 0)) socket.resetAndDestroy();
      }
      await eventually(() => contests.every(({ lease }) => lease.signal.aborted), { boundMs: 120_000 });

      // The order is decided, so the test need not wait for the sessions to expire.
      expect(
        contests.map(({ events }) => events),
        "events before each lease ended",
      ).toEqual(holders.map(() => []));
    },
  );
});

/** The port of the proxy through which member `from` follows member `to`. */
function quorumPort(ensemble: ZooKeeperEnsemble, from: number, to: number): Promise<number> {
  return eventually(async () => {
    const line = new RegExp(`^server\\.${to}=[^:]+:(\\d+)`, "m").exec(await ensemble.fourLetter(from, "conf"));
    return line !== null && Number(line[1]);
  });
}
