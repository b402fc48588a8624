import { connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, it } from "vitest";

/** Runs `callback` as the leader, and returns the data that the server then has. */
async function proclaimedAfter(callback: (latch: LeaderLatch, server: EmbeddedServer) => Promise<unknown>) {
  await using server = await EmbeddedServer.start({ maxRequestBytes: 65_536 });
  await using client = await connect(server.connectString, { sessionTimeoutMs: 40_000 });
  const latch = new LeaderLatch(client, "/leader");
  return await latch.run(async () => {
    await callback(latch, server);
    return Buffer.from((await latch.leader())?.data ?? []).toString();
  });
}

describe.for(["before", "after"] as const)("proclaim() with a connection loss %s the write", (when) => {
  it("publishes its data after the reconnect", async () => {
    const data = await proclaimedAfter((latch, server) => {
      server.failNext({ op: "multi", when });
      return latch.proclaim("first", { timeoutMs: 60_000 });
    });
    expect(data).toBe("first");
  });

  it("does not undo a later call", async () => {
    const data = await proclaimedAfter((latch, server) => {
      server.failNext({ op: "multi", when });
      return Promise.all(["first", "second", "third"].map((each) => latch.proclaim(each)));
    });
    expect(data).toBe("third");
  });

  it("publishes its own data if the later call is aborted while it waits", async () => {
    const data = await proclaimedAfter(async (latch, server) => {
      const controller = new AbortController();
      void server.failNext({ op: "multi", when }).settled.then(() => controller.abort());
      const calls = [latch.proclaim("first"), latch.proclaim("second", { signal: controller.signal })];
      const aborted = { reason: { code: "ABORTED", outcome: "not-applied" } };
      expect(await Promise.allSettled(calls)).toMatchObject([{ status: "fulfilled" }, aborted]);
    });
    expect(data).toBe("first");
  });

  it("publishes its own data if the later call is rejected", async () => {
    const data = await proclaimedAfter((latch, server) => {
      server.failNext({ op: "multi", when });
      return Promise.all([latch.proclaim("first"), expect(latch.proclaim("x".repeat(2 ** 21))).rejects.toThrow()]);
    });
    expect(data).toBe("first");
  });
});

it("proclaim() rejects if the server closes the connection at each attempt", async () => {
  const data = await proclaimedAfter((latch) =>
    expect(latch.proclaim("x".repeat(100_000))).rejects.toMatchObject({ code: "CONNECTION_LOSS" }),
  );
  expect(data).toBe("");
});

describe("proclaim() calls that wait for an earlier call", () => {
  it("are merged into one write of the newest data", async () => {
    await using server = await EmbeddedServer.start();
    await using client = await connect(server.connectString);
    const latch = new LeaderLatch(client, "/leader");
    await latch.run(async (term) => {
      await Promise.all(Array.from({ length: 100 }, (_, index) => term.proclaim(`step ${index}`)));
      expect(Buffer.from((await latch.leader())?.data ?? []).toString()).toBe("step 99");
      expect((await client.get("/leader")).stat.version).toBe(2);
    });
  });

  it("publish the newest data that is not rejected", async () => {
    const data = await proclaimedAfter((latch) =>
      Promise.all([
        ...["first", "second", "third"].map((each) => latch.proclaim(each)),
        expect(latch.proclaim("x".repeat(2 ** 21))).rejects.toMatchObject({ code: "TOO_LARGE" }),
      ]),
    );
    expect(data).toBe("third");
  });

  it("reject without a write if the newest one may have been applied", async () => {
    const data = await proclaimedAfter(async (latch, server) => {
      const controller = new AbortController();
      const first = latch.proclaim("first");
      const calls = Promise.allSettled([
        latch.proclaim("second"),
        latch.proclaim("third", { signal: controller.signal }),
      ]);
      await first;
      void server.failNext({ op: "multi", when: "after" }).settled.then(() => controller.abort());
      const unknown = { reason: { outcome: "unknown" } };
      expect(await calls).toMatchObject([unknown, unknown]);
    });
    expect(data).toBe("third");
  });
});
