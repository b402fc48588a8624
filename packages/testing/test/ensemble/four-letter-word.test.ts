import { expect, test } from "vitest";
import { parseSrvr, queryServer } from "../../src/ensemble/ensemble-member.ts";
import { leaderAmong } from "../../src/ensemble/readiness.ts";
import { listen } from "../proxy/fake-server.ts";

const srvrResponse = (mode: string): string =>
  `Zookeeper version: 3.8.0\nOutstanding: 0\nZxid: 0x20000000a\nMode: ${mode}\nNode count: 5\n`;

test.each(["leader", "follower", "observer", "standalone", "read-only"])(
  "parseSrvr() returns the mode and zxid of a %s server",
  (mode) => {
    expect(parseSrvr(srvrResponse(mode))).toEqual({ mode, zxid: 0x20000000an });
  },
);

test("parseSrvr() returns undefined if the server is not serving or its mode is unknown", () => {
  expect(parseSrvr("This ZooKeeper instance is not currently serving requests\n")).toBeUndefined();
  expect(parseSrvr(srvrResponse("dreaming"))).toBeUndefined();
  expect(parseSrvr("")).toBeUndefined();
});

test("queryServer() returns the whole response when it arrives in several chunks", async () => {
  await using server = await listen((socket) => {
    socket.once("data", (word) => {
      socket.write("you said ");
      setTimeout(() => socket.end(word), 10);
    });
  });
  expect(await queryServer({ host: "127.0.0.1", port: server.port }, "ruok", 5000)).toBe("you said ruok");
});

test("queryServer() rejects on a timeout and on a closed port", async () => {
  await using silent = await listen((socket) => socket.resume().on("end", () => socket.end()));
  const target = { host: "127.0.0.1", port: silent.port };
  await expect(queryServer(target, "ruok", 50)).rejects.toMatchObject({ code: "ENSEMBLE" });
  const gone = await listen(() => {});
  await gone[Symbol.asyncDispose]();
  await expect(queryServer({ host: "127.0.0.1", port: gone.port }, "ruok", 5000)).rejects.toThrow(/ECONNREFUSED/);
});

test("leaderAmong() picks the later epoch when two members claim to lead", () => {
  const stale = { id: 1, mode: "leader", zxid: 0x1ffffffffn } as const;
  const elected = { id: 2, mode: "leader", zxid: 0x200000000n } as const;
  const follower = { id: 3, mode: "follower", zxid: 0x200000000n } as const;
  expect(leaderAmong([stale, elected, follower])?.id).toBe(2);
  expect(leaderAmong([elected, stale])?.id).toBe(2);
  expect(leaderAmong([follower])).toBeUndefined();
});
