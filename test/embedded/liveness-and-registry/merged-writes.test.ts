import { EphemeralNode, Group } from "@quorate/liveness";
import { decodeInstance, ServiceRegistry } from "@quorate/registry";
import { describe, expect, test, vi } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { zookeeperForTest } from "../../support/zookeeper.ts";

/** Exceeds the limit only together with the rest of its request. */
const tooLarge = "x".repeat(1_048_570);

function outcomesOf(...calls: Promise<void>[]): Promise<string[]> {
  return Promise.all(
    calls.map((call) =>
      call.then(
        () => "resolved",
        ({ code }: { code: string }) => code,
      ),
    ),
  );
}

describe.each(["a kept node", "a group member"])("set() of %s", (kind) => {
  async function start() {
    const client = await (await zookeeperForTest()).open();
    const node = await (kind === "a kept node"
      ? EphemeralNode.keep(client, "/node", "v0")
      : new Group(client, "/group").join("one", "v0"));
    const stored = async () => Buffer.from((await client.get(node.path)).data ?? []).toString();
    return { client, node, stored };
  }

  test("rejects in every call whose merged write is rejected", async () => {
    const { node, stored } = await start();
    expect(await outcomesOf(node.set("v1"), node.set(tooLarge))).toEqual(["TOO_LARGE", "TOO_LARGE"]);
    expect([await stored(), node.data]).toEqual(["v0", "v0"]);
  });

  test("reports an unknown outcome and writes if its signal has already aborted", async () => {
    const { node, stored } = await start();
    const setting = node.set("v1", { signal: AbortSignal.abort() });
    await expect(setting).rejects.toMatchObject({ code: "ABORTED", outcome: "unknown" });
    await eventually(async () => expect(await stored()).toBe("v1"));
  });

  test("resolves if the data of a later call is stored in its place", async () => {
    const { node, stored } = await start();
    expect(await outcomesOf(node.set(tooLarge), node.set("v2"))).toEqual(["resolved", "resolved"]);
    expect(await stored()).toBe("v2");
  });

  test("resolves if its write is in flight when a call with too much data is made", async () => {
    const { client, node, stored } = await start();
    const { session } = client;
    let later: Promise<string[]> | undefined;
    vi.spyOn(session, "set").mockImplementationOnce((...args) => {
      later = outcomesOf(node.set(tooLarge));
      return session.set(...args);
    });
    await node.set("v1");
    expect([await later, await stored(), node.data]).toEqual([["TOO_LARGE"], "v1", "v1"]);
  });
});

describe("registration.update()", () => {
  async function start() {
    const client = await (await zookeeperForTest()).open();
    // A test cannot change the machine's interfaces.
    const local = vi.spyOn(client, "localAddress", "get").mockReturnValue("10.0.0.1");
    const registration = await new ServiceRegistry(client).register({ name: "orders", port: 80 });
    const { path } = registration.instance;
    const stored = async () => decodeInstance(path, (await client.get(path)).data);
    const payload = tooLarge.slice((await client.get(path)).stat.dataLength + 20);
    return { client, local, registration, path, stored, payload };
  }

  test("rejects in every call whose merged write is rejected, and discards their details", async () => {
    const { registration, stored, payload } = await start();
    const before = registration.instance;
    const calls = [{ enabled: false, port: 81 }, { payload }].map((details) => registration.update(details));
    expect(await outcomesOf(...calls)).toEqual(["TOO_LARGE", "TOO_LARGE"]);
    expect(registration.instance).toEqual(before);
    await registration.update({ sslPort: 443 });
    expect(await stored()).toMatchObject({ enabled: true, port: 80, sslPort: 443 });
  });

  test("rejects only the call whose entry alone exceeds the limit", async () => {
    const { registration, stored } = await start();
    const calls = [{ port: 81 }, { payload: tooLarge }, { sslPort: 443 }].map((one) => registration.update(one));
    expect(await outcomesOf(...calls)).toEqual(["resolved", "TOO_LARGE", "resolved"]);
    expect(await stored()).toMatchObject({ port: 81, sslPort: 443 });
  });

  test("keeps the default address if the merged write with another address is rejected", async () => {
    const { client, local, registration, path, stored, payload } = await start();
    await outcomesOf(registration.update({ address: "10.0.0.9" }), registration.update({ payload }));
    local.mockReturnValue("10.0.0.2");
    await client.delete(path);
    await eventually(async () => expect(await client.exists(path)).toBeDefined());
    expect(await stored()).toMatchObject({ address: "10.0.0.2" });
  });

  test("discards details that are rejected after the call was aborted", async () => {
    const { client, registration, stored, payload } = await start();
    const { session } = client;
    const stop = new AbortController();
    vi.spyOn(session, "set").mockImplementationOnce(async (...args) => {
      stop.abort();
      await aborted;
      return session.set(...args);
    });
    const aborted = outcomesOf(registration.update({ payload }, { signal: stop.signal }));
    expect(await aborted).toEqual(["ABORTED"]);
    await stored();
    await registration.update({ port: 81 });
    expect(await stored()).toMatchObject({ port: 81 });
  });
});
