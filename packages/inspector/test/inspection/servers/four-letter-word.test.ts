import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { fourLetterWord } from "../../../src/inspection/servers/four-letter-word.ts";
import { parseSrvr } from "../../../src/inspection/servers/server-report.ts";

test("concurrent fourLetterWord() calls do not mix up the servers' responses", async () => {
  const servers = await Promise.all(Array.from({ length: 6 }, () => EmbeddedServer.start()));
  try {
    for (const [index, server] of servers.entries()) {
      await using client = await connect(server.connectString);
      for (let more = 0; more < index; more++) await client.create(`/node-${more}`);
    }
    const [first = 0] = await Promise.all(servers.map(znodesOf));
    for (let round = 0; round < 20; round++)
      expect(await Promise.all(servers.map(znodesOf))).toEqual(servers.map((_, index) => first + index));
  } finally {
    await Promise.all(servers.map((server) => server.close()));
  }
});

async function znodesOf({ port }: EmbeddedServer): Promise<number> {
  const { signal } = new AbortController();
  const query = { server: { host: "127.0.0.1", port }, tls: undefined, timeoutMs: 10_000, signal };
  return parseSrvr(await fourLetterWord("srvr", query)).znodes ?? 0;
}
