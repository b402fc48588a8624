import { ErrorCode } from "@quorate/protocol";
import { expect, it, vi } from "vitest";
import { errorFromServer } from "../../src/errors/server-errors.ts";
import { deleteRevivedEphemerals } from "../../src/session/revived-ephemerals.ts";
import { fakeTimersForEach } from "../support/open-core.ts";

fakeTimersForEach();

const directories = Array.from({ length: 17 }, (_, index) => `/d/${index}`);
const epoch = 1n << 32n;

interface Scene {
  /** The last deletion happened after zxid 10, and the session has seen zxid 20, both plus this. */
  readonly base?: bigint;
  /** The `pzxid` of every znode. Default: one after the disconnect. */
  readonly pzxid?: bigint;
  /** Other responses, by operation and path. A number is an error code. */
  readonly responses?: Readonly<Record<string, object | number>>;
}

/** Checks a session without `getEphemerals`. Returns how many directories it has listed at first, and after 5 s. */
async function countListings({ base = 0n, pzxid = 21n, responses = {} }: Scene): Promise<number[]> {
  let listings = 0;
  const request = async ({ op, path }: { op: string; path: string }): Promise<object> => {
    if (op === "getChildren2") listings++;
    const response = responses[`${op} ${path}`];
    if (typeof response === "number") throw errorFromServer(response, { path });
    const children = path === "/d" ? directories.map((directory) => directory.slice(3)) : [];
    return { stat: { pzxid, numChildren: children.length }, children, ...response };
  };
  const ephemerals = {
    recentlyDeleted: ["/d/0/nested", "/elsewhere", ...directories].map((directory) => `${directory}/lock`),
    lastDeletion: { path: "/d/16/lock", afterZxid: base + 10n, untilZxid: base + 20n },
    mayOwn: () => false,
    checked() {},
  };
  const session = { connected: true, sessionId: 1n, capabilities: new Set(), ephemerals, request };
  const checking = deleteRevivedEphemerals(session as never);
  await vi.advanceTimersByTimeAsync(4_999);
  const atFirst = listings;
  await vi.advanceTimersByTimeAsync(1);
  session.connected = false;
  await vi.advanceTimersByTimeAsync(5_000);
  await checking;
  return [atFirst, listings];
}

const intact = { stat: { pzxid: 11n } };
const onlyFirst = { "getChildren /d": { children: ["0"] } };
const withChildren = (numChildren: number) => ({ ...onlyFirst, "exists /d": { stat: { numChildren } } });

it.each<[string, number[], Scene]>([
  ["a write follows the last deletion", [5, 5], { pzxid: 11n }],
  ["the last write was the last that the session saw", [5, 5], { pzxid: 20n }],
  ["the last deletion is missing", [19, 19], { pzxid: 10n }],
  [
    "the last deletion is missing, although another directory is newer",
    [19, 19],
    { pzxid: 10n, responses: { "getChildren2 /d/13": intact } },
  ],
  ["a write follows the disconnect", [5, 10], {}],
  ["a later write is in the same epoch", [5, 5], { base: epoch, pzxid: epoch + 21n }],
  ["a later write is in the next epoch", [5, 10], { base: epoch, pzxid: 2n * epoch }],
  ["another directory shows the deletion", [5, 5], { responses: { "getChildren2 /d/13": intact } }],
  ["an ancestor shows the deletion", [5, 5], { responses: { "exists /d/16": ErrorCode.NO_NODE, "exists /d": intact } }],
  ["the directory is unreadable", [5, 10], { responses: { "exists /d/16": ErrorCode.NO_AUTH, "exists /d": intact } }],
  ["a released znode exists", [19, 19], { responses: { "getChildren2 /d/13": { children: ["lock"] } } }],
  ["most directories are gone", [5, 8], { responses: withChildren(5_000) }],
  ["the parent is too large to list", [5, 10], { responses: withChildren(5_001) }],
  ["the parent is unreadable", [5, 10], { responses: { "getChildren /d": ErrorCode.NO_AUTH } }],
])("if %s, the check of 19 directories lists %j at first and after 5 s", async (_, expected, scene) => {
  expect(await countListings(scene)).toEqual(expected);
});
