import assert from "node:assert/strict";
import { sessionOptions } from "../session-options.ts";
import type { Namespace, PodEntry } from "./namespace.ts";

/** Returns its measurements, or throws if the deployment misbehaved after the time `start`. */
type Scenario = (namespace: Namespace, start: number) => Promise<string>;

/** Waits for all pods, and then for 13 s without a failure, by when every earlier request has ended. */
export async function settle(namespace: Namespace): Promise<void> {
  await namespace.ready("zk", 3);
  await namespace.ready("orders", 3);
  await namespace.collectLogs("orders");
  const readyAt = Date.now();
  await namespace.until("requests to succeed", () => {
    const since = namespace.logged("failure", readyAt).at(-1)?.time ?? readyAt;
    return namespace.logged("response", since + 13_000).length > 0;
  });
}

function lastLeader(namespace: Namespace, since = 0): Promise<PodEntry> {
  return namespace.until("a leader", () => namespace.logged("term-started", since).at(-1));
}

export const scenarios: Readonly<Record<string, Scenario>> = {
  async "rolling-update"(namespace, start) {
    await namespace.kubectl("rollout restart deployment/orders");
    await namespace.kubectl("rollout status deployment/orders");
    await settle(namespace);
    assert.equal(namespace.logged("failure", start).length, 0, "requests failed");
    assert.equal(namespace.logged("stopped", start).length, 3, "a pod skipped its shutdown");
    const ends = namespace.logged("term-ended", start);
    const gaps = namespace.logged("term-started", start).map(({ time }, i) => time - (ends[i]?.time ?? Infinity));
    assert(Math.min(...gaps) >= 0, "two leaders overlapped");
    assert.equal(gaps.length, ends.length, "a leader had no successor");
    return `at most ${Math.max(...gaps)} ms without a leader`;
  },

  async "killed-leader"(namespace, start) {
    const { pod, pid } = await lastLeader(namespace);
    // The container ends with the process, which can kill this shell too: status 137.
    await namespace.kubectl(`exec ${pod} -- sh -c`, `kill -KILL ${pid}`).catch((error: { code?: unknown }) => {
      if (error.code !== 137) throw error;
    });
    const gapMs = (await lastLeader(namespace, start)).time - start;
    await settle(namespace);
    assert.equal(namespace.logged("term-started", start).length, 1, "several pods took over");
    assert(gapMs < sessionOptions.sessionTimeoutMs + 5_000, `the failover took ${gapMs} ms`);
    return `${gapMs} ms without a leader`;
  },

  async "zookeeper-restart"(namespace, start) {
    await namespace.kubectl("rollout restart statefulset/zk");
    await namespace.kubectl("rollout status statefulset/zk");
    await settle(namespace);
    const states = namespace.logged("state", start);
    const losses = states.filter(({ detail }) => detail !== "suspended" && detail !== "connected");
    assert.equal(losses.length, 0, `sessions were lost: ${JSON.stringify(losses)}`);
    assert.equal(namespace.logged("term-ended", start).length, 0, "the leader lost its term");
    assert.equal(new Set(states.map(({ pod }) => pod)).size, 3, "a pod logged no reconnection");
    const gaps = states.flatMap(({ pod, detail, time }, i) =>
      detail === "suspended" ? (states.slice(i + 1).find((next) => next.pod === pod)?.time ?? Infinity) - time : [],
    );
    return `every session kept, disconnected for at most ${Math.max(...gaps)} ms`;
  },

  async outage(namespace, start) {
    const { pod } = await lastLeader(namespace);
    // One server remains without a quorum, and one instance has to start meanwhile.
    await namespace.kubectl("scale statefulset/zk --replicas=1");
    await namespace.kubectl("wait --for=delete pod/zk-2 pod/zk-3 --timeout=60s");
    await namespace.kubectl(`delete pod ${pod} --wait=false`);
    await namespace.pause(70_000); // longer than the service's probes tolerate
    const readiness = await namespace.pods("app=orders", ".status.containerStatuses[0].ready");
    const end = Date.now();
    await namespace.kubectl("scale statefulset/zk --replicas=3");
    await settle(namespace);
    const exits = await namespace.pods("app", ".status.containerStatuses[0].lastState.terminated.finishedAt");
    assert(!exits.some((time) => Date.parse(time) >= start), "a container was restarted");
    assert.deepEqual(readiness.sort(), ["false", "true", "true"], "only the new pod must be unready");
    const leaderMs = (await lastLeader(namespace, end)).time - end;
    const responseMs = (namespace.logged("response", end)[0]?.time ?? Infinity) - end;
    return `no restart; after the scale-up, a response in ${responseMs} ms and a leader in ${leaderMs} ms`;
  },

  async "two-jobs"(namespace, start) {
    const jobs = [`report-${start}-a`, `report-${start}-b`];
    const outcomes = await Promise.all(
      jobs.map(async (job) => {
        await namespace.kubectl(`create job ${job} --from=cronjob/report`);
        await namespace.until(`the end of ${job}`, async () =>
          /Complete|Failed/.test(await namespace.kubectl(`get job ${job} -o jsonpath={.status.conditions[*].type}`)),
        );
        const statuses = await namespace.pods(
          `job-name=${job}`,
          ".status.containerStatuses[0].state.terminated.exitCode",
        );
        const hasRun = (await namespace.kubectl(`logs job/${job}`)).includes("report with");
        return `${hasRun ? "ran" : "skipped"} with status ${statuses.join()}`;
      }),
    );
    assert.deepEqual(outcomes.sort(), ["ran with status 0", "skipped with status 124"]);
    return "one job ran, the other exited with 124 and was not retried";
  },
};
