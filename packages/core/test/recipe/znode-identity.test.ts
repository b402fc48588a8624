import { CreateMode } from "@quorate/protocol";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { stat } from "../../../../test/support/fake/stat.ts";
import { DeletionWatch } from "../../src/recipe/deletion-watch.ts";
import { NodeLease } from "../../src/recipe/lease/node-lease.ts";
import { clientForEach } from "../support/client-for-each.ts";

const path = "/claim";
const opened = clientForEach();
let czxid: bigint;

beforeEach(() => {
  czxid = opened.driver.tree.create(path, CreateMode.ephemeral, 1n).stat.czxid;
});

function replace(): void {
  opened.driver.tree.delete(path);
  opened.driver.tree.create(path, CreateMode.ephemeral, 2n);
}

function hold(fencingToken = czxid): NodeLease {
  const { session, logger } = opened.client;
  const onSuspended = "hold-until-deadline";
  return new NodeLease({ session, path, czxid, fencingToken, subject: "claim", onSuspended, logger });
}

async function armLeaseWatch(): Promise<void> {
  await vi.advanceTimersByTimeAsync(100);
  await opened.driver.session.serve();
}

describe("DeletionWatch", () => {
  it("reports a znode that was replaced before the watch was armed", async () => {
    replace();
    const watch = new DeletionWatch(opened.client.session, { path, czxid }, () => {});
    await opened.driver.session.serve();
    expect(watch.isGone).toBe(true);
    expect(opened.driver.tree.watched).toEqual([]);
  });

  it.each(["with", "without"])("reports a znode that was replaced during a disconnect, %s a czxid", async (given) => {
    const { session, tree } = opened.driver;
    const watch = new DeletionWatch(opened.client.session, given === "with" ? { path, czxid } : path, () => {});
    await session.respond({ data: null, stat: stat({ czxid: Number(czxid) }) });
    await session.disconnect();
    replace();
    await session.connect();
    expect(watch.isGone).toBe(false);
    // The server compares only mzxid when a client restores its watches.
    await session.fireWatch("dataChanged", path);
    await session.serve();
    expect(watch.isGone).toBe(true);
    expect(tree.watched).toEqual([]);
  });
});

describe("NodeLease", () => {
  it("is lost if its znode was replaced, and release() leaves the new znode alone", async () => {
    const lease = hold();
    replace();
    await armLeaseWatch();
    expect(lease.signal.reason).toMatchObject({ reason: "node-deleted" });
    const released = lease.release();
    await opened.driver.session.serve();
    await released;
    expect(opened.driver.tree.paths).toContain(path);
  });

  it("stays held if only its fencing token differs from the czxid", async () => {
    const lease = hold(czxid - 1n);
    await armLeaseWatch();
    expect(opened.driver.tree.watched).toEqual([path]);
    expect(lease.signal.aborted).toBe(false);
  });
});
