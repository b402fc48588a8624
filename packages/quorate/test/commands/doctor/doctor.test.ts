import { once } from "node:events";
import { type AddressInfo, createConnection, createServer } from "node:net";
import { networkInterfaces } from "node:os";
import { createServer as createTlsServer } from "node:tls";
import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { afterEach, expect, test, vi } from "vitest";
import { refusingPort } from "../../../../../test/support/network/refusing-port.ts";
import { makeCertificates } from "../../../../../test/support/security/certificates.ts";
import { measureClock } from "../../../src/commands/doctor/check-clocks.ts";
import { checkMinSessionTimeout } from "../../../src/commands/doctor/check-min-session-timeout.ts";
import { checkEnsemble, checkServers } from "../../../src/commands/doctor/check-servers.ts";
import { checkSession } from "../../../src/commands/doctor/check-session.ts";
import type { Finding } from "../../../src/commands/doctor/findings.ts";
import { call } from "../../support/call.ts";

const { signal } = new AbortController();

afterEach(() => void vi.unstubAllGlobals());

test("checkSession() warns if the server changed the session timeout, and deletes its test znode", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { sessionTimeoutMs: 60_000 });
  const [session] = await checkSession(client, 60_000, signal);
  expect(session).toMatchObject({ check: "session", verdict: "warning", found: "timeout 40.0 s, requested 1 min 0 s" });
  expect(await client.children("/")).toEqual(["zookeeper"]);
  const [asAsked] = await checkSession(client, 40_000, signal);
  expect(asAsked).toMatchObject({ verdict: "ok" });
});

test.for([
  ["leaderServes=no", "is not serving", "This ZooKeeper instance is not currently serving requests\n"],
  ["maxCnxns", "resets new connections", undefined],
  ["maxCnxns", "closes new connections", ""],
] as const)("checkServers() names %s if a server %s", async ([setting, , response]) => {
  await using server = createServer((socket) =>
    socket.once("data", () => (response === undefined ? socket.resetAndDestroy() : socket.end(response))),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const [finding] = await checkServers([
    { server: { host: "127.0.0.1", port }, tls: undefined, timeoutMs: 60_000, signal },
  ]);
  expect(finding).toMatchObject({ verdict: "problem", advice: expect.stringContaining(setting) });
});

test("checkServers() names the TLS port if a server does not respond with TLS", async () => {
  await using server = createServer((socket) => socket.once("data", () => socket.end("a plain response")));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const [finding] = await checkServers([{ server: { host: "127.0.0.1", port }, tls: {}, timeoutMs: 60_000, signal }]);
  expect(finding?.advice).toContain("check that this is the TLS port");
});

test("checkServers() names --tls-cert if a server rejects the handshake", async () => {
  const { ca, server: identity } = await makeCertificates();
  await using server = createTlsServer({ ...identity, ca, requestCert: true });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const query = { server: { host: "127.0.0.1", port }, tls: { ca }, timeoutMs: 60_000, signal };
  const [finding] = await checkServers([query]);
  expect(finding?.advice).toContain("the server rejected the handshake; check that --tls-cert");
});

test.for([
  [999, 1, [{ verdict: "problem", found: expect.stringContaining("999 ms"), advice: expect.stringContaining("1000") }]],
  [1_000, 0, []],
] as const)(
  "doctor with a minSessionTimeout of %i ms and a tick of 500 ms exits with status %i",
  async ([minSessionTimeoutMs, expectedStatus, expected]) => {
    await using server = await EmbeddedServer.start({ tickTimeMs: 500, minSessionTimeoutMs });
    const { status, stdout } = await call(["doctor", "--json", "--admin-port", String(server.port)], server);
    const { findings } = JSON.parse(stdout) as { readonly findings: readonly Finding[] };
    expect(findings.filter(({ check }) => check === "minSessionTimeout")).toMatchObject(expected);
    expect(status).toBe(expectedStatus);
  },
);

test("doctor compares each minSessionTimeout with the longest tick, because any server can become the leader", async () => {
  await using fast = await EmbeddedServer.start({ tickTimeMs: 500 });
  await using slow = await EmbeddedServer.start({ tickTimeMs: 2_000 });
  const queries = [fast, slow].map(({ port }) => ({
    server: { host: "127.0.0.1", port },
    tls: undefined,
    timeoutMs: 60_000,
    signal,
  }));
  expect((await checkServers(queries)).filter(({ check }) => check === "minSessionTimeout")).toMatchObject([
    { verdict: "problem", found: expect.stringContaining(`1000 ms at 127.0.0.1:${fast.port}`) },
  ]);
});

test("checkMinSessionTimeout() returns a note if the server does not allow conf", async () => {
  await using server = createServer((socket) =>
    socket.once("data", () => socket.end("conf is not executed because it is not in the whitelist.\n")),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const query = { server: { host: "127.0.0.1", port }, tls: undefined, timeoutMs: 60_000, signal };
  expect(await checkMinSessionTimeout([query])).toMatchObject([
    { verdict: "note", found: expect.stringContaining("4lw.commands.whitelist") },
  ]);
});

test("checkEnsemble() reports several leaders as a problem and mixed versions as a warning", () => {
  const found = (...modes: readonly (readonly ["leader" | "follower" | "standalone", string])[]) =>
    checkEnsemble(modes.map(([mode, version], id) => ({ server: `s${id}`, mode, version }))).map(
      ({ check, verdict, found: what }) => `${verdict}: ${check}: ${what}`,
    );
  const several = "problem: quorum: more than one server is a leader or standalone";
  expect(found(["leader", "3.8.0"], ["follower", "3.8.0"])).toEqual([]);
  expect(found(["leader", "3.8.0"], ["leader", "3.8.0"])).toEqual([several]);
  expect(found(["standalone", "3.8.0"], ["leader", "3.8.0"])).toContain(several);
  expect(found(["standalone", "3.8.0"], ["follower", "3.8.0"])).toContain(
    "problem: quorum: a standalone server is listed with an ensemble",
  );
  expect(found(["leader", "3.8.0"], ["follower", "3.9.1"])).toEqual(["warning: versions: 3.8.0, 3.9.1"]);
});

const hasIPv6 = Object.values(networkInterfaces()).some((addresses) =>
  addresses?.some(({ address }) => address === "::1"),
);

test.skipIf(!hasIPv6)("measureClock() brackets an IPv6 address in the AdminServer URL", async () => {
  const asked: string[] = [];
  vi.stubGlobal("fetch", async (url: string) => {
    asked.push(url);
    throw new Error("refused");
  });
  await using closedPort = await refusingPort("::1");
  const query = { server: { host: "::1", port: closedPort.port }, tls: undefined, timeoutMs: 100, signal };
  expect(await measureClock(query, {}, 8080)).toMatchObject({ server: `[::1]:${closedPort.port}` });
  expect(asked).toEqual(["http://[::1]:8080/commands/ruok"]);
});

test.skipIf(!hasIPv6)("doctor checks a server at an IPv6 address and prints it in --connect syntax", async () => {
  await using server = await EmbeddedServer.start({ host: "::1" });
  const { status, stdout } = await call(["doctor", "--admin-port", String(server.port)], server);
  expect(status).toBe(0);
  expect(stdout).toMatch(/^\w+ +server \[::1\]:\d+ +standalone/m);
  expect(stdout).toMatch(/^ok +clocks +1 of the servers/m);
});

test("doctor prints an unmeasured clock as a note, which is ok in JSON", async () => {
  await using server = await EmbeddedServer.start();
  await using closedPort = await refusingPort();
  await using proxy = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", (first) => {
      // A list of connections without the doctor's own.
      if (String(first).trim() === "cons") return void socket.end("\n");
      const upstream = createConnection(server.port, "127.0.0.1").on("error", () => socket.destroy());
      upstream.write(first);
      socket.pipe(upstream).pipe(socket);
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const doctor = ["doctor", "--connect", address, "--admin-port", String(closedPort.port)];

  const { status, stdout } = await call(doctor, server);
  expect(status).toBe(0);
  expect(stdout).toMatch(/^note +clocks +not measured/m);
  expect(JSON.parse((await call([...doctor, "--json"], server)).stdout)).toEqual({
    healthy: true,
    findings: expect.arrayContaining([
      { check: "clocks", verdict: "ok", found: expect.stringContaining("not measured") },
    ]),
  });
});
