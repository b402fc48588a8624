import { type Client, connect } from "@quorate/core";
import { beforeClose } from "@quorate/core/internal";
import { NodeLease, type NodeLeaseOptions } from "@quorate/core/recipe";
import { native } from "@quorate/native";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";

async function hold({ session, logger }: Client, options: Partial<NodeLeaseOptions>): Promise<NodeLease> {
  const { path, stat } = await session.create("/held", null, { mode: "ephemeral" });
  const onSuspended = "hold-until-deadline";
  return new NodeLease({ session, path, fencingToken: stat.czxid, subject: "test", onSuspended, logger, ...options });
}

test("a fenced transaction applies nothing and loses the lease if one of its checks fails", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  await client.create("/guard");
  const lease = await hold(client, { checks: [{ path: "/guard" }] });
  expect(await lease.transaction().create("/first").commit()).toMatchObject([{ path: "/first" }]);
  await client.delete("/guard");
  await expect(lease.transaction().create("/second").commit()).rejects.toMatchObject({ reason: "node-deleted" });
  expect([lease.signal.aborted, await client.exists("/second")]).toEqual([true, undefined]);
});

test("the deadline option limits validUntil and assertHeld(), and expire() aborts the signal", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  let deadline = Number.POSITIVE_INFINITY;
  const lease = await hold(client, { deadline: () => deadline });
  lease.assertHeld();
  deadline = performance.now();
  expect(lease.validUntil).toBe(deadline);
  expect(() => lease.assertHeld()).toThrow("not renewed in time");
  lease.expire();
  expect(lease.signal.reason).toMatchObject({ reason: "deadline-passed" });
});

test.each(["wire", "native"])(
  "close() sends the requests of beforeClose() before it ends the session: %s driver",
  async (name) => {
    await using server = await EmbeddedServer.start();
    await using observer = await connect(server.connectString);
    const client = await connect(server.connectString, { driver: name === "native" ? native() : undefined });
    const { session } = client;
    let created: Promise<unknown> | undefined;
    beforeClose(session, () => {
      throw new Error("does not stop the others");
    });
    beforeClose(session, () => void session.create("/cancelled"))();
    beforeClose(session, () => {
      created = session.create("/sent");
    });
    await client.close();
    await created;
    expect((await observer.children("/")).sort()).toEqual(["sent", "zookeeper"]);
  },
);
