import { expect, test, vi } from "vitest";
import { z } from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { decodeInstance } from "../../src/entry/entry.ts";
import { ServiceRegistry } from "../../src/index.ts";

test.for([
  ["fails validation", null],
  ["cannot be written as JSON", 1n],
  ["is too large", "x".repeat(2_000_000)],
] as const)(
  "an entry returns at a new default address with its last valid payload if the current one %s",
  async ([, load]) => {
    const { server, open } = await zookeeperForTest();
    const [client, reader] = [await open(), await open()];
    const localAddress = vi.spyOn(client, "localAddress", "get").mockReturnValue("10.0.0.1");
    const payload = { load: "low" };
    const registry = new ServiceRegistry(client, { schema: z.object({ load: z.string() }) });
    await using registration = await registry.register({ name: "orders", port: 80, payload });
    Object.assign(payload, { load });

    localAddress.mockReturnValue("10.0.0.2");
    server.expireSession(client.session.id);
    const { path } = registration.instance;
    const stored = async () => decodeInstance(path, (await reader.get(path)).data);
    await eventually(async () =>
      expect(await stored()).toMatchObject({ address: "10.0.0.2", payload: { load: "low" } }),
    );
    expect(registration.instance.address).toBe("10.0.0.2");
  },
);
