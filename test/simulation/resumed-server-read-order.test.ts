import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { connected } from "./support/connected.ts";

test("a resumed server reads its connections in random order, but keeps the order within each", async () => {
  const orders = new Set<string>();
  await simulate({ runs: 60 }, async (world) => {
    const zookeeper = world.ensemble({ members: 1 });
    const [a, b] = [await connected(zookeeper, {}), await connected(zookeeper, {})];
    zookeeper.pause(1);
    const creating = [];
    for (const [path, client] of Object.entries({ "/a1": a, "/a2": a, "/b": b })) {
      creating.push(client.create(path));
      await world.run("100ms");
    }
    zookeeper.resume(1);
    const created = (await Promise.all(creating)).sort((one, other) => Number(one.stat.czxid - other.stat.czxid));
    orders.add(created.map(({ path }) => path).join(" "));
  });
  expect([...orders].sort()).toEqual(["/a1 /a2 /b", "/a1 /b /a2", "/b /a1 /a2"]);
});
