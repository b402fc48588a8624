import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Inspection } from "../../packages/inspector/src/inspection/inspection.ts";
import { Reader } from "../../packages/inspector/test/inspection/support/reader.ts";
import { eventually } from "../support/eventually.ts";
import { type Servers, startServers } from "../support/servers/servers.ts";
import { Routes } from "./support/routes.ts";
import { withoutQuorum } from "./support/without-quorum.ts";

let ensemble: Servers;

beforeAll(async () => {
  ensemble = await startServers();
});

afterAll(async () => {
  await ensemble?.close();
});

test("the inspector reports the loss of a server and of the quorum, and ends no hold because of them", async () => {
  await using client = await connect(ensemble.connectString);
  // A persistent contender outlasts an outage of any length, which a session might not.
  await client.create("/held/a-lock-", "anna", { mode: "persistent-sequential", parents: true });
  await using inspection = await Inspection.open(client);
  await using reader = new Reader(inspection);
  const expectProblems = (...codes: string[]): Promise<unknown> =>
    eventually(() => {
      const problems = reader.updates.findLast((update) => update.problems !== undefined)?.problems ?? [];
      expect(problems.map(({ code }) => code).sort()).toEqual(codes);
      return true;
    });
  await eventually(() => reader.holds.length === 1);

  await ensemble.kill(1);
  await expectProblems("server-unreachable");
  await eventually(() => reader.last?.connection === "connected");

  await ensemble.kill(2);
  await expectProblems("server-no-quorum", "server-unreachable", "server-unreachable");
  await eventually(() => reader.last?.connection !== "connected");

  for (const id of [1, 2]) await ensemble.start(id);
  await ensemble.ready();
  await expectProblems();
  await using other = await connect(ensemble.connectString);
  await using _lease = await new Mutex(other, "/later", { id: "boris" }).acquire();
  await eventually(() => reader.item("lock", "/later") !== undefined && reader.last?.connection === "connected");
  expect(reader.holds.map(({ path, end }) => [path, end])).toEqual([
    ["/held", undefined],
    ["/later", undefined],
  ]);
});

test("the inspector reports a connection after a lost quorum only when it has read the tree again", async () => {
  await using routes = await Routes.open(ensemble);
  await using client = await connect(routes.connectString);
  const election = "/outage/leader";
  const leader = await client.create(`${election}/a-latch-`, "anna", { mode: "persistent-sequential", parents: true });
  await using inspection = await Inspection.open(client, { path: "/outage" });
  await using reader = new Reader(inspection);
  await eventually(() => reader.item("leader", election)?.leader !== undefined);

  await withoutQuorum(ensemble, async () => {
    await eventually(() => reader.last?.connection !== "connected");
    // Keeps the inspector away until the leader is gone.
    routes.mode = "refuse";
    routes.cut();
  });
  await using other = await connect(ensemble.connectString);
  await other.delete(leader.path);
  const start = reader.updates.length;
  routes.mode = "pass";
  await eventually(() => reader.last?.connection === "connected");
  const since = reader.updates.slice(start);
  const untilConnected = since.slice(0, since.findIndex(({ connection }) => connection === "connected") + 1);
  const shown = untilConnected.flatMap(({ put }) => put).findLast(({ path }) => path === election);
  expect(shown).toMatchObject({ kind: "leader" });
  expect(shown).not.toHaveProperty("leader.id");
});
