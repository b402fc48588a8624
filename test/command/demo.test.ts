import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, inject, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import type { Result } from "../support/process/running-process.ts";
import { QuorateProcess, quorate } from "./support/quorate.ts";

function expectAllSteps({ status, stdout, stderr }: Result): void {
  expect(status, stderr).toBe(0);
  expect(stdout).not.toContain("\x1b");
  const tokens = [...stdout.matchAll(/holds the lock, fencing token (\d+)/g)].map(([, token]) => BigInt(token ?? 0));
  expect(tokens.length).toBeGreaterThanOrEqual(7);
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => (a < b ? -1 : 1)));
  const victim = /(\w+) is the leader and holds the lock: kill -9/.exec(stdout)?.[1];
  const successor = /(\w+) has taken over from/.exec(stdout)?.[1];
  expect(victim).toBeDefined();
  expect(successor).toBeDefined();
  expect(successor).not.toBe(victim);
  expect(stdout).toMatch(/received the new config: greeting "good night" \(2 of 2\)/);
  expect(stdout).toMatch(/diana joined: greeter is at .*\(diana\)/);
  expect(stdout).toMatch(/diana left: greeter is at (?!.*diana)/);
  expect(stdout).toContain(`${victim}: dead (killed)`);
  expect(stdout).toContain(`${successor}: alive`);
}

test.concurrent("demo completes every step on the embedded server", async () => {
  expectAllSteps(await quorate(["demo"]));
});

test.concurrent("demo completes every step on a real ensemble and deletes its znodes", async () => {
  const { connectString } = inject("zookeeper");
  expectAllSteps(await quorate(["demo"], { connect: connectString }));
  await using client = await connect(connectString);
  expect((await client.children("/")).filter((name) => name.startsWith("quorate-demo"))).toEqual([]);
});

test.concurrent("demo gives only its workers short sessions, and completes every step after those expire", async () => {
  await using server = await EmbeddedServer.start({ tickTimeMs: 1_000 });
  await using demo = new QuorateProcess(["demo"], { connect: server.connectString });
  await eventually(() => new Set(demo.stdout.match(/\w+ holds the lock/g)).size === 3);
  const timeouts = [...server.fourLetterWord("cons").matchAll(/\bto=(\d+)/g)].map(([, ms]) => Number(ms));
  expect(timeouts.toSorted((a, b) => a - b).map((ms) => ms > 2_000)).toEqual([false, false, false, true]);
  for (const id of new Set(server.leaks().ephemerals.map(({ sessionId }) => sessionId))) server.expireSession(id);
  expectAllSteps(await demo.result);
});

test("Ctrl-C stops the demo and its workers, and leaves no sessions or znodes", async () => {
  await using server = await EmbeddedServer.start();
  await using demo = new QuorateProcess(["demo", "--json"], { connect: server.connectString });
  await demo.waitForOutput("holds the lock");
  for (const line of demo.stdout.trim().split("\n")) {
    expect(JSON.parse(line)).toMatchObject({ type: expect.any(String), text: expect.any(String) });
  }
  demo.kill("SIGINT");
  expect(await demo.result).toMatchObject({ status: 130 });
  await eventually(() => server.stats.sessions === 0);
  await using client = await connect(server.connectString);
  expect(await client.children("/")).toEqual(["zookeeper"]);
});
