import { expect, test, vi } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher } from "../../src/index.ts";
import { edited } from "../support/edited.ts";

// This file runs as an application with the oldest `yaml` in the peer range, and the oldest `smol-toml` that can write.
vi.mock("yaml", () => import("yaml-oldest"));
vi.mock("smol-toml", () => import("smol-toml-oldest"));

const anchors = "a: &a { x: 1 }\nb: &b { y: 2 }\n";

test.each([
  ["a merge key", "  <<: *a\n"],
  ["several merge keys", "  <<: *a\n  <<: *b\n"],
])("edit() changes a value next to %s with the oldest yaml", async (_, merges) => {
  const text = await edited("yaml", `${anchors}c:\n${merges}  z: 1\n`, (d) => void (d.c.z = 2));
  expect(text).toBe(`${anchors}c:\n${merges}  z: 2\n`);
});

test("set() stores an empty object with the oldest smol-toml", async () => {
  const client = await (await zookeeperForTest()).open();
  await using config = await ConfigWatcher.open(client, "/c", { codec: "toml", default: { a: 1 } });
  await config.set({});
  expect(config.value).toEqual({});
  expect(Buffer.from((await client.get("/c")).data ?? []).toString()).toBe("\n");
});
