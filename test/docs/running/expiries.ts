import type { Client, Lease } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { readSchedule, Schedule, triggerSchedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { Queue } from "@quorate/sync";
import { expect } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { mixedVersions } from "../../support/logger.ts";
import type { RunningProcess } from "../../support/process/running-process.ts";
import { statusOf, statusOfEdit } from "./callers.ts";
import type { Stage } from "./stage.ts";

type Step = (stage: Stage, running: RunningProcess) => Promise<unknown>;

/** How to expire the session of a long-running sample, and how to see that its work continues. */
export interface Expiry {
  /** Replaces a string in the sample, so that its work starts during the test. */
  readonly replace?: readonly [text: string, replacement: string];
  /** Runs before the sample starts. */
  readonly before?: (stage: Stage) => Promise<unknown>;
  /** Resolves when the sample is working and holds its item, lease or znode. The session then expires. */
  readonly ready: Step;
  /** Resolves when the sample has worked in its new session. */
  readonly continues: Step;
}

/** Expires the sample's session. Rejects if the sample exits. */
export async function surviveExpiry(
  { ready, continues }: Expiry,
  stage: Stage,
  running: RunningProcess,
): Promise<void> {
  const survive = async (): Promise<undefined> => {
    await ready(stage, running);
    await stage.expireSessions();
    await continues(stage, running);
  };
  expect(await Promise.race([survive(), running.result]), "the sample exited").toBeUndefined();
  expect(running.stdout + running.stderr).not.toMatch(mixedVersions);
}

/** A sample that watches: it prints `shows` after `change`. */
export const reports = (change: (stage: Stage) => Promise<unknown>, shows: string | RegExp): Expiry => ({
  ready: (stage) => stage.isWatched(),
  continues: async (stage, running) => {
    await stage.isWatched();
    await change(stage);
    await running.waitForOutput(shows);
  },
});

export const sets =
  (path: string, data: string) =>
  ({ client }: Stage): Promise<unknown> =>
    client.set(path, data);

const creates =
  (path: string, data: string) =>
  ({ client }: Stage): Promise<unknown> =>
    client.create(path, data, { parents: true });

export const joins =
  (path: string) =>
  ({ client }: Stage): Promise<unknown> =>
    client.create(path, null, { mode: "ephemeral", parents: true });

export const leads =
  (path: string) =>
  ({ client }: Stage): Promise<unknown> =>
    new LeaderLatch(client, path, { id: "newcomer" }).terms().next();

export const registers = ({ client }: Stage): Promise<unknown> =>
  new ServiceRegistry(client).register({ name: "orders", id: "newcomer", port: 80, payload: { zone: "eu-1" } });

export async function runsShards({ client }: Stage): Promise<void> {
  // The run rejects when the stage closes its client.
  new Shards(client, "/shards/orders", { count: 64, id: "newcomer" }).run(() => {}).catch(() => {});
}

/** A sample that keeps an ephemeral znode below `path`, besides what `expiry` checks. */
export const keeps = (path: string, expiry?: Expiry): Expiry => ({
  ...expiry,
  ready: (stage, running) => Promise.all([stage.hasEphemerals(path), expiry?.ready(stage, running)]),
  continues: (stage, running) => Promise.all([stage.hasEphemerals(path), expiry?.continues(stage, running)]),
});

/**
 * A sample with `count` requests in flight under its leases when the session expires. It sends more requests in the new
 * session.
 */
const requests = (count = 1): Expiry => ({
  before: async (stage) => {
    stage.isStalled = true;
  },
  ready: async (stage) => {
    await eventually(() => stage.requests >= count);
    stage.isStalled = false;
  },
  continues: (stage) => eventually(() => stage.requests >= 2 * count),
});

/** The sample is registered again, and its route responds. */
const serves = (name: string): Expiry =>
  keeps(`/services/${name}/`, {
    ready: (_, running) => running.waitForOutput("serving"),
    continues: async ({ client }) => {
      await using registry = new ServiceRegistry(client);
      const service = await registry.discover(name);
      const [instance] = await service.waitFor({ atLeast: 1 });
      expect((await fetch(`http://127.0.0.1:${instance?.port}/orders/17`, { method: "POST" })).ok).toBe(true);
    },
  });

const responds: Step = (_, running) => eventually(async () => (await statusOf(running)) === 200);

const acceptsEdit: Step = (_, running) => eventually(async () => (await statusOfEdit(running)) === 204);

/** The sample leads, and handles a request at the address that it has proclaimed. */
const leaderResponds: Step = ({ client }) =>
  eventually(async () => {
    const data = (await new LeaderLatch(client, "/leaders/orders").leader())?.data;
    return data instanceof Uint8Array && (await fetch(new TextDecoder().decode(data))).ok;
  });

/** The page at `address` shows a znode that was created after the expiry. */
export const inspects = (address: (stdout: string) => URL): Expiry => {
  const lists = async ({ client }: Stage, running: RunningProcess, name: string): Promise<void> => {
    await client.create(`/apps/orders/${name}`, null, { parents: true });
    await eventually(async () => {
      const page = address(running.stdout);
      const login = { "x-forwarded-user": "ada" };
      // The address that `quorate ui` prints sets a cookie, as it does in a browser.
      const [cookie = ""] = (await fetch(page, { headers: login })).headers.get("set-cookie")?.split(";") ?? [];
      const response = await fetch(new URL("tree?path=/apps/orders", page), { headers: { ...login, cookie } });
      expect(await response.text()).toContain(name);
      return true;
    });
  };
  const unique = (): string => crypto.randomUUID();
  return {
    ready: (stage, running) => lists(stage, running, unique()),
    continues: (stage, running) => lists(stage, running, unique()),
  };
};

const printedPort = (stdout: string): URL => new URL(`http://127.0.0.1:${/port: (\d+)/.exec(stdout)?.[1]}/zk/`);

/** Saves a change through the endpoint, over the version that the endpoint shows. */
const savesFlag: Step = (_, running) =>
  eventually(async () => {
    const address = printedPort(running.stdout);
    const { version } = (await (await fetch(address)).json()) as { version: unknown };
    const body = JSON.stringify({ flag: crypto.randomUUID(), on: true, version });
    expect((await fetch(address, { method: "POST", body })).status).toBe(200);
    return true;
  });

/** The owner of each of the 64 shards has a token from the new session. */
const ownsAllShards: Step = ({ client }) =>
  eventually(async () => (await new Shards(client, "/shards/orders", { count: 64 }).owners()).length === 64);

export const isDrained =
  (path: string): Step =>
  ({ client }) =>
    eventually(async () => {
      expect(await new Queue(client, path).stats()).toEqual({ ready: 0, delayed: 0, claimed: 0, failed: 0 });
      return true;
    });

/** The session expires while the service holds an item, a scheduled run and its registration, and waits for a lock. */
function wholeService(): Expiry {
  const orderLeases = new WeakMap<Client, Lease>(); // several tests run this concurrently
  return keeps("/schedules/close-books/", {
    replace: ["pause(1_000", "pause(600_000"],
    before: async ({ client }) => {
      orderLeases.set(client, await new Mutex(client, "/locks/orders/16").acquire());
      await new Queue(client, "/queues/invoices").put({ order: "16" });
      await new Schedule(client, "/schedules/close-books", { cron: "0 3 * * *" }).trigger();
    },
    ready: async (stage, running) => {
      await stage.hasEphemerals("/queues/invoices/claims/");
      await stage.hasEphemerals("/locks/orders/16/");
      await running.waitForOutput("closing the books");
    },
    continues: async (stage, running) => {
      await orderLeases.get(stage.client)?.release();
      await serves("orders").continues(stage, running);
      await running.waitForOutput("invoice for order 17");
      await isDrained("/queues/invoices")(stage, running);
      await running.waitForOutput(/closing the books[^]*closing the books/);
      expect(running.stdout.match(/invoice for order 16/g)).toHaveLength(1);
    },
  });
}

/** The sample stops its work when it loses its term, and leads again. */
const leadsAgain: Expiry = keeps("/leaders/feed/", {
  ready: (_, running) => running.waitForOutput("leading"),
  continues: (_, running) => running.waitForOutput("stopping\nleading"),
});

/** The sample starts with its default, and prints a configuration that is created after the expiry. */
const loadsConfig: Expiry = {
  ...reports(creates("/config/orders", '{"poolSize":9}'), "poolSize: 9"),
  ready: (_, running) => running.waitForOutput("poolSize: 4"),
};

/** By the block's name. */
export const expiries: Readonly<Record<string, Expiry>> = {
  "README.md#five-recipes-in-one-service": keeps("/groups/orders/", {
    ready: (_, running) => running.waitForOutput("leading"),
    continues: (stage, running) =>
      Promise.all([serves("orders").continues(stage, running), running.waitForOutput("leading\nleading")]),
  }),
  "docs/concepts/client.md#watches": reports(joins("/orders/2"), "created /orders/2"),
  "docs/concepts/client.md#caches": {
    ...reports(joins("/orders/2"), "added /orders/2"),
    ready: (_, running) => running.waitForOutput("false"),
  },
  "docs/recipes/config.md#configuration": loadsConfig,
  "docs/recipes/config.md#reacting-to-one-key": {
    ...reports(creates("/config/billing", '{"logLevel":"info","db":{"host":"db.internal"}}'), "db.internal"),
    ready: (_, running) => running.waitForOutput("localhost"),
  },
  "docs/recipes/config-rollout.md#a-canary": {
    ...reports(creates("/config/search-canaries/search-0", '{"poolSize":8}'), "poolSize: 8"),
    ready: (_, running) => running.waitForOutput("poolSize: 4"),
  },
  "docs/recipes/config.md#a-subtree": {
    ...reports(sets("/config/orders-eu-1/db", '{"host":"db.eu-2","port":5432}'), "changed db.host"),
    ready: (_, running) => running.waitForOutput("db.eu-1"),
  },
  "docs/operating/nestjs.md#nestjs": serves("orders"),
  "docs/operating/frameworks.md#fastify": serves("orders"),
  "docs/getting-started.md#when-the-connection-breaks": {
    ready: (_, running) => running.waitForOutput("connected"),
    continues: (_, running) => running.waitForOutput(/^connected\n[^]*^connected\n/m),
  },
  "docs/operating/inspector.md#behind-your-own-login": inspects(printedPort),
  "docs/reference/config.md#an-admin-endpoint": { ready: savesFlag, continues: savesFlag },
  "docs/recipes/leader.md#run-something-as-leader": keeps("/leaders/feed/", requests()),
  "docs/recipes/leader.md#leader-election": leadsAgain,
  "docs/recipes/leader.md#finding-the-leader": reports(leads("/leaders/feed"), "newcomer"),
  "docs/reference/leader.md#forward-a-request-to-the-leader": { ready: leaderResponds, continues: leaderResponds },
  "docs/recipes/liveness.md#clean-up-after-dead-members": keeps("/groups/gateways/", {
    ready: (stage) => stage.hasEphemerals("/leaders/cleanup/"),
    continues: async ({ client }) => {
      await client.create("/connections/gone");
      // The sample prints nothing if the response to its delete is lost.
      await eventually(async () => (await client.exists("/connections/gone")) === undefined);
      expect(await client.children("/connections")).toHaveLength(1);
    },
  }),
  "docs/recipes/liveness.md#liveness": keeps(
    "/groups/workers/",
    reports(joins("/groups/workers/newcomer"), "newcomer"),
  ),
  "docs/recipes/liveness.md#alive-suspected-dead": reports(
    joins("/groups/workers/newcomer"),
    "/groups/workers/newcomer alive",
  ),
  "docs/recipes/locks.md#one-owner-for-each-key": {
    ready: acceptsEdit,
    continues: async (stage, running) => {
      await acceptsEdit(stage, running);
      // The sample has saved the room after the loss, and has loaded it again.
      expect(stage.requests).toBe(3);
    },
  },
  "docs/recipes/locks.md#one-owner-for-each-key 2": { ready: acceptsEdit, continues: acceptsEdit },
  "docs/recipes/locks.md#overload": { ready: responds, continues: responds },
  "docs/reference/locks.md#revocation": keeps("/locks/invoices/", requests()),
  "docs/reference/other-clients.md#the-role-at-startup": keeps("/leaders/feed/", {
    ready: (_, running) => running.waitForOutput("started as a follower"),
    continues: async ({ client }) => {
      const latch = new LeaderLatch(client, "/leaders/feed");
      await eventually(async () => (await latch.participants()).length === 2);
    },
  }),
  "docs/reference/other-clients.md#from-consul-or-vault": leadsAgain,
  "docs/recipes/queues.md#queues": {
    ready: (_, running) => running.waitForOutput("migrating 17"),
    continues: async ({ client }, running) => {
      await new Queue(client, "/queues/migrations").put({ tenant: 18 });
      await running.waitForOutput("migrating 18");
    },
  },
  "docs/recipes/queues.md#the-worker-loop": {
    ...requests(3),
    continues: async (stage, running) => {
      await isDrained("/queues/migrations")(stage, running);
      // All three items were claimed at the expiry.
      expect(stage.requests).toBe(6);
    },
  },
  "docs/recipes/queues.md#consume-in-your-own-loop": {
    // The scene's last item would end the loop.
    replace: ['=== "last"', '=== "never"'],
    ready: isDrained("/queues/invoices"),
    continues: async ({ client }, running) => {
      await new Queue(client, "/queues/invoices").put({ id: "newcomer" });
      await running.waitForOutput("newcomer");
    },
  },
  "docs/recipes/registry.md#service-discovery": serves("orders"),
  "docs/recipes/registry.md#discovering": {
    ...reports(registers, "added newcomer"),
    ready: (_, running) => running.waitForOutput(/stand-in' \}\n\[/),
  },
  "docs/recipes/schedule.md#scheduled-jobs": {
    ready: (_, running) => running.waitForOutput("cleaning up"),
    continues: async ({ client }, running) => {
      const at = await triggerSchedule(client, "/schedules/cleanup");
      await running.waitForOutput(at.toISOString());
    },
  },
  "docs/recipes/schedule.md#run-a-job": {
    ...requests(),
    replace: ['"0 3 * * *"', '"* * * * * *"'],
    before: async (stage) => {
      stage.isStalled = true;
      await stage.client.create("/reports");
    },
    continues: ({ client }) => eventually(async () => (await client.children("/reports")).length > 0),
  },
  "docs/recipes/schedule.md#with-node-cron": {
    ready: (_, running) => running.waitForOutput("sends mail"),
    continues: async ({ client }) => {
      const expiredAt = new Date();
      await eventually(async () =>
        (await readSchedule(client, "/schedules/mail"))?.history.some(
          ({ at, outcome }) => at > expiredAt && outcome === "ended",
        ),
      );
    },
  },
  "docs/operating/metrics.md#set-up": {
    ready: (_, running) => running.waitForOutput("leading"),
    continues: (_, running) => running.waitForOutput("leading\nleading"),
  },
  "docs/operating/service.md#a-whole-service": serves("orders"),
  "docs/operating/service.md#a-worker-without-http": {
    ready: (_, running) => running.waitForOutput("debited"),
    continues: (_, running) => {
      const { length } = running.stdout;
      return eventually(() => running.stdout.includes("debited\ncredited", length));
    },
  },
  "docs/operating/service.md#with-jobs-probes-and-metrics": wholeService(),
  "docs/recipes/shards.md#shards": {
    ready: (_, running) => running.waitForOutput(/(shard \d+, token \d+\n){64}/),
    continues: (stage, running) =>
      Promise.all([ownsAllShards(stage, running), running.waitForOutput(/(shard \d+, token \d+\n){128}/)]),
  },
  "docs/recipes/shards.md#reading-the-owners": reports(runsShards, "64 of 64"),
  "docs/recipes/counters-and-values.md#shared-values": {
    ...reports(sets("/shared/routing", '{"zone":"c","weight":1}'), "zone: 'c'"),
    ready: (_, running) => running.waitForOutput("} 1\n"),
  },
  // It only keeps a client open.
  "packages/config/README.md#quorateconfig": loadsConfig,
  "packages/leader/README.md#quorateleader": leadsAgain,
  "packages/inspector/README.md#quorateinspector": inspects(printedPort),
  "packages/liveness/README.md#quorateliveness": keeps("/groups/workers/", {
    ready: (_, running) => running.waitForOutput("snapshot"),
    continues: async (stage, running) => {
      await joins("/groups/workers/newcomer")(stage);
      await running.waitForOutput("joined");
    },
  }),
  "packages/shards/README.md#quorateshards": {
    ready: (_, running) => running.waitForOutput(/(\d+ \d+n\n){64}/),
    continues: (stage, running) =>
      Promise.all([ownsAllShards(stage, running), running.waitForOutput(/(\d+ \d+n\n){128}/)]),
  },
};
