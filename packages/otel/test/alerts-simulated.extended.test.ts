import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { LeaderLatch } from "@quorate/leader";
import { Mutex, Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { Queue } from "@quorate/sync";
import { describe, expect, test } from "vitest";
import { sleep } from "../../../test/support/sleep.ts";
import { Fleet, type Pod } from "./support/fleet.ts";
import { promtool, testRules } from "./support/promtool.ts";

// Real clients, recipes and exporters run in virtual time, and promtool evaluates the shipped rules on their scrapes.

/** The minute in which each incident begins. */
const onset = 2;
/** Each alert must have cleared this many minutes after the repair. */
const clearsWithin = 6;

interface Alert {
  readonly name: string;
  readonly labels: object;
  readonly summary: string;
}

const noLeader: Alert = {
  name: "QuorateNoLeader",
  labels: { severity: "critical", quorate_lease_path: "/feed" },
  summary: "Election /feed has no leader",
};
const restarting: Alert = {
  name: "QuorateLeaderRestarting",
  labels: { severity: "warning", quorate_lease_path: "/feed" },
  summary: "The leaders of /feed keep starting new terms: their callback may be failing",
};
const heldTooLong: Alert = {
  name: "QuorateLockHeldTooLong",
  labels: { severity: "warning", instance: "a", quorate_lock_path: "/locks" },
  summary: "a has held a lock at or below /locks for five minutes",
};
const outdated: Alert = {
  name: "QuorateConfigOutdated",
  labels: { severity: "warning", quorate_config_path: "/config" },
  summary: "Configuration /config is invalid, deleted or unreadable; processes with an old value: 2",
};
const notRegistered: Alert = {
  name: "QuorateNotRegistered",
  labels: { severity: "warning", instance: "a", quorate_registration_name: "orders" },
  summary: "a has not been registered as orders for ten minutes",
};
const disconnected: Alert = {
  name: "QuorateDisconnected",
  labels: { severity: "critical", instance: "a" },
  summary: "a has been disconnected from ZooKeeper for one minute",
};
const stalled: Alert = {
  name: "QuorateQueueStalled",
  labels: { severity: "critical", quorate_queue_path: "/jobs" },
  summary: "Queue /jobs has waiting items, and no job has ended for five minutes",
};
const lockLost = (reason: string): Alert => ({
  name: "QuorateLeasesLost",
  labels: { severity: "warning", quorate_lease_kind: "lock", quorate_lease_loss_reason: reason },
  summary: `app lost a lock lease: ${reason}`,
});

type Scenario = (fleet: Fleet, repair: number) => unknown;

function election({ client, otel }: Pod): LeaderLatch {
  const latch = new LeaderLatch(client, "/feed", { onError: "restart" });
  otel.observeElection(latch);
  return latch;
}

const lead = (pod: Pod): Promise<unknown> => election(pod).run((term) => term.ended);

async function register({ client, otel }: Pod, healthCheck: () => boolean): Promise<void> {
  otel.observeRegistration(await new ServiceRegistry(client).register({ name: "orders", healthCheck }));
}

/** A service that uses each main recipe, and needs a minute to become healthy. */
async function service(pod: Pod): Promise<void> {
  const readyAt = Date.now() + 60_000;
  pod.otel.observeLocks({ path: "/locks" });
  pod.otel.observeConfig(await ConfigWatcher.open(pod.client, "/config", { default: {} }));
  await register(pod, () => Date.now() > readyAt);
  await new Mutex(pod.client, "/locks/migration").run(() => sleep(40_000));
  await lead(pod);
}

const abandonedElection: Scenario = (fleet, repair) =>
  fleet.start("a", async (pod) => {
    const latch = election(pod);
    await latch.run(() => fleet.until(onset));
    await fleet.until(repair);
    await latch.run((term) => term.ended);
  });

/** The producer is faster than the consumer, which starts in the minute `consumedFrom`. */
function boundedQueue(fleet: Fleet, maxItems: number, consumedFrom: number): void {
  fleet.start("a", async ({ client, otel }) => {
    const queue = new Queue(client, "/jobs", { maxItems });
    otel.observeQueue(queue);
    await fleet.until(onset);
    for (;;) await queue.put(1).then(() => sleep(7_000));
  });
  fleet.start("b", async ({ client }) => {
    await fleet.until(consumedFrom);
    await new Queue(client, "/jobs").run(() => sleep(23_300));
  });
}

function failingLeaders(afterMs: number): Scenario {
  return (fleet, repair) => {
    for (const name of ["a", "b", "c"]) {
      fleet.start(name, (pod) =>
        election(pod).run(async (term) => {
          await fleet.until(onset);
          if (fleet.minute >= repair) return term.ended;
          await sleep(afterMs);
          throw new Error("the feed is down");
        }),
      );
    }
  };
}

/** Process a hangs in its callback, and process b waits. */
function hungHolder(lockOf: (pod: Pod) => Mutex | Semaphore): Scenario {
  return (fleet, repair) => {
    for (const [index, name] of ["a", "b"].entries()) {
      fleet.start(name, async (pod) => {
        pod.otel.observeLocks({ path: "/locks" });
        await fleet.until(onset + index);
        await lockOf(pod).run(() => fleet.until(repair));
      });
    }
  };
}

/** One process has a `ConfigWatcher`, and one a `ConfigTree`. */
function brokenConfig(fault: "invalid" | "deleted"): Scenario {
  return (fleet, repair) => {
    fleet.start("operator", async ({ client }) => {
      await client.create("/config", "{}");
      await fleet.until(onset);
      await (fault === "deleted" ? client.delete("/config") : client.set("/config", "{"));
      await fleet.until(repair);
      await (fault === "deleted" ? client.create("/config", "{}") : client.set("/config", "{}"));
    });
    fleet.at(1, () => {
      fleet.start("a", async ({ client, otel }) => otel.observeConfig(await ConfigWatcher.open(client, "/config")));
      fleet.start("b", async ({ client, otel }) =>
        otel.observeConfig(await ConfigTree.open(client, "/config", { codec: "json" })),
      );
    });
  };
}

const rotatedPassword: Scenario = (fleet, repair) => {
  fleet.start("a", async ({ client }) => {
    await client.closed;
    await fleet.until(repair);
    await fleet.connect();
  });
  fleet.at(onset, () => {
    fleet.users.app = "second";
    fleet.ensembles.production.restart(1);
  });
};

/** The third column is the minute of the repair. A lost lease needs none: its alert lasts ten minutes. */
const incidents: [string, Alert, number, Scenario][] = [
  ["a queue with maxItems has no consumer", stalled, 12, (fleet, repair) => boundedQueue(fleet, 1_000, repair)],
  ["every run() has returned", noLeader, 6, abandonedElection],
  [
    "the only candidate has died and an observer lives",
    noLeader,
    7,
    (fleet, repair) => {
      fleet.start("observer", election);
      const candidate = fleet.start("a", lead);
      fleet.at(onset, () => candidate.kill());
      fleet.at(repair, () => candidate.restart());
    },
  ],
  [
    "only staging has a leader",
    noLeader,
    6,
    (fleet, repair) => {
      abandonedElection(fleet, repair);
      fleet.start("b", lead, { namespace: "staging" });
    },
  ],
  ["the callback fails after 30 seconds on every replica", restarting, 20, failingLeaders(30_000)],
  ["the holder of the observed lock hangs", heldTooLong, 9, hungHolder(({ client }) => new Mutex(client, "/locks"))],
  ["the holder of a user's lock hangs", heldTooLong, 9, hungHolder(({ client }) => new Mutex(client, "/locks/ada"))],
  [
    "the holder of a permit hangs",
    heldTooLong,
    9,
    hungHolder(({ client }) => new Semaphore(client, "/locks/pool", { limit: 1 })),
  ],
  ["the configuration is invalid", outdated, 9, brokenConfig("invalid")],
  ["the configuration is deleted", outdated, 9, brokenConfig("deleted")],
  [
    "one of two instances fails its health check",
    notRegistered,
    15,
    (fleet, repair) => {
      fleet.start("a", (pod) => register(pod, () => fleet.minute < onset || fleet.minute >= repair));
      fleet.start("b", (pod) => register(pod, () => true));
    },
  ],
  ["the servers reject the credentials", disconnected, 6, rotatedPassword],
  [
    "a process acquires and loses its first lock between two scrapes",
    lockLost("node-deleted"),
    8,
    (fleet) =>
      fleet.start("a", async ({ client }) => {
        await fleet.until(onset + 0.1);
        const running = new Mutex(client, "/lock").run(async () => {
          for (const child of await client.children("/lock")) await client.delete(`/lock/${child}`);
          await sleep(10_000);
        });
        await expect(running).rejects.toMatchObject({ code: "LEASE_LOST" });
      }),
  ],
  [
    "a blocked event loop outlasts a lock",
    lockLost("deadline-passed"),
    8,
    (fleet) => {
      const holder = fleet.start("a", async ({ client }) => {
        // The callback's timer is the first that is due after the pause, so the release precedes the client's timers.
        const running = new Mutex(client, "/lock").run(() => fleet.until(onset + 0.101));
        await expect(running).rejects.toMatchObject({ code: "LEASE_LOST" });
      });
      fleet.at(onset + 0.1, () => holder.pause());
      fleet.at(onset + 1.1, () => holder.resume());
    },
  ],
];

/** The second column is the duration in minutes, and the fourth is the number of servers. */
const routineEvents: [string, number, (fleet: Fleet) => unknown, number?][] = [
  ["a queue that stays at maxItems while jobs end", 15, (fleet) => boundedQueue(fleet, 3, 0)],
  [
    "a slow deploy that stops each leader in turn",
    22,
    (fleet) => {
      for (let n = 0; n < 6; n++) {
        fleet.at(n / 60, () => fleet.start(`old-${n}`, service, { stopAt: 5.2 + 3 * n }));
        fleet.at(5 + 3 * n, () => fleet.start(`new-${n}`, service));
      }
    },
  ],
  [
    "repeated deploys that keep the names of the instances",
    40,
    (fleet) => {
      for (let n = 0; n < 12; n++) fleet.at(3 * n, () => fleet.start(`pod-${n % 2}`, lead, { stopAt: 3 * n + 5.1 }));
    },
  ],
  [
    "a rolling restart of the servers",
    14,
    (fleet) => {
      for (const name of ["a", "b"]) fleet.start(name, service);
      for (const id of [1, 2, 3]) {
        // Just before a scrape, so that it finds the clients disconnected.
        fleet.at(2 * id - 0.001, () => fleet.ensembles.production.stop(id));
        fleet.at(2 * id + 1, () => fleet.ensembles.production.start(id));
      }
    },
    3,
  ],
  [
    "a lock for each user, with one always held",
    8,
    (fleet) =>
      fleet.start("a", async ({ client, otel }) => {
        otel.observeLocks({ path: "/locks" });
        const holds = Array.from({ length: 32 }, async (_, user) => {
          await fleet.until(user / 4);
          await new Mutex(client, `/locks/${user}`).run(() => sleep(40_000));
        });
        await Promise.all(holds);
      }),
  ],
  [
    "a tryAcquire() that misses and a wait that times out",
    9,
    (fleet) => {
      fleet.start("a", ({ client }) => new Mutex(client, "/lock").run(() => fleet.until(3)));
      fleet.start("b", async ({ client, otel }) => {
        const lock = new Mutex(client, "/lock");
        otel.observeLocks(lock);
        await fleet.until(onset);
        expect(await lock.tryAcquire()).toBeUndefined();
        await expect(lock.acquire({ timeoutMs: 5_000 })).rejects.toMatchObject({ code: "TIMEOUT" });
      });
    },
  ],
  [
    "a removed namespace",
    14,
    (fleet) => {
      fleet.start("a", service);
      fleet.start("b", service, { namespace: "staging", stopAt: onset });
    },
  ],
  [
    "a short term each minute in an election that is not observed",
    16,
    (fleet) =>
      fleet.start("a", async ({ client }) => {
        for (;;) {
          await new LeaderLatch(client, "/sweep").run(() => sleep(2_000));
          await sleep(60_000);
        }
      }),
  ],
  ["a leader that fails for one minute", 16, (fleet) => failingLeaders(20)(fleet, onset + 1)],
  [
    "an invalid configuration that is undone after two minutes",
    9,
    (fleet) => brokenConfig("invalid")(fleet, onset + 2),
  ],
  ["a new password that a new client uses immediately", 6, (fleet) => rotatedPassword(fleet, onset)],
];

/** Expects that exactly these alerts have fired at any time up to a minute, and only in production. */
function firedUntil(minute: number, alerts: readonly Alert[]): object {
  return {
    expr: 'count by (alertname, namespace) (last_over_time(ALERTS{alertstate="firing"}[1h]))',
    eval_time: `${minute}m`,
    exp_samples: alerts.map(({ name }) => ({ labels: `{alertname="${name}",namespace="production"}`, value: 1 })),
  };
}

/** Expects that exactly these alerts fire until the repair, and then clear. Resolves with promtool's report if not. */
async function evaluateIncident(
  alerts: readonly Alert[],
  repair: number,
  scenario: Scenario,
): Promise<string | undefined> {
  const end = repair + clearsWithin;
  const group = {
    ...(await Fleet.record(end, (fleet) => scenario(fleet, repair))),
    promql_expr_test: [firedUntil(onset, []), firedUntil(end, alerts)],
    alert_rule_test: alerts.flatMap(({ name, labels, summary }) => {
      const alert = { exp_labels: { namespace: "production", job: "app", ...labels }, exp_annotations: { summary } };
      return [
        { alertname: name, eval_time: `${repair - 1}m`, exp_alerts: [alert] },
        { alertname: name, eval_time: `${end}m`, exp_alerts: [] },
      ];
    }),
  };
  return testRules(group, "30s");
}

describe.skipIf(promtool === undefined)("with promtool", () => {
  for (const [condition, alert, repair, scenario] of incidents) {
    test(`${alert.name} fires if ${condition}, and then clears`, async () => {
      expect(await evaluateIncident([alert], repair, scenario)).toBeUndefined();
    });
  }

  test("both alerts of an election fire if the callback fails immediately on every replica, and then clear", async () => {
    expect(await evaluateIncident([noLeader, restarting], 16, failingLeaders(20))).toBeUndefined();
  });

  test.for(routineEvents)("no alert fires for %s", async ([, minutes, scenario, members]) => {
    const scrapes = await Fleet.record(minutes, scenario, members);
    expect(await testRules({ ...scrapes, promql_expr_test: [firedUntil(minutes, [])] }, "30s")).toBeUndefined();
  });
});
