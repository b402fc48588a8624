import { ConfigWatcher } from "@quorate/config";
import { type CallOptions, type Client, connect, wireDriver } from "@quorate/core";
import { SharedValue } from "@quorate/sync";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import * as z from "zod";
import { distantTransport } from "./support/distant-transport.ts";
import { pause } from "./support/pause.ts";
import { runs } from "./support/runs.ts";

interface Writer {
  set(value: number, options?: CallOptions & { readonly version?: number }): Promise<{ readonly version: number }>;
  edit(change: (value: number) => Promise<number>): Promise<unknown>;
}

/** Validates earlier values more slowly. */
const schema = z.number().refine(async (value) => {
  await new Promise((resolve) => setTimeout(resolve, Math.max(0, 10 - value)));
  return value >= 0;
});
const operationTimeoutMs = 2_000;

describe.for<[string, (client: Client) => Promise<Writer>]>([
  ["ConfigWatcher", (client) => ConfigWatcher.open(client, "/value", { schema })],
  ["ConfigWatcher with a history", (client) => ConfigWatcher.open(client, "/value", { schema, history: 20 })],
  ["SharedValue", async (client) => new SharedValue(client, "/value", { schema })],
])("overlapping set() calls of one %s", ([, open]) => {
  async function start(world: World) {
    const ensemble = world.ensemble({ members: 1 });
    const driver = wireDriver({ transport: distantTransport(20) });
    const client = await connect(ensemble.connectString, { driver, operationTimeoutMs, logger: false });
    await client.create("/value", "0");
    const stored = async (): Promise<number> => Number(Buffer.from((await client.get("/value")).data ?? []).toString());
    return { ensemble, writer: await open(client), stored };
  }

  const codeOf = (call: Promise<unknown>): Promise<unknown> =>
    call.then(
      () => "ok",
      ({ code }: { code: string }) => code,
    );

  it("apply in call order, each with its own version", () =>
    simulate(runs(5), async (world) => {
      const { writer, stored } = await start(world);
      const values = Array.from({ length: 10 }, (_, index) => index + 1);
      const calls = [];
      for (const value of values) {
        calls.push(writer.set(value));
        if (Math.random() < 0.7) await pause(20);
      }
      expect((await Promise.all(calls)).map(({ version }) => version)).toEqual(values);
      expect(await stored()).toBe(10);
    }));

  it("continue after an invalid value, a version mismatch, a timeout and an abort", () =>
    simulate(runs(1), async (world) => {
      const { writer, stored } = await start(world);
      const controller = new AbortController();
      const calls = [
        writer.set(1),
        writer.set(-1),
        writer.set(2, { version: 0 }),
        writer.set(3, { timeoutMs: 15 }),
        writer.set(4, { signal: controller.signal }),
        writer.set(5, { version: 1 }),
      ].map(codeOf);
      setTimeout(() => controller.abort(), 15);
      const invalid = expect.stringMatching(/_INVALID$/);
      expect(await Promise.all(calls)).toEqual(["ok", invalid, "BAD_VERSION", "TIMEOUT", "ABORTED", "ok"]);
      expect(await stored()).toBe(5);
    }));

  it.for(["before", "after"])("wait for a server together if the outage begins %s the calls", (when) =>
    simulate(runs(1), async (world) => {
      const { ensemble, writer, stored } = await start(world);
      if (when === "before") ensemble.kill(1);
      await world.run("50ms");
      const patient = writer.set(1, { timeoutMs: 60_000 });
      const calls = Promise.all([2, 3, 4].map((value) => codeOf(writer.set(value))));
      const last = writer.set(5, { timeoutMs: 60_000 });
      await world.run("15ms");
      if (when === "after") ensemble.kill(1);
      const failed = await Promise.race([calls, world.run(`${operationTimeoutMs + 200}ms`)]);
      expect(failed).toEqual(["CONNECTION_LOSS", "CONNECTION_LOSS", "CONNECTION_LOSS"]);
      ensemble.start(1);
      await Promise.all([patient, last]);
      expect(await stored()).toBe(5);
    }),
  );

  it("follow an earlier edit() whose callback is slow", () =>
    simulate(runs(1), async (world) => {
      const { writer, stored } = await start(world);
      const slow = writer.edit(() => new Promise((resolve) => setTimeout(resolve, 500, 1)));
      await world.run("300ms");
      await Promise.all([slow, writer.edit(async (value) => value + 1), writer.set(7)]);
      expect(await stored()).toBe(7);
    }));

  it("overtake an edit() whose callback awaits them", () =>
    simulate(runs(1), async (world) => {
      const { writer, stored } = await start(world);
      const edit = writer.edit((value) => later.then(() => value + 10));
      const later = writer.set(1);
      await edit;
      expect(await stored()).toBe(11);
    }));

  it("reject if the callback of an edit() makes one on every run", () =>
    simulate(runs(1), async (world) => {
      const { writer, stored } = await start(world);
      const edit = writer.edit(async (value) => {
        if (value < 20) await writer.edit(async (inner) => inner + 1);
        return value + 10;
      });
      await expect(edit).rejects.toMatchObject({
        code: "INVALID_ARGUMENT",
        message: expect.stringContaining("change the draft"),
      });
      expect(await stored()).toBe(2);
    }));

  it("do not wait for the edit() whose callback makes them", () =>
    simulate(runs(1), async (world) => {
      const { writer, stored } = await start(world);
      await writer.edit(async (value) => {
        if (value === 0) await Promise.all([writer.set(1), writer.set(2)]);
        return value + 10;
      });
      expect(await stored()).toBe(12);
    }));
});
