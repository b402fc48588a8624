import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { typeErrors } from "../docs/compile.ts";

/** The names that the user docs of the last release, 21041996, import or present as the recipe toolkit. */
const documented = {
  "@quorate/config": "Client ConfigInvalidError ConfigTree ConfigWatcher",
  "@quorate/core": `
    AbortedError BadVersionError Client connect ConnectionLossError creatorAcl digestAcl InvalidArgumentError
    Lease LeaseLostError NoAuthError NodeExistsError NoNodeError Permission QuorateError Session TimeoutError znodePath`,
  "@quorate/core/recipe": `
    acquireLease CallOptions codecOf compareAndSet CompositeLease deleteOwnNode EphemeralNode Format ignoreNoNode
    InvalidValueError isConflict isPermanentError keepAlive Lease NodeLease readNewest retryAcrossSessions
    retryInSession retryTransient sortContenders TypedValue WaitQueue withDeadline`,
  "@quorate/inspector": "createInspector",
  "@quorate/kerberos": "kerberos",
  "@quorate/leader": "Leader LeaderLatch Term",
  "@quorate/liveness": "EphemeralNode Group watchAlive",
  "@quorate/lock": "MultiLock Mutex PendingLimitError ReadWriteLock Semaphore",
  "@quorate/native": "native",
  "@quorate/nestjs": "currentLease QuorateModule RunAsLeader RunOnSchedule WithLock",
  "@quorate/otel": "QuorateInstrumentation",
  "@quorate/protocol": "FrameDecoder GetDataReply Reader ReplyHeader Writer writeRequest",
  "@quorate/registry": "ServiceRegistry sticky weighted",
  "@quorate/registry/dubbo": "DubboRegistry",
  "@quorate/registry/undici": "createDispatcher",
  "@quorate/schedule": "readSchedule resumeSchedule runCoordinator Schedule ScheduledRun",
  "@quorate/shards": "Shards",
  "@quorate/sync": "AtomicCounter Barrier CountDownLatch DoubleBarrier IdGenerator Queue SharedValue WorkerId",
  "@quorate/testing": "EmbeddedServer TestZooKeeper ZooKeeperEnsemble",
  "@quorate/testing/simulation": "simulate",
  "@quorate/testing/vitest": "zookeeperTest",
};

test("every name that the docs of the last release show is exported", () => {
  const modules = Object.entries(documented).map(([specifier, names]) => ({
    path: specifier,
    name: specifier,
    line: 1,
    code: `export type { ${names.trim().split(/\s+/).join(", ")} } from "${specifier}";`,
  }));
  expect(typeErrors(modules)).toEqual([]);
});

test("no source has a @deprecated tag", () => {
  const packages = join(import.meta.dirname, "../../packages");
  const sources = readdirSync(packages)
    .map((name) => join(packages, name, "src"))
    .flatMap((directory) =>
      readdirSync(directory, { recursive: true, encoding: "utf8" }).map((name) => join(directory, name)),
    )
    .filter((file) => /\.tsx?$/.test(file));
  expect(sources.length).toBeGreaterThan(100);
  expect(sources.filter((file) => readFileSync(file, "utf8").includes("@deprecated"))).toEqual([]);
});
