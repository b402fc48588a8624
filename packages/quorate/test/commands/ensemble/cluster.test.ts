import type { LocalClusterMemberStatus } from "@quorate/testing";
import { expect, test } from "vitest";
import { restartBatches, startMembers, viewOfMembers } from "../../../src/commands/ensemble/cluster.ts";

function member(
  id: number,
  mode: LocalClusterMemberStatus["mode"],
  role: LocalClusterMemberStatus["role"] = "participant",
) {
  return { id, mode, role, zxid: undefined, address: `127.0.0.1:${2180 + id}` };
}

test.each([
  [true, true, [member(1, "follower"), member(2, "leader"), member(3, "follower")]],
  [true, true, [member(1, "standalone")]],
  [true, true, [member(1, "leader"), member(2, "follower"), member(3, "observer", "observer")]],
  [true, false, [member(1, "leader"), member(2, "follower"), member(3, "stopped")]],
  // A leader that has lost its followers still reports itself as leader for a few seconds.
  [false, false, [member(1, "leader"), member(2, "stopped"), member(3, "stopped")]],
  [false, false, [member(1, "leader"), member(2, "follower"), member(3, "stopped"), member(4, "stopped")]],
  // Observers do not vote.
  [false, false, [member(1, "leader"), member(2, "stopped"), member(3, "observer", "observer")]],
  [false, true, [member(1, "follower"), member(2, "follower"), member(3, "follower")]],
  [false, true, [member(1, "leader"), member(2, "leader"), member(3, "follower")]],
  [true, false, [member(1, "leader"), member(2, "follower"), member(3, "follower", "observer")]],
])("viewOfMembers() reports quorum %s and asConfigured %s for %j", (quorum, asConfigured, members) => {
  expect(viewOfMembers(members)).toEqual({ members, quorum, asConfigured });
});

test("a rolling restart starts with the members that are down and ends with the leader", () => {
  const members = [member(1, "follower"), member(2, "leader"), member(3, "observer", "observer"), member(4, "stopped")];
  expect(restartBatches(members, [1, 2, 3, 4])).toEqual([[4], [1], [3], [2]]);
  expect(restartBatches([...members, member(5, "unreachable")], [1, 2, 4, 5])).toEqual([[4, 5], [1], [2]]);
  expect(restartBatches(members, [2])).toEqual([[2]]);
});

test("startMembers() rejects only after the other members have started, so that a cleanup finds them", async () => {
  const started: number[] = [];
  const start = async (id: number): Promise<void> => {
    if (id === 1) throw new Error("the port is in use");
    await new Promise(setImmediate);
    started.push(id);
  };
  await expect(startMembers({ out: {} } as never, { start } as never, [1, 2, 3], 1)).rejects.toThrow("in use");
  expect(started).toEqual([2, 3]);
});
