import type { Client } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { withClient } from "../../src/cli/connection.ts";
import { Interrupt } from "../../src/cli/interrupt.ts";
import { Output } from "../../src/cli/output.ts";
import { Call } from "../support/call.ts";

test("watch reports an outage while the server is down", async () => {
  await using server = await EmbeddedServer.start();
  const watching = new Call(["watch", "/"], server);
  await watching.says("watching /");
  await server.close();
  await watching.says(`no response from ${server.connectString}, retrying ...`);
  watching.interrupt();
  expect(await watching.result).toMatchObject({ status: 130 });
});

test("withClient() closes the client after success and after failure", async () => {
  await using server = await EmbeddedServer.start();
  const interrupt = new Interrupt();
  const run = { out: new Output({ quiet: true }), signal: interrupt.signal, interrupt };
  const used: Client[] = [];
  try {
    for (const failure of [undefined, new Error("of the command")]) {
      const callback = async (client: Client): Promise<void> => {
        used.push(client);
        expect(server.stats.sessions).toBe(1);
        if (failure !== undefined) throw failure;
      };
      const done = withClient(run, { connect: server.connectString }, callback);
      if (failure === undefined) await done;
      else await expect(done).rejects.toBe(failure);
      expect(server.stats.sessions).toBe(0);
    }
  } finally {
    interrupt.close();
    await Promise.all(used.map((client) => client.close()));
  }
});

test("a command fails if a missing chroot has a quote", async () => {
  await using server = await EmbeddedServer.start();
  const { stderr, status } = await new Call(["get", "/a"], { connectString: `${server.connectString}/app'` }).result;
  expect(stderr).toContain(`the chroot "/app'" does not exist, and has a quote, whitespace or #`);
  expect(status).toBe(2);
});
