import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { LeaderLatch } from "@quorate/leader";
import { Group } from "@quorate/liveness";
import { afterAll, describe, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { RunningProcess } from "../../support/process/running-process.ts";
import { CompiledBlocks } from "../compile.ts";
import { type CodeBlock, codeBlock } from "../documents.ts";
import { Stage } from "./stage.ts";
import { startBlock } from "./start-block.ts";

const reader = codeBlock("docs/recipes/leader.md#run-something-as-leader");
const forwarder = codeBlock("docs/reference/leader.md#forward-a-request-to-the-leader");
const cleaner = codeBlock("docs/recipes/liveness.md#clean-up-after-dead-members");
const compiled = new CompiledBlocks([reader, forwarder, cleaner]);

afterAll(() => compiled[Symbol.dispose]());

const preload = (code: string): string[] => ["--import", `data:text/javascript,${encodeURIComponent(code)}`];

const logRequests = preload(`
  import { subscribe } from "node:diagnostics_channel";
  subscribe("http.server.request.start", ({ request }) => console.log("received", request.url));
`);

const start = (block: CodeBlock, { server }: Stage): RunningProcess =>
  new RunningProcess(process.execPath, [...logRequests, compiled.fileOf(block)], {
    env: { QUORATE_CONNECT: server.connectString, PORT: "0", POD_IP: "127.0.0.1" },
  });

const addressOf = (replica: RunningProcess): Promise<string> =>
  eventually(() => /listening on (\S+)\n/.exec(replica.stdout)?.[1]);

const idOf = (replica: RunningProcess): Promise<string> =>
  eventually(() => /joined as (\S+)\n/.exec(replica.stdout)?.[1]);

async function call(replica: RunningProcess, path = "/", init?: RequestInit): Promise<string> {
  const response = await fetch(`${await addressOf(replica)}${path}`, init);
  return `${response.status} ${await response.text()}`.trim();
}

const isHandledBy = (leader: RunningProcess, replica: RunningProcess): Promise<true> =>
  eventually(async () => (await call(replica)).endsWith(`:${leader.pid}`));

/** Makes the stage's client the leader, with an HTTP server of the test as its address. */
async function lead({ client }: Stage, listener: RequestListener): Promise<Disposable> {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const latch = new LeaderLatch(client, "/leaders/orders");
  await latch.terms().next();
  await latch.proclaim(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  return { [Symbol.dispose]: () => server.close().closeAllConnections() };
}

describe.concurrent("the sample that forwards to the leader", () => {
  test.for(["a drain", "an outage"])("responds with 503 after one hop during %s, and recovers", async (fault) => {
    await using stage = await Stage.open();
    await using leader = start(forwarder, stage);
    await isHandledBy(leader, leader);
    await using follower = start(forwarder, stage);
    await isHandledBy(leader, follower);

    // In a drain, this delays the deletion of the leader's znode.
    stage.server.freeze();
    if (fault === "a drain") leader.kill("SIGTERM");
    await eventually(async () => (await call(leader)) === "503");
    expect(await call(leader, "/direct")).toBe("503");
    expect(await call(follower, "/forwarded")).toBe("503");
    await call(leader, "/last");
    await leader.waitForOutput("received /last");
    expect(leader.stdout.match(/\/(direct|forwarded)/g)).toEqual(["/direct", "/forwarded"]);

    stage.server.thaw();
    await eventually(async () => (await call(follower)).startsWith("200"));
    if (fault === "a drain") expect(await leader.result).toMatchObject({ status: 0 });
  });

  test("forwards a request only once if the leader's address belongs to a follower", async () => {
    await using stage = await Stage.open();
    const latch = new LeaderLatch(stage.client, "/leaders/orders", { id: "other" });
    await latch.terms().next();
    await using follower = start(forwarder, stage);
    await follower.waitForOutput("the leader is other");
    await latch.proclaim(await addressOf(follower));
    await follower.waitForOutput(/(the leader is other\n){2}/);
    expect(await call(follower, "/circle")).toBe("503");
    await call(follower, "/last");
    await follower.waitForOutput("received /last");
    expect(follower.stdout.match(/\/circle/g)).toHaveLength(2);
  });

  test("relays the body and the status, also after the leader has hung or cut a connection", async () => {
    await using stage = await Stage.open();
    using _leader = await lead(stage, (request, response) => {
      if (request.url === "/reset") response.destroy();
      else if (request.url === "/partial") response.write("part", () => response.destroy());
      else if (request.url !== "/hang") request.pipe(response.writeHead(201));
    });
    await using follower = start(forwarder, stage);
    await eventually(async () => (await call(follower)) === "201");
    expect(await call(follower, "/", { headers: { trailer: "x-checksum" } })).toBe("201");
    expect(await call(follower, "/reset")).toBe("503");
    expect(await call(follower, "/hang")).toBe("503");
    await expect(call(follower, "/partial")).rejects.toThrow(TypeError);
    expect(await call(follower, "/", { method: "POST", body: "order" })).toBe("201 order");
  });
});

describe.concurrent("the sample that cleans up after dead members", () => {
  test("deletes only the record of a leader that was killed and restarted, despite a lost response", async () => {
    await using stage = await Stage.open();
    await using leader = start(cleaner, stage);
    await stage.hasEphemerals("/leaders/cleanup/");
    const dead = await idOf(leader);
    const { stat } = await stage.client.get(`/groups/gateways/${dead}`);
    await using follower = start(cleaner, stage);
    await stage.hasEphemerals("/leaders/cleanup/", 2);

    leader.kill("SIGKILL");
    await using restarted = start(cleaner, stage);
    const alive = [await idOf(follower), await idOf(restarted)].sort();
    stage.server.failNext({ op: "multi", path: `/connections/${dead}`, when: "after" });
    stage.server.expireSession(stat.ephemeralOwner);

    await follower.waitForOutput("rejoining");
    await stage.client.create("/connections/gone");
    await restarted.waitForOutput("cleaned up after gone");
    expect([...(await stage.client.children("/connections"))].sort()).toEqual(alive);
    await stage.hasEphemerals("/leaders/cleanup/", 2);
  });

  test("keeps the record of a member that is missing only once", async () => {
    await using stage = await Stage.open();
    const { client, server } = stage;
    for (const id of ["gone", "returns"]) await client.create(`/connections/${id}`, null, { parents: true });
    const group = new Group(client, "/groups/gateways");
    await group.join("marker");
    // The sample reads a member's znode after it has listed the group.
    const listed = server.failNext({ op: "getData", path: "/groups/gateways/marker", when: "after" });
    await using leader = start(cleaner, stage);
    await listed.settled;
    await group.join("returns");
    await leader.waitForOutput("cleaned up after gone");
    leader.kill("SIGTERM");
    expect(await leader.result).toMatchObject({ status: 0 });
    expect(await client.children("/connections")).toContain("returns");
  });
});

test.concurrent("the feed reader reads on after a request has timed out, and after a lost response", async () => {
  await using stage = await Stage.open();
  const shortenTimeout = preload(`
    const real = setTimeout;
    globalThis.setTimeout = (callback, ms, ...args) => real(callback, ms === 60_000 ? 2_000 : ms, ...args);
  `);
  stage.isStalled = true;
  await using running = await startBlock(compiled.fileOf(reader), { by: [process.execPath, ...shortenTimeout] }, stage);
  await running.waitForOutput("the feed timed out");
  stage.isStalled = false;
  await stage.server.failNext({ op: "multi", path: "/feed-position", when: "after" }).settled;
  const { requests } = stage;
  await eventually(() => stage.requests > requests + 1);
  running.kill("SIGTERM");
  expect(await running.result).toMatchObject({ status: 0 });
});
