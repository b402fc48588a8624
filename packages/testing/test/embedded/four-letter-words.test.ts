import { connect } from "@quorate/core";
import { expect, it } from "vitest";
import { parseSrvr, queryServer } from "../../src/ensemble/ensemble-member.ts";
import { EmbeddedServer } from "../../src/index.ts";
import { RawConnection } from "./support/raw-session.ts";

const words = ["ruok", "isro", "srvr", "stat", "mntr", "conf", "envi", "cons", "wchs", "wchc", "wchp", "dump"];

it("the server responds to each four-letter word on its port, then closes the connection", async () => {
  await using server = await EmbeddedServer.start();
  const client = await connect(server.connectString);
  await client.create("/e", "", { mode: "ephemeral" });
  const watch = client.watch("/e");
  await watch.ready;
  const responses = new Map<string, string>();
  for (const word of words) {
    responses.set(word, await queryServer({ host: "127.0.0.1", port: server.port }, word, 5000));
  }
  const session = `0x${client.session?.id.toString(16)}`;
  expect(responses.get("ruok")).toBe("imok");
  expect(responses.get("isro")).toBe("rw");
  expect(parseSrvr(responses.get("srvr") ?? "")).toEqual({ mode: "standalone", zxid: server.stats.lastZxid });
  expect(responses.get("srvr")).toMatch(/^Zookeeper version: 3\.9\.6-.*\n[^]*\nNode count: 6\n$/);
  expect(responses.get("stat")).toContain("Clients:\n /127.0.0.1:");
  expect(responses.get("mntr")).toMatch(/^zk_version\t3\.9\.6.*\nzk_server_state\tstandalone\n/);
  expect(responses.get("mntr")).toContain("\nzk_ephemerals_count\t1\n");
  expect(responses.get("conf")).toContain(`clientPort=${server.port}\n`);
  expect(responses.get("conf")).toContain("\ntickTime=500\n");
  expect(responses.get("envi")).toMatch(/^Environment:\nzookeeper\.version=3\.9\.6/);
  expect(responses.get("cons")).toContain(`sid=${session},`);
  expect(responses.get("wchs")).toBe("1 connections watching 1 paths\nTotal watches:1\n");
  expect(responses.get("wchc")).toBe(`${session}\n\t/e\n\n`);
  expect(responses.get("wchp")).toBe(`/e\n\t${session}\n\n`);
  expect(responses.get("dump")).toContain(`${session}:\n\t/e\n`);
  await watch.close();
  await client.close();
});

it("crst resets the connection counters, and srst resets the server counters", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  await client.exists("/");
  expect(server.fourLetterWord("cons")).toMatch(/recved=[1-9]\d*,sent=[1-9]\d*,.*lop=EXIS,.*lcxid=0x/);
  expect(server.fourLetterWord("crst")).toBe("Connection stats reset.\n");
  expect(server.fourLetterWord("cons")).toMatch(/recved=0,sent=0,.*lop=NA,est=\d+,to=\d+,lzxid=0xf{16},lresp=0,/);
  expect(server.fourLetterWord("srvr")).toMatch(/^Received: [1-9]\d*\nSent: [1-9]/m);
  expect(server.fourLetterWord("srst")).toBe("Server stats reset.\n");
  expect(server.fourLetterWord("srvr")).toContain("\nReceived: 0\nSent: 0\n");
});

it("the server recognizes a word that is split across chunks, and ignores an unknown word", async () => {
  await using server = await EmbeddedServer.start();
  const pieces = await RawConnection.open(server.port);
  pieces.write(Buffer.from("ru"));
  await new Promise(setImmediate);
  pieces.write(Buffer.from("ok\n"));
  await pieces.closed();
  expect(pieces.bytes.toString()).toBe("imok");
  const other = await RawConnection.open(server.port);
  other.write(Buffer.from("what"));
  await other.closed();
  expect(other.bytes).toHaveLength(0);
  expect(server.fourLetterWord("what")).toBe("");
});
