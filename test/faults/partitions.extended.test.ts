import { setTimeout as sleep } from "node:timers/promises";
import { type Client, type ConnectOptions, connect, type Lease } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { native } from "@quorate/native";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { queued } from "../support/recipes/lock-queue.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { type QuorumLink, QuorumLinks } from "./support/quorum-links.ts";
import { idOf } from "./support/server-view.ts";

interface Scene {
  /** The holders' member. */
  readonly id: number;
  /** That member's connections to its leader or to its followers. */
  readonly links: readonly QuorumLink[];
  /** A client of the other members. */
  readonly rival: Client;
}

interface Fault {
  readonly name: string;
  readonly role: "leader" | "follower";
  inject(scene: Scene): Promise<void> | void;
}

const faults: readonly Fault[] = [
  { name: "a follower that is cut off", role: "follower", inject: ({ id }) => ensemble.partition([id]) },
  {
    name: "a follower that loses only its packets to the leader",
    role: "follower",
    inject({ links }) {
      for (const link of links) link.stallToLeader();
    },
  },
  {
    name: "a leader that is cut off with a reset",
    role: "leader",
    // The followers elect a leader immediately. The partition keeps the resets from the old leader, which still serves.
    async inject({ id, links }) {
      await ensemble.partition([id]);
      for (const link of links) link.resetFollower();
    },
  },
  {
    name: "a leader that is cut off without a reset",
    role: "leader",
    // If both directions fail together, all members give up together, and even a deadline that rests on pings passes in
    // time. So the leader's own packets are lost first, while its followers forward requests. It then serves 8 s longer
    // than they follow it.
    async inject({ id, links, rival }) {
      for (const link of links) link.stallToFollower();
      keepCalling(() => rival.sync("/"));
      await sleep(8_000);
      await ensemble.partition([id]);
    },
  },
];

type Acquire = (client: Client, path: string) => Promise<Lease>;

const lock: Acquire = (client, path) => new Mutex(client, path).acquire();
const lead: Acquire = (client, path) =>
  new Promise((resolve, reject) => {
    const running = new LeaderLatch(client, path).run((term) => {
      resolve(term);
      return new Promise<void>((end) => term.signal.addEventListener("abort", () => end()));
    });
    running.catch(reject);
  });

const drivers: Readonly<Record<string, ConnectOptions>> = {
  wire: {},
  native: { driver: native() },
};

/** All holders share each fault, and each has its own session. */
const holders = Object.entries(drivers).flatMap(([driver, options]) => [
  { name: `${driver}-idle-mutex`, options, acquire: lock, isReading: false },
  { name: `${driver}-reading-mutex`, options, acquire: lock, isReading: true },
  { name: `${driver}-idle-leader`, options, acquire: lead, isReading: false },
]);

let quorumLinks: QuorumLinks;
let ensemble: ZooKeeperEnsemble;
const clients: Client[] = [];

beforeAll(async () => {
  quorumLinks = new QuorumLinks();
  // The timing of ZooKeeper's sample configuration.
  ensemble = await startEnsemble({ provider: "process", tickTimeMs: 2_000, syncLimit: 5, initLimit: 10 });
});

afterEach(async () => {
  quorumLinks.heal();
  await ensemble.heal();
  await ensemble.ready();
  await Promise.all(clients.splice(0).map((client) => client.close()));
});

afterAll(async () => {
  quorumLinks[Symbol.dispose]();
  await ensemble?.close();
});

test.for(faults.map((fault) => [fault.name, fault] as const))(
  "with default settings, each lease ends before its successor acquires, on %s",
  async ([name, { role, inject }]) => {
    const [id, leader] = [await idOf(ensemble, role), await idOf(ensemble, "leader")];
    const others = ensemble.members.map((member) => member.id).filter((other) => other !== id);
    const followers = role === "leader" ? others : [id];
    const links = await Promise.all(followers.map((follower) => quorumLinks.between(ensemble, follower, leader)));
    const rival = await connectTo(others);
    const outcomes: Record<string, string> = {};
    const leases = await Promise.all(
      holders.map(async (holder) => {
        // The holder reaches only this member, so it cannot save its lease by moving to another.
        const client = await connectTo([id], holder.options);
        const path = `/${name.replaceAll(" ", "-")}/${holder.name}`;
        const lease = await holder.acquire(client, path);
        if (holder.isReading) keepCalling(() => client.exists("/"));
        const successor = await queued(rival, path, () => holder.acquire(rival, path));
        successor.lease.then(
          // Reads the clock, because a busy machine can delay the timer that aborts the signal.
          () => (outcomes[holder.name] = lease.validUntil > performance.now() ? "two holders" : "taken over"),
          (error: unknown) => (outcomes[holder.name] = `the successor failed: ${String(error)}`),
        );
        return lease;
      }),
    );
    for (const lease of leases) lease.assertHeld();

    await inject({ id, links, rival });

    await eventually(() => expect(Object.keys(outcomes)).toHaveLength(holders.length), { boundMs: 120_000 });
    expect(outcomes).toEqual(Object.fromEntries(holders.map((holder) => [holder.name, "taken over"])));
  },
);

async function connectTo(ids: readonly number[], options?: ConnectOptions): Promise<Client> {
  const client = await connect(ids.map((id) => ensemble.member(id).connectString).join(), options);
  clients.push(client);
  return client;
}

/** Calls four times a second until the test ends, and ignores the results. */
function keepCalling(call: () => Promise<unknown>): void {
  const timer = setInterval(() => void call().catch(() => {}), 250);
  onTestFinished(() => clearInterval(timer));
}
