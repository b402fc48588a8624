import { ErrorCode, type Stat } from "@quorate/protocol";
import { describe, expect, it, vi } from "vitest";
import { unknownStat } from "../../../src/cache/cached-node.ts";
import type { Client } from "../../../src/client/client.ts";
import { AbortedError, ConnectionLossError } from "../../../src/errors/client-errors.ts";
import { errorFromServer } from "../../../src/errors/server-errors.ts";
import { beforeLateWrite, type InternalCallOptions } from "../../../src/operations/request-executor.ts";
import type { Znode } from "../../../src/operations/znode-types.ts";
import {
  type CompareAndSetOptions,
  compareAndSet,
  conflictBackoffMs,
  isStoredIn,
  readNewest,
} from "../../../src/recipe/compare-and-set/compare-and-set.ts";
import { isFresh, markFresh } from "../../../src/recipe/compare-and-set/write-base.ts";
import { openAcl } from "../../../src/znode/acl.ts";
import { clientForEach } from "../../support/client-for-each.ts";

const znode = (text: string, version: number, czxid = 1n): Znode => ({
  data: Buffer.from(text),
  stat: { ...unknownStat, czxid, version, mzxid: czxid + BigInt(version) },
});

const data = Buffer.from("ours");
const [base, ours, theirs] = [znode("old", 3), znode("ours", 4), znode("theirs", 4)];
const written = { kind: "written", stat: ours.stat };
const overtaken = { kind: "overtaken" };
const lost = new ConnectionLossError("lost", { outcome: "unknown" });
const unsent = new ConnectionLossError("unsent", { outcome: "not-applied" });
const withdrawn = new AbortedError("withdrawn", { outcome: "not-applied" });
const conflict = errorFromServer(ErrorCode.BAD_VERSION, {});
const noAuth = errorFromServer(ErrorCode.NO_AUTH, {});
const throttled = errorFromServer(ErrorCode.THROTTLED_OP, {});
const noNode = errorFromServer(ErrorCode.NO_NODE, {});

type Step = readonly [request: "exists" | "set" | "create" | "get", response: Znode | Error];

/** A client that expects these requests in order. A quorum sync must precede each `get`, and a plain one each `exists`. */
function scripted(...steps: readonly Step[]) {
  // Compared after the call, because the recovery replaces any error, even an assertion's, with the lost response.
  const requests: unknown[] = [];
  let lastSync: string | undefined;
  const respond = async (request: Step[0]): Promise<Znode> => {
    const [, response = new Error("unexpected request")] = steps[requests.length] ?? [];
    requests.push([request, lastSync]);
    lastSync = undefined;
    if (response instanceof Error) throw response;
    return { ...response, stat: { ...response.stat } };
  };
  const fake = {
    driverName: "scripted",
    executor: { lateReads: 0 },
    session: {},
    sync: async (_: string, options?: { quorum?: boolean }) => void (lastSync = options?.quorum ? "quorum" : "plain"),
    exists: async () => (await respond("exists")).stat,
    get: () => respond("get"),
    set: vi.fn(async (_path: string, _data: Uint8Array, _options: InternalCallOptions) => (await respond("set")).stat),
    create: vi.fn((..._args: unknown[]) => respond("create")),
  };
  const client = fake as unknown as Client;
  /** Resolves with the result or the error, after all steps. */
  const write = async (from: Znode | undefined, options?: CompareAndSetOptions & InternalCallOptions) => {
    const result = await compareAndSet(client, "/a", from, data, options).catch((error: unknown) => error);
    expect(requests).toEqual(steps.map(([name]) => [name, { get: "quorum", exists: "plain" }[name as string]]));
    return result;
  };
  return { fake, client, requests, write };
}

const checked: Step = ["exists", base];
const lostWrite: readonly Step[] = [checked, ["set", lost]];

describe("one attempt of compareAndSet()", () => {
  it("checks an old base, and writes with its version", async () => {
    const { fake, write } = scripted(checked, ["set", ours]);
    const { signal } = new AbortController();
    expect(await write(base, { signal, timeoutMs: 5 })).toEqual(written);
    expect(fake.set.mock.calls).toMatchObject([["/a", data, { signal, timeoutMs: 5, version: 3 }]]);
  });

  it("skips the check for a fresh base, and for an unconditional write", async () => {
    const fresh = znode("old", 3);
    markFresh(fresh.stat);
    expect(await scripted(["set", ours]).write(fresh)).toEqual(written);
    const { fake, write } = scripted(["set", ours]);
    expect(await write(base, { isUnconditional: true })).toEqual(written);
    expect(fake.set.mock.calls[0]?.[2]).toMatchObject({ version: 3 });
  });

  it("returns a fresh stat, as readNewest() does", async () => {
    const { client } = scripted(["get", base], ["set", ours]);
    const result = await compareAndSet(client, "/a", await readNewest(client, "/a", {}), data);
    expect(isFresh({ data, stat: (result as { stat: Stat }).stat })).toBe(true);
  });

  it("creates a missing znode with the given ACL and container parents", async () => {
    const { fake, write } = scripted(["create", ours]);
    expect(await write(undefined, { acl: openAcl })).toEqual(written);
    expect(fake.create.mock.calls).toMatchObject([["/a", data, { acl: openAcl, parents: "container" }]]);
    expect(Reflect.ownKeys(fake.create.mock.calls[0]?.[2] as object)).toContain(beforeLateWrite);
    expect(await scripted(["create", errorFromServer(ErrorCode.NODE_EXISTS, {})]).write(undefined)).toEqual(overtaken);
  });

  it("creates persistent parents with parents: true", async () => {
    const { fake, write } = scripted(["create", ours]);
    await write(undefined, { parents: true });
    expect(fake.create.mock.calls).toMatchObject([["/a", data, { parents: true }]]);
  });

  it("accepts a transaction's stat that has no czxid", async () => {
    const stat = { ...ours.stat, czxid: 0n };
    const transaction = { commit: async () => stat, fate: () => Promise.reject(noAuth) };
    expect(await scripted(checked).write(base, { transaction })).toEqual({ kind: "written", stat });
  });

  it("rejects an argument that is not a client", async () => {
    await expect(compareAndSet({} as Client, "/a", base, data)).rejects.toMatchObject({
      code: "INVALID_ARGUMENT",
      op: "compareAndSet",
      path: "/a",
    });
  });

  it.for<[string, Step[], unknown]>([
    ["a recreated znode", [["exists", znode("old", 3, 9n)]], overtaken],
    ["a version conflict", [checked, ["set", conflict]], overtaken],
    ["a deleted znode", [checked, ["set", noNode]], overtaken],
    ["a denied write", [checked, ["set", noAuth]], noAuth],
    ["a lost check", [["exists", lost]], expect.objectContaining({ outcome: "not-applied" })],
    ["a replacement in flight", [checked, ["set", znode("ours", 4, 9n)]], expect.objectContaining({ op: "set" })],
  ])("reports %s", async ([, steps, expected]) => {
    expect(await scripted(...steps).write(base)).toEqual(expected);
  });

  it("ignores a change of its options object after the call", async () => {
    const options: { transaction?: CompareAndSetOptions["transaction"] } = {};
    const writing = scripted(checked, ["set", ours]).write(base, options);
    options.transaction = { commit: () => Promise.reject(noAuth), fate: () => Promise.reject(noAuth) };
    expect(await writing).toEqual(written);
  });

  it("rejects if version -1 has matched a later write", async () => {
    const last = znode("old", -1);
    const after = (version: number) => scripted(["exists", last], ["set", znode("ours", version)]).write(last);
    expect([await after(0), await after(1)]).toMatchObject([{ kind: "written" }, { code: "ZNODE_REPLACED" }]);
  });

  it("checks the base again before a delayed write", async () => {
    const { fake, write } = scripted(checked, ["exists", theirs]);
    fake.set.mockImplementation(async (_path, _data, options) => {
      await options[beforeLateWrite]?.();
      return ours.stat;
    });
    expect(await write(base)).toEqual(overtaken);
  });
});

describe("after a lost response, compareAndSet()", () => {
  it.for<[string, Step[], unknown]>([
    ["retries if the znode is unchanged", [["get", base], checked, ["set", ours]], written],
    ["reports a conflict if other bytes follow the base", [["get", theirs]], overtaken],
    ["rejects if the same bytes follow the base", [["get", ours]], lost],
    ["rejects after two later writes", [["get", znode("theirs", 5)]], lost],
    ["rejects if the znode was recreated", [["get", znode("theirs", 4, 9n)]], lost],
    ["rejects if the znode is gone", [["get", noNode]], lost],
    ["rejects with the first error if the read fails", [["get", unsent]], lost],
    ["rejects with the first error if the retry is denied", [["get", base], checked, ["set", noAuth]], lost],
    ["checks again after a retry's conflict", [["get", base], checked, ["set", conflict], ["get", ours]], lost],
    ["checks again after an unsent retry", [["get", base], checked, ["set", unsent], ["get", theirs]], overtaken],
    ["checks again after another lost response", [["get", base], ...lostWrite, ["get", theirs]], overtaken],
    [
      "does not retry on a restored znode",
      [
        ["get", base],
        ["exists", theirs],
        ["get", base],
      ],
      lost,
    ],
  ])("%s", async ([, steps, expected]) => {
    expect(await scripted(...lostWrite, ...steps).write(base)).toEqual(expected);
  });

  it.for<[Znode, unknown]>([
    [ours, written],
    [theirs, overtaken],
  ])("accepts only the same bytes with isIdempotent", async ([found, expected]) => {
    expect(await scripted(...lostWrite, ["get", found]).write(base, { isIdempotent: true })).toEqual(expected);
  });

  it.for<[number, unknown]>([
    [0, overtaken],
    [1, lost],
  ])("infers the outcome of a create from another client's version %i", async ([version, expected]) => {
    expect(await scripted(["create", lost], ["get", znode("theirs", version)]).write(undefined)).toEqual(expected);
  });

  it("retries a create if the znode is still missing", async () => {
    expect(await scripted(["create", lost], ["get", noNode], ["create", ours]).write(undefined)).toEqual(written);
  });

  it("reports a conflict if another client's write has wrapped the version", async () => {
    const last = znode("old", 2 ** 31 - 1);
    const { write } = scripted(["exists", last], ["set", lost], ["get", znode("theirs", -(2 ** 31))]);
    expect(await write(last)).toEqual(overtaken);
  });

  it("keeps checking with isAwaited, but only after a transient error", async () => {
    const isAwaited = vi.fn(() => true);
    expect(await scripted(...lostWrite, ["get", unsent], ["get", theirs]).write(base, { isAwaited })).toEqual(
      overtaken,
    );
    expect(isAwaited.mock.calls).toEqual([[lost]]);
    expect(await scripted(...lostWrite, ["get", noAuth]).write(base, { isAwaited })).toBe(lost);
  });

  it("asks a transaction for the outcome, and reads the znode only if that is unknown", async () => {
    const commit = vi.fn((_data: Uint8Array, _options?: InternalCallOptions) => Promise.reject(lost));
    const withFate = (kind: "written" | "overtaken" | "unknown") => ({
      transaction: { commit, fate: async () => ({ kind, stat: ours.stat }) },
    });
    expect(await scripted(checked).write(base, withFate("written"))).toEqual(written);
    expect(commit.mock.calls[0]?.[1]?.[beforeLateWrite]).toBeTypeOf("function");
    expect(await scripted(checked).write(base, withFate("overtaken"))).toMatchObject(overtaken);
    expect(await scripted(checked, ["get", ours]).write(base, withFate("unknown"))).toBe(lost);
  });

  it.for<[string, Step[], unknown]>([
    [
      "an unsent retry",
      [
        ["set", unsent],
        ["get", theirs],
      ],
      overtaken,
    ],
    ["a retry that is aborted in flight", [["set", new AbortedError("aborted", { outcome: "unknown" })]], lost],
  ])("does not treat %s as withdrawn by the caller", async ([, steps, expected]) => {
    const { write } = scripted(...lostWrite, ["get", base], checked, ...steps);
    expect(await write(base, { [beforeLateWrite]: async () => {} })).toEqual(expected);
  });

  describe.for<[string, number, Step[]]>([
    ["before", 2, []],
    ["during", 3, [checked]],
  ])("if the caller withdraws the write %s the retry", ([, failingCall, steps]) => {
    it.for([
      ["its error in the same session", false, withdrawn],
      ["the first error in another session", true, lost],
    ] as const)("rejects with %s", async ([, isNewSession, expected]) => {
      const { fake, write } = scripted(...lostWrite, ["get", base], ...steps);
      let calls = 0;
      const recheck = async (): Promise<void> => {
        if (++calls < failingCall) return;
        if (isNewSession) fake.session = {};
        throw withdrawn;
      };
      expect(await write(base, { [beforeLateWrite]: recheck })).toBe(expected);
    });
  });
});

describe("while the server throttles the check of a lost write, compareAndSet() with isAwaited", () => {
  const opened = clientForEach();
  const rejected: Step = ["get", throttled];

  it("checks again after a growing delay", async () => {
    const { fake, requests, write } = scripted(...lostWrite, rejected, rejected, rejected, ["get", theirs]);
    fake.session = opened.client.session;
    const writing = write(base, { isAwaited: () => true });
    // With jitter, the three delays take 350 to 700 ms.
    await vi.advanceTimersByTimeAsync(340);
    expect(requests).toHaveLength(5);
    await vi.advanceTimersByTimeAsync(360);
    expect(await writing).toEqual(overtaken);
  });

  it("rejects with the first error if its signal aborts during the backoff", async () => {
    const { fake, write } = scripted(...lostWrite, rejected);
    fake.session = opened.client.session;
    const controller = new AbortController();
    setTimeout(() => controller.abort(), 10);
    const writing = write(base, { isAwaited: () => true, signal: controller.signal });
    const [result] = await Promise.all([writing, vi.advanceTimersByTimeAsync(100)]);
    expect(result).toBe(lost);
  });
});

it("readNewest() applies the caller's signal and timeout to the sync and the read", async () => {
  const client = { sync: vi.fn(), get: vi.fn() };
  const options = { signal: new AbortController().signal, timeoutMs: 5 };
  await readNewest(client, "/a", options);
  expect(client.sync).toHaveBeenCalledWith("/a", { ...options, quorum: true });
  expect(client.get).toHaveBeenCalledWith("/a", options);
});

it("isStoredIn() finds empty bytes in a znode without data, but not in a missing znode", () => {
  expect(isStoredIn({ ...base, data: null }, new Uint8Array())).toBe(true);
  expect(isStoredIn(undefined, new Uint8Array())).toBe(false);
});

it.each([
  [0, 2],
  [100, 4_000],
])("conflictBackoffMs(%i) returns a delay of at most %i ms", (failures, maxMs) => {
  const delayMs = conflictBackoffMs(failures);
  expect(delayMs).toBeGreaterThan(0);
  expect(delayMs).toBeLessThanOrEqual(maxMs);
});
