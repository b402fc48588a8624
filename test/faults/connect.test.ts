import { type ConnectError, connect } from "@quorate/core";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { faultFree, startEnsemble } from "../support/servers/ensembles.ts";
import { BadServers, type Fault } from "./support/bad-servers.ts";
import { InjectingProxy } from "./support/injecting-proxy.ts";
import { settledResult, statesOf } from "./support/recorders.ts";
import { Routes } from "./support/routes.ts";
import { membersServing } from "./support/server-view.ts";
import { Worker } from "./support/worker.ts";
import type { Report } from "./workers/failing-connect.ts";

let ensemble: ZooKeeperEnsemble;
let bad: BadServers;

beforeAll(async () => {
  ensemble = await startEnsemble(faultFree);
  bad = await BadServers.start();
});

afterAll(async () => {
  await bad?.[Symbol.asyncDispose]();
  await ensemble?.close();
});

/** The cause that the client reports for each fault. */
const causes: Readonly<Record<Fault, RegExp>> = {
  "closed port": /ECONNREFUSED/,
  resets: /ECONNRESET|closed the connection/,
  "hangs up": /closed the connection/,
  "black hole": /within 2000 ms/,
  HTTP: /frame|bytes/,
  "random bytes": /session|record|bytes/,
  "half a frame": /within 2000 ms/,
  "huge length": /frame|bytes/,
  "negative length": /frame|bytes/,
  "TLS alert": /expects TLS/,
  "empty frames": /frame|bytes/,
  "no such host": /no-such-host\.invalid/,
};

test("connect() rejects with each server's error if none works, and the process can exit", async () => {
  await using worker = await Worker.start<Report>("failing-connect.ts", [], bad.connectString);
  await worker.ended;
  const [report] = worker.reports;
  expect(report).toMatchObject({ code: "CONNECT", resources: [] });
  const reported = new Map(report?.attempts.map(({ server, cause }) => [server, cause]));
  for (const [fault, address] of bad.addresses) {
    expect(reported.get(address), fault).toMatch(causes[fault]);
    expect(report?.message).toContain(address);
  }
  expect(reported.size).toBe(bad.addresses.size);
  await eventually(() => bad.liveConnections === 0);
});

test("connect() finds the one working server among broken ones", async () => {
  const [member] = ensemble.members;
  const servers = `${bad.connectString},${member?.connectString}`;
  for (let round = 0; round < 3; round++) {
    await using client = await connect(servers, { attemptTimeoutMs: 1_000, connectTimeoutMs: 60_000 });
    expect(await membersServing(ensemble, client.session.id)).toEqual([member?.id]);
    await client.exists("/");
  }
  await eventually(() => bad.liveConnections === 0);
});

test("connect() times out with an error that names the unresponsive server", async () => {
  const failed = await settledResult(connect(bad.address("black hole"), { connectTimeoutMs: 300 }));
  const cause = { code: "TIMEOUT" };
  const attempts = [{ server: bad.address("black hole"), cause }];
  expect(failed).toMatchObject({ error: { code: "CONNECT", cause, attempts } });
  const slow = await settledResult(
    connect(bad.address("black hole"), { attemptTimeoutMs: 100, connectTimeoutMs: 1_000 }),
  );
  expect(slow).toMatchObject({ error: { attempts: [{ server: bad.address("black hole") }] } });
  await eventually(() => bad.liveConnections === 0);
});

test.each(["black hole", "closed port", "half a frame", "no such host"] as const)(
  "connect() rejects with ABORTED as its cause when the signal aborts (%s)",
  async (fault) => {
    const controller = new AbortController();
    const reason = new Error("enough");
    const connecting = settledResult(
      connect(bad.address(fault), { signal: controller.signal, connectTimeoutMs: 60_000 }),
    );
    if (fault !== "no such host" && fault !== "closed port") await eventually(() => bad.liveConnections > 0);
    controller.abort(reason);
    expect(await connecting).toMatchObject({ error: { code: "CONNECT", cause: { code: "ABORTED", cause: reason } } });
    await eventually(() => bad.liveConnections === 0);
    const signal = AbortSignal.abort(reason);
    expect(await settledResult(connect(bad.address(fault), { signal }))).toMatchObject({
      error: { cause: { code: "ABORTED" }, attempts: [] },
    });
  },
);

test("connect() finds servers that come up while it is retrying", async () => {
  await using routes = await Routes.open(ensemble);
  routes.mode = "refuse";
  const byName = routes.connectString.replaceAll("127.0.0.1", "localhost");
  const connecting = connect(byName, { connectTimeoutMs: 60_000 });
  const before = await settledResult(connect(routes.connectString, { connectTimeoutMs: 2_000 }));
  expect((before as { readonly error: ConnectError }).error.attempts).toHaveLength(3);
  routes.mode = "pass";
  await using client = await connecting;
  expect(await membersServing(ensemble, client.session.id)).toHaveLength(1);
});

/** Each frame has a length, an xid, a zxid, an error code and a body. */
const malformedFrames: readonly (readonly [string, string])[] = [
  ["a negative length", "ffffffff"],
  ["an oversized length", "7fffffff 00000000"],
  ["a frame too short for a header", "00000004 deadbeef"],
  ["an unsolicited response", "00000010 00001234 0000000000000001 00000000"],
  ["unsolicited ping responses", "00000010 fffffffe 0000000000000001 00000000 ".repeat(3)],
  ["a watch event without a path", "00000014 ffffffff ffffffffffffffff 00000000 00000001"],
  [
    "a watch event with a path longer than its frame",
    "0000001c ffffffff ffffffffffffffff 00000000 00000001 00000003 00ffffff",
  ],
];

function bytesOf(hex: string): Buffer {
  return Buffer.from(hex.replaceAll(" ", ""), "hex");
}

test.each(malformedFrames)("the client reconnects and keeps its session after receiving %s", async (_, hex) => {
  const [member] = ensemble.members;
  await using proxy = await InjectingProxy.listen(member?.proxy.port ?? 0);
  await using client = await connect(proxy.connectString, { sessionTimeoutMs: 10_000 });
  const { id } = client.session;
  const states = statesOf(client);
  proxy.inject(bytesOf(hex));
  await eventually(() => states.includes("suspended"));
  await client.whenConnected();
  expect(await client.exists("/")).toBeDefined();
  expect(client.session.id).toBe(id);
  expect(states).toEqual(["connected", "suspended", "connected"]);
  expect(await membersServing(ensemble, id)).toEqual([member?.id]);
});

test("the client ignores a watch event of an unknown type", async () => {
  const [member] = ensemble.members;
  await using proxy = await InjectingProxy.listen(member?.proxy.port ?? 0);
  await using client = await connect(proxy.connectString);
  const states = statesOf(client);
  // Type 77, state 3, path "/".
  proxy.inject(bytesOf("0000001d ffffffff ffffffffffffffff 00000000 0000004d 00000003 00000001 2f"));
  expect(await client.exists("/")).toBeDefined();
  await client.sync("/");
  expect(states).toEqual(["connected"]);
});
