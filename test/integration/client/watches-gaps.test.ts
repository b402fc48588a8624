import { type Client, connect, type Watch } from "@quorate/core";
import { afterEach, beforeEach, describe, expect, inject, test } from "vitest";
import { observing } from "../../support/client/observing.ts";
import { follow } from "../../support/client/watching.ts";
import { eventually } from "../../support/eventually.ts";
import type { Proxy } from "../../support/network/proxies.ts";
import { proxyTo } from "../../support/network/wire.ts";
import { oldServerDriver } from "../../support/servers/old-server.ts";
import { ownPath } from "../../support/servers/own-path.ts";

const server = inject("zookeeper").members[0];

let proxy: Proxy;
let client: Client;
let other: Client;
let path: string;

afterEach(async () => {
  await client.close();
  await other.close();
  await proxy.close();
});

async function setUp(options: Parameters<typeof connect>[1] = {}): Promise<void> {
  proxy = await proxyTo(server);
  other = await connect(server as string, observing);
  client = await connect(proxy.connectString, { sessionTimeoutMs: 10_000, ...options });
  path = await ownPath(other);
}

/**
 * Waits until the client has reconnected and rearmed its watches. The sync is sent after them, and a session's requests
 * complete in order.
 */
async function reconnected(): Promise<void> {
  await client.whenConnected();
  await client.sync("/");
}

/** Disconnects the client while `meanwhile` runs. */
async function whileDisconnected(meanwhile: () => Promise<unknown>): Promise<void> {
  proxy.mode = "refuse";
  proxy.cut();
  await eventually(() => client.state !== "connected");
  await meanwhile();
  proxy.mode = "pass";
  await reconnected();
}

/** Like `whileDisconnected`, but for long enough that the session is lost. */
async function whileSessionLost(meanwhile: () => Promise<unknown>): Promise<void> {
  const { id } = client.session;
  proxy.mode = "refuse";
  proxy.cut();
  await eventually(() => client.state === "lost");
  await meanwhile();
  proxy.mode = "pass";
  await reconnected();
  expect(client.session.id).not.toBe(id);
}

describe.each([
  ["persistent watches", {}],
  ["one-shot watches", { driver: oldServerDriver() }],
] as const)("with %s", (_, options) => {
  async function watched(
    mode: "node" | "children" | "recursive",
    sessionTimeoutMs = 10_000,
  ): Promise<{ watch: Watch; seen: string[] }> {
    await setUp({ ...options, sessionTimeoutMs });
    const watch = client.watch(path, { mode });
    await watch.ready;
    return { watch, seen: follow(watch) };
  }

  test.each(["node", "children", "recursive"] as const)(
    "a %s watch emits one resync after a reconnect and continues",
    async (mode) => {
      const { watch, seen } = await watched(mode);
      await whileDisconnected(() => other.create(`${path}/missed`));
      await eventually(() => watch.current);
      expect(seen[0]).toBe(`resync ${path}`);
      await other.transaction().set(path, "1").create(`${path}/new`).commit();
      const last = {
        node: `dataChanged ${path}`,
        children: `childrenChanged ${path}`,
        recursive: `created ${path}/new`,
      };
      await eventually(() => seen.includes(last[mode]));
      expect(seen.filter((event) => event.startsWith("resync"))).toHaveLength(1);
    },
  );

  test.each(["node", "children", "recursive"] as const)(
    "a %s watch emits one resync in a new session and continues",
    async (mode) => {
      const { watch, seen } = await watched(mode, 2_000);
      await whileSessionLost(() => other.create(`${path}/missed`));
      await eventually(() => watch.current);
      expect(seen).toEqual([`resync ${path}`]);
      await other.transaction().set(path, "1").create(`${path}/new`).commit();
      const last = {
        node: `dataChanged ${path}`,
        children: `childrenChanged ${path}`,
        recursive: `created ${path}/new`,
      };
      await eventually(() => seen.includes(last[mode]));
      expect(seen.filter((event) => event.startsWith("resync"))).toHaveLength(1);
    },
  );

  test("a watch created while disconnected is armed after the reconnect", async () => {
    await setUp(options);
    proxy.mode = "refuse";
    proxy.cut();
    await eventually(() => client.state === "suspended");
    const watch = client.watch(path);
    const seen = follow(watch);
    proxy.mode = "pass";
    await watch.ready;
    await other.set(path, "1");
    await eventually(() => seen.length > 0);
    expect(seen).toEqual([`dataChanged ${path}`]);
  });

  test("a watch survives repeated disconnects while other watches open and close", async () => {
    const { watch, seen } = await watched("recursive");
    for (let round = 0; round < 5; round++) {
      proxy.cut();
      const passing = client.watch(path, { mode: "children" });
      await other.create(`${path}/n${round}`);
      void passing.ready.then(() => passing.close());
      await passing.ready;
    }
    // This sync completes on a connection made after the last cut. Before that, an event could still be replaced by a
    // resync.
    await client.sync(path);
    await eventually(() => watch.current);
    await other.create(`${path}/last`);
    await eventually(() => seen.includes(`created ${path}/last`));
  });
});

describe("the one-shot fallback", () => {
  beforeEach(() => setUp({ driver: oldServerDriver() }));

  test("reports the changes made while the client was disconnected", async () => {
    await other.transaction().create(`${path}/gone`).create(`${path}/kept`).create(`${path}/anew`).commit();
    const watch = client.watch(path, { mode: "recursive" });
    await watch.ready;
    const seen = follow(watch);
    await whileDisconnected(async () => {
      await other.delete(`${path}/gone`);
      await other.set(`${path}/kept`, "1");
      await other
        .transaction()
        .delete(`${path}/anew`)
        .create(`${path}/anew`)
        .create(`${path}/new`)
        .create(`${path}/new/leaf`)
        .commit();
    });
    await eventually(() => seen.includes(`created ${path}/new/leaf`) && seen.includes(`created ${path}/anew`));
    await eventually(() => seen.includes(`dataChanged ${path}/kept`) && seen.includes(`deleted ${path}/gone`));
    expect([...seen].sort()).toEqual(
      [
        `resync ${path}`,
        `created ${path}/anew`,
        `created ${path}/new`,
        `created ${path}/new/leaf`,
        `dataChanged ${path}/kept`,
        `deleted ${path}/anew`,
        `deleted ${path}/gone`,
      ].sort(),
    );
    expect(seen.indexOf(`deleted ${path}/anew`)).toBeLessThan(seen.indexOf(`created ${path}/anew`));
    expect(seen.indexOf(`created ${path}/new`)).toBeLessThan(seen.indexOf(`created ${path}/new/leaf`));
  });
});

describe("10,000 watches", () => {
  const count = 10_000;
  // A long session has a long response timeout, so a busy server causes no second reconnect.
  beforeEach(() => setUp({ sessionTimeoutMs: 40_000 }));

  test("all still fire after a reconnect", async () => {
    const watches = Array.from({ length: count }, (_, i) => client.watch(`${path}/${i}`));
    await Promise.all(watches.map(({ ready }) => ready));
    const seen = watches.map((watch) => follow(watch));
    await whileDisconnected(async () => {});
    await eventually(() => seen.every(([first]) => first?.startsWith("resync") === true));
    for (let start = 0; start < count; start += 1_000) {
      const batch = other.transaction();
      for (let i = start; i < start + 1_000; i++) batch.create(`${path}/${i}`);
      await batch.commit();
    }
    await eventually(() => seen.every((events) => events.some((event) => event.startsWith("created"))));
    // A busy server may cause another reconnect, and with it another resync.
    const reported = seen.map((events) => events.filter((event, at) => at === 0 || !event.startsWith("resync")));
    expect(reported).toEqual(watches.map((watch) => [`resync ${watch.path}`, `created ${watch.path}`]));
    await other.delete(path, { recursive: true });
  });
});
