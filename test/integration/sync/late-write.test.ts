import { once } from "node:events";
import { type AddressInfo, createConnection, createServer, type Socket } from "node:net";
import { connect } from "@quorate/core";
import { Barrier } from "@quorate/sync";
import { expect, inject, onTestFinished, test } from "vitest";
import { beforeNextDelete } from "../../support/client/before-next-delete.ts";
import { ownPath } from "../../support/servers/own-path.ts";

/**
 * A relay that can delay requests. Unlike a FaultProxy, it keeps the server's side open when the client disconnects.
 */
async function hangingNetwork(member: string) {
  const { hostname, port } = new URL(`tcp://${member}`);
  const servers = new Set<Socket>();
  let outage = AbortSignal.abort();
  const relay = createServer((client) => {
    if (!outage.aborted) return void client.destroy();
    const server = createConnection(Number(port), hostname);
    servers.add(server);
    server.on("close", () => servers.delete(server));
    for (const socket of [client, server]) socket.on("error", () => client.destroy());
    client.pipe(server, { end: false }).pipe(client);
    client.on("close", () => server.resume());
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    relay.close();
    for (const server of servers) server.destroy();
  });
  return {
    connectString: `127.0.0.1:${(relay.address() as AddressInfo).port}`,
    /**
     * Holds back requests and refuses connections until the signal aborts. The returned function delivers the requests
     * and waits for the server.
     */
    hang(until: AbortSignal): () => Promise<unknown> {
      outage = until;
      const held = [...servers];
      const ends = held.map((server) => new Promise((resolve) => server.once("close", resolve)));
      for (const server of held) server.cork();
      return () => {
        for (const server of held) server.uncork();
        return Promise.all(ends);
      };
    },
  };
}

// test/simulation/found/late-writes.test.ts has the other cases. This one shows that real servers end a session within
// the wait.
test("a delayed request from Barrier.remove() does not undo a later set()", async () => {
  const { connectString, members } = inject("zookeeper");
  const network = await hangingNetwork(members[0] as string);
  await using client = await connect(network.connectString, { sessionTimeoutMs: 6_000, operationTimeoutMs: 60_000 });
  const path = `${await ownPath(client)}/barrier`;
  const barrier = new Barrier(client, path);
  await barrier.set();

  let deliver = (): Promise<unknown> => expect.fail("remove() sent no delete");
  beforeNextDelete(client.session, () => {
    deliver = network.hang(client.session.signal);
  });
  await barrier.remove();
  await barrier.set();
  await deliver();

  await using witness = await connect(connectString);
  await witness.sync(path);
  expect(await witness.exists(path)).toMatchObject({ version: 0 });
});
