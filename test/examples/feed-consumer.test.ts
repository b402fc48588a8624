import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { consume } from "../../examples/feed-consumer/src/consumer.ts";
import { orders } from "../../examples/feed-consumer/src/feed.ts";
import { main } from "../../examples/feed-consumer/src/main.ts";
import { childrenAt } from "../support/recipes/lock-queue.ts";
import { ownChroot, printed } from "./support.ts";

test("the leader election example handles each event once and in order when its leader shuts down", async () => {
  const { servers, client } = await ownChroot();
  const lines = await printed(main, servers);
  const events = lines.flatMap((line) => {
    const match = /^(consumer-\d) handles order (\d+), fencing token (\d+)$/.exec(line);
    return match === null ? [] : [{ id: match[1], order: Number(match[2]), token: BigInt(match[3] ?? 0) }];
  });
  expect(events.map(({ order }) => order)).toEqual([1, 2, 3, 4, 5, 6]);
  const [first] = events;
  const last = events.at(-1);
  expect(events.map(({ id }) => id)).toEqual([...Array(3).fill(first?.id), ...Array(3).fill(last?.id)]);
  expect(last?.id).not.toBe(first?.id);
  expect(last?.token).toBeGreaterThan(first?.token ?? 0n);
  expect(await childrenAt(client, "/leaders/feed")).toEqual([]);
});

test("the leader election example continues after the response to a saved position is lost", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  const handled: number[] = [];
  const handle = ({ position }: { readonly position: number }): void => {
    if (handled.push(position) === 1) server.failNext({ op: "multi", path: "/feed-position", when: "after" });
    if (position === 3) void client.drain();
  };
  await consume(client, { id: "a", feed: orders, handle });
  expect(handled).toEqual([1, 2, 3]);
});

test("the leader election example repeats an event whose handler has failed", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  const handled: number[] = [];
  const handle = ({ position }: { readonly position: number }): void => {
    if (handled.push(position) === 2) throw new Error("the database is down");
    if (position === 3) void client.drain();
  };
  await consume(client, { id: "a", feed: orders, handle });
  expect(handled).toEqual([1, 2, 2, 3]);
});
