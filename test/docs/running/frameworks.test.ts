import { once } from "node:events";
import { Agent } from "node:http";
import { connect } from "node:net";
import { Mutex } from "@quorate/lock";
import { afterAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { skipWithout } from "../../support/platform.ts";
import { refusingPort } from "../../support/refusing-port.ts";
import { portOf, requestOrder, ServiceSamples } from "../service-samples.ts";
import { Stage } from "./stage.ts";

const samples = new ServiceSamples();

afterAll(() => samples[Symbol.dispose]());

// Only Linux routes all of 127.0.0.0/8 to loopback.
test("the Fastify sample responds at an address other than localhost", async () => {
  skipWithout("127.0.0.2");
  await using stage = await Stage.open();
  await using running = await samples.start("Fastify", stage.server.connectString);
  const port = await portOf(running);
  expect(await (await fetch(`http://127.0.0.2:${port}/orders/17`)).text()).toBe("order 17 is in the ledger");
});

test("the Fastify sample exits with a ConnectError that names the server if ZooKeeper is unavailable", async () => {
  await using unavailable = await refusingPort();
  const servers = unavailable.connectString;
  await using running = await samples.start("Fastify", servers);
  const { status, stderr } = await running.result;
  expect(status).toBe(1);
  expect(stderr).toContain("ConnectError");
  expect(stderr).toContain(servers);
});

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1");
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

test.concurrent.for([
  { name: "NestJS", signal: "SIGTERM", lockPath: "/locks/order-1" },
  { name: "NestJS", signal: "SIGINT", lockPath: "/locks/order-1" },
  { name: "Fastify", signal: "SIGTERM", lockPath: "/locks/ledger" },
  { name: "Express", signal: "SIGTERM", lockPath: "/locks/ledger" },
] as const)(
  "the $name sample exits with code 0 after $signal if requests on keep-alive connections are in flight when the drain ends",
  async ({ name, signal, lockPath }, { expect: expectHere }) => {
    await using stage = await Stage.open();
    // The requests wait for the lock during the whole drain.
    await using running = await samples.start(name, stage.server.connectString, (code) =>
      code.replace("timeoutMs: 5_000", "timeoutMs: 60_000"),
    );
    const port = await portOf(running);
    const lease = await new Mutex(stage.client, lockPath).acquire();
    // Neither agent closes its connection.
    const [idle, busy] = [new Agent({ keepAlive: true }), new Agent({ keepAlive: true })];
    const responses = Promise.all([requestOrder(port, idle), requestOrder(port, busy)]);
    responses.catch(() => {});
    await stage.hasEphemerals(`${lockPath}/`, 2);

    running.kill(signal);
    await eventually(async () => !(await isListening(port)));
    await lease.release();

    expectHere(await responses).toMatchObject([{ statusCode: 200 }, { statusCode: 200 }]);
    await eventually(async () => {
      await expectHere(requestOrder(port, busy)).rejects.toMatchObject({ code: "ECONNREFUSED" });
      return true;
    });
    expectHere(await running.result).toMatchObject({ status: 0 });
    expectHere(stage.server.leaks()).toMatchObject({ sessions: [stage.client.session.id], ephemerals: [] });
  },
);

test.concurrent.for(["service", "NestJS", "Fastify", "Express"] as const)(
  "the %s sample exits with code 0 if a connection never sends a request",
  async (name, { expect: expectHere }) => {
    await using stage = await Stage.open();
    await using running = await samples.start(name, stage.server.connectString, (code) =>
      code.replace("27_000", "6_000"),
    );
    const port = await portOf(running);
    const unused = connect(port, "127.0.0.1").on("error", () => {});
    await once(unused, "connect");
    // The server accepts connections in order, so it has now accepted the unused one.
    await requestOrder(port, new Agent());

    running.kill("SIGTERM");

    expectHere(await running.result).toMatchObject({ status: 0 });
  },
);
