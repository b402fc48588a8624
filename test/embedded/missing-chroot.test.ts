import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";

test("recipes and create() with parents create a missing chroot, and a plain create() rejects", async () => {
  await using server = await EmbeddedServer.start();
  await using first = await connect(`${server.connectString}/first`);
  await expect(first.create("/a")).rejects.toMatchObject({ code: "NO_NODE" });
  await first.create("/a", "", { parents: true });
  await using second = await connect(`${server.connectString}/second`);
  await using _lease = await new Mutex(second, "/lock").acquire();
  await using root = await connect(server.connectString);
  expect(await root.children("/")).toEqual(expect.arrayContaining(["first", "second"]));
});

test.for(["/", "/locks/a"])("a chroot that a lock on %s has created stays when it is empty", async (path) => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(`${server.connectString}/team/app`);
  await new Mutex(client, path).run(() => {});
  for (let level = 0; level < 4; level++) server.reapContainers();
  expect(await client.children("/")).toEqual([]);
  await client.delete("/");
  server.reapContainers();
  await using root = await connect(server.connectString);
  expect(await root.children("/team")).toEqual([]);
});

test("a chroot that a queue on / has created stays when it is empty", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(`${server.connectString}/app`);
  const queue = new Queue(client, "/");
  await queue.put(1);
  await (await queue.take()).ack();
  await client.close();
  for (let level = 0; level < 4; level++) server.reapContainers();
  await using root = await connect(server.connectString);
  expect(await root.children("/app")).toEqual([]);
});
