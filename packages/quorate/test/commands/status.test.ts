import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, test } from "vitest";
import { call } from "../support/call.ts";

test.for([
  ["3.4.13", "zk_synced_followers\t2\n", "quorum: yes, 3 voters"],
  ["3.8.0", "zk_synced_followers\t2\nzk_quorum_size\t5\n", "quorum: yes, 3 of 5 voters"],
] as const)("status prints only the voter counts that a leader of %s reports", async ([version, mntr, expected]) => {
  const srvr = `Zookeeper version: ${version}-0, built on 01/01/2020\nZxid: 0x1\nMode: leader\n`;
  await using leader = createServer((socket) => {
    socket.once("data", (word) => socket.end(String(word).startsWith("mntr") ? mntr : srvr));
  });
  await once(leader.listen(0, "127.0.0.1"), "listening");
  const { stdout } = await call(["status"], { connectString: `127.0.0.1:${(leader.address() as AddressInfo).port}` });
  expect(stdout.trimEnd().split("\n").at(-1)).toBe(expected);
});
