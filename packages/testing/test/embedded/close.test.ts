import { connect } from "@quorate/core";
import { expect, test } from "vitest";
import { EmbeddedServer } from "../../src/index.ts";

test.for(["close", Symbol.asyncDispose] as const)(
  "EmbeddedServer's %s disconnects the clients and frees the port",
  async (method) => {
    const server = await EmbeddedServer.start();
    const client = await connect(server.connectString);
    await server[method]();
    expect(server.stats.connections).toBe(0);
    await client.close({ timeoutMs: 1 });
    await expect(server.restart()).rejects.toMatchObject({ code: "EMBEDDED_SERVER" });
    await using next = await EmbeddedServer.start({ port: server.port });
    expect(next.port).toBe(server.port);
    await server.close();
  },
);
