import { connect, type Lease } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { afterAll, beforeAll, expect, test } from "vitest";
import { observing } from "../support/client/observing.ts";
import { eventually } from "../support/eventually.ts";
import { skipWithout } from "../support/process/platform.ts";
import { contendersAt, waitForContenders } from "../support/recipes/lock-queue.ts";
import { type Servers, startServers } from "../support/servers/servers.ts";
import { isLive } from "./support/server-view.ts";
import { Worker } from "./support/worker.ts";
import type { Report } from "./workers/frozen-holder.ts";
import type { HoldReport } from "./workers/frozen-waiters.ts";

let ensemble: Servers;

beforeAll(async () => {
  ensemble = await startServers();
});

afterAll(async () => {
  await ensemble?.close();
});

test("a process frozen past its session timeout sees its lease as lost, and its writes are rejected", async () => {
  skipWithout("POSIX signals");
  await using observer = await connect(ensemble.connectString, observing);
  await observer.create("/guarded", "before");
  await using worker = await Worker.start<Report>("frozen-holder.ts", ["/frozen", "/guarded"], ensemble.connectString);
  const { reports } = worker;
  const acquired = await eventually(() => only(reports, "acquired")[0]);
  await eventually(() => only(reports, "check").length > 0);

  worker.freeze();
  const successor = await new Mutex(observer, "/frozen").acquire({ timeoutMs: 60_000 });
  expect(await isLive(ensemble, BigInt(acquired.session))).toBe(false);
  await successor.transaction().set("/guarded", "successor").commit();
  worker.thaw();

  const refused = await eventually(() => only(reports, "refused")[0]);
  expect(refused).toEqual({ kind: "refused", fenced: "LEASE_LOST", pinned: "SESSION_EXPIRED" });
  // The very first check after the freeze already reported the lease as lost.
  const checks = only(reports, "check");
  expect(checks.map(({ isHeld }) => isHeld)).toEqual(checks.map((_, index) => index < checks.length - 1));
  const [last, before] = [checks.at(-1), checks.at(-2)];
  expect((last?.at ?? 0) - (before?.at ?? 0)).toBeGreaterThan(1_000);
  await observer.sync("/");
  const { data, stat } = await observer.get("/guarded");
  expect(Buffer.from(data ?? []).toString()).toBe("successor");
  expect(stat.version).toBe(1);

  successor.assertHeld();
  await successor.release();
  await worker.ended;
  const tokens = [BigInt(acquired.token), successor.fencingToken, BigInt(only(reports, "acquired")[1]?.token ?? -1)];
  expect(tokens).toEqual([...tokens].sort((a, b) => (a < b ? -1 : 1)));
  expect(new Set(tokens).size).toBe(3);
  expect(await contendersAt(observer, "/frozen")).toEqual([]);
});

test("a waiter frozen past its session timeout does not run its callback on a stale notification", async () => {
  skipWithout("POSIX signals");
  await using observer = await connect(ensemble.connectString, observing);
  const paths = Array.from({ length: 8 }, (_, index) => `/waited-${index}`);
  const acquireAll = (): Promise<Lease[]> =>
    Promise.all(paths.map((path) => new Mutex(observer, path).acquire({ timeoutMs: 60_000 })));
  const releaseAll = (leases: readonly Lease[]): Promise<unknown> =>
    Promise.all(leases.map((lease) => lease.release()));
  const first = await acquireAll();
  await using worker = await Worker.start<HoldReport>("frozen-waiters.ts", paths, ensemble.connectString);
  await worker.outlives(Promise.all(paths.map((path) => waitForContenders(observer, path, 2))));

  worker.freeze();
  // The worker is notified of the release, but reads the event only after its sessions have ended and the locks have
  // new holders.
  await releaseAll(first);
  const successors = await acquireAll();
  worker.thaw();
  await worker.outlives(Promise.all(paths.map((path) => waitForContenders(observer, path, 2))));
  expect(worker.reports).toEqual([]);
  await releaseAll(successors);
  await worker.ended;
  expect(worker.reports.map(({ path }) => path).sort()).toEqual(paths);
  expect(worker.reports.every(({ isHeld }) => isHeld)).toBe(true);
});

function only<Kind extends Report["kind"]>(
  reports: readonly Report[],
  kind: Kind,
): readonly Extract<Report, { kind: Kind }>[] {
  return reports.filter((report): report is Extract<Report, { kind: Kind }> => report.kind === kind);
}
