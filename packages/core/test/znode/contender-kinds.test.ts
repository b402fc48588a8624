import { expect, it } from "vitest";
import { recognizeContender } from "../../src/znode/contender-kinds.ts";

const uuid = "0e8f4b6c-5d1a-4c7e-9b3f-2a6d8c0e1f47";
const hex = uuid.replaceAll("-", "");

it.each([
  [`_c_${uuid}-lock-`, "mutex", "protected"],
  [`_c_${uuid}-__READ__`, "read-write lock", "protected"],
  [`_c_${uuid}-p-5-latch-`, "leader latch", "protected"],
  [`_c_${uuid}-age12-turn-`, "schedule", "protected"],
  [`_c_${uuid}-lease-`, "semaphore", "protected"],
  [`_c_${uuid}-member-`, "group of shards", "protected"],
  [`${hex}__rlock__`, "kazoo lock", "protected"],
  [`${hex}lock-`, "mutex", "uuid"],
  ["host1-lock-", "mutex", "other"],
])("recognizeContender() takes %s for a %s", (start, kind, prefix) => {
  expect(recognizeContender(`/app/members/${start}0000000007`)).toEqual({ kind, prefix, sequence: 7 });
});

it.each(["lease-", "team-member-", `${uuid}-turn-`, `_c_${uuid}-unlock-`, `_c_${uuid}-member-`])(
  "recognizeContender() ignores the application's znode %s1700000000",
  (start) => expect(recognizeContender(`/app/${start}1700000000`)).toBeUndefined(),
);
