import { connect } from "@quorate/core";
import { EphemeralNode } from "@quorate/liveness";
import { Queue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";

describe("on ZooKeeper 3.10, which deletes a container that has had no child", () => {
  test("keep() recreates its container", () =>
    simulate({ seed: 1 }, async (world) => {
      const client = await connect(world.ensemble({ version: "3.10.0" }).connectString);
      await using node = await EphemeralNode.keep(client, "/kept", "data", { mode: "container" });
      const before = await client.get("/kept");
      await world.run("7m");
      const after = await client.get("/kept");
      expect(after.stat.czxid).toBeGreaterThan(before.stat.czxid);
      expect([after.data, node.state.kind]).toEqual([before.data, "present"]);
    }));

  test("take() gets the first item of a queue that was empty for longer than five minutes", () =>
    simulate({ seed: 1 }, async (world) => {
      const { connectString } = world.ensemble({ version: "3.10.0" });
      const [consumer, producer] = [await connect(connectString), await connect(connectString)];
      const putLater = async () => {
        await world.run("7m");
        await new Queue<string>(producer, "/jobs").put("first");
      };
      const [item] = await Promise.all([new Queue<string>(consumer, "/jobs").take(), putLater()]);
      expect(item.value).toBe("first");
      await item.ack();
    }));
});
