import { type Client, connect } from "@quorate/core";
import { EmbeddedServer, FaultProxy } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, inject } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { missing, type PeerName } from "./peers.ts";
import { ServerView } from "./server-view.ts";

/** The server for one peer's tests. Valid only inside tests and hooks. */
export interface TestedServer {
  /** The address for the peer. */
  readonly connectString: string;
  /** A Quorate client for making changes. */
  readonly client: Client;
  readonly view: ServerView;
  /** Disconnects the peer, and lets it reconnect only after `change` has finished. */
  whileCutOff(change: () => Promise<unknown>): Promise<void>;
}

interface RunningServer {
  readonly connectString: string;
  /** Rejects if the peer, which must be closed by now, has leaked sessions, watches or ephemeral znodes. */
  close(): Promise<void>;
}

interface ServerKind {
  readonly kind: string;
  start(): Promise<RunningServer>;
}

const kinds: readonly ServerKind[] = [
  {
    kind: "a real ensemble",
    start: async () => ({ connectString: inject("zookeeper").connectString, close: async () => {} }),
  },
  {
    kind: "the embedded server",
    async start() {
      const server = await EmbeddedServer.start();
      return {
        connectString: server.connectString,
        async close() {
          try {
            // Some peers exit without waiting for the response to their last request.
            await eventually(() => expect(server.leaks()).toEqual({ sessions: [], watches: [], ephemerals: [] }));
          } finally {
            await server.close();
          }
        },
      };
    },
  },
];

/** Declares the tests of a peer for every kind of server; they are skipped where the peer is missing. */
export function describePeer(peer: PeerName, body: (server: TestedServer) => void): void {
  describe.skipIf(missing(peer) !== undefined)(peer, () => {
    describe.each(kinds)("on $kind", ({ start }) => {
      let running: RunningServer | undefined;
      let proxies: readonly FaultProxy[] = [];
      let client: Client | undefined;
      beforeAll(async () => {
        running = await start();
        proxies = await Promise.all(running.connectString.split(",").map(inFrontOf));
        client = await connect(running.connectString);
      });
      afterAll(async () => {
        await client?.close();
        await running?.close();
        await Promise.all(proxies.map((proxy) => proxy.close()));
      });
      body({
        get connectString() {
          return proxies.map((proxy) => proxy.connectString).join(",");
        },
        get client() {
          if (client === undefined) throw new Error("the server is available only inside tests and hooks");
          return client;
        },
        get view() {
          return new ServerView(this.client);
        },
        async whileCutOff(change) {
          for (const proxy of proxies) proxy.mode = "refuse";
          try {
            expect(proxies.reduce((count, proxy) => count + proxy.cut(), 0)).toBeGreaterThan(0);
            await change();
            // A member opens a session only after it has applied all earlier writes, so no member can later report
            // those writes as new events.
            for (const member of running?.connectString.split(",") ?? []) await (await connect(member)).close();
          } finally {
            for (const proxy of proxies) proxy.mode = "pass";
          }
        },
      });
    });
  });
}

/** Starts a proxy that forwards the peer's bytes unchanged. */
function inFrontOf(server: string): Promise<FaultProxy> {
  const { hostname, port } = new URL(`tcp://${server}`);
  return FaultProxy.listen({ target: { host: hostname, port: Number(port) }, parse: false });
}
