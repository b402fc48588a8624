import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Host, Measured } from "./host.ts";
import { nodeHost } from "./hosts.ts";
import type { HttpLatencies } from "./http-load.ts";
import { clientOf, measured, pause } from "./quorate-clients.ts";

/** A session that lasts for one round. */
export interface LockSession {
  /** Holds the mutex at `path` while `callback` runs. */
  run(path: string, callback: () => Promise<void>): Promise<void>;
  close(): Promise<unknown>;
}

const holdMs = 1;

/** Stays warm between rounds, and exits with this process. */
let loadProcess: Host | undefined;

/**
 * Returns the command of the HTTP scenario: a server whose handler holds the mutex of the request's key. Another process
 * sends the requests, so each handler starts in its own tick. Commits are counted by zxid, so they include any writes
 * of other clients.
 */
export function httpCommand(openSession: (server: string, base: string) => Promise<LockSession>) {
  return async (
    servers: string,
    base: string,
    connections: number,
    keys: number,
    count: number,
    percentNew: number,
  ): Promise<Measured> => {
    const load = (loadProcess ??= nodeHost("http-load", "http-load.ts"));
    const observer = await clientOf(servers, 0);
    const session = await openSession(servers.split(",")[0] ?? servers, base);
    await using server = createServer(({ url = "" }, response) => {
      session
        .run(url, () => pause(holdMs))
        .then(
          () => response.writeHead(204).end(),
          (error: unknown) => response.writeHead(500).end(String(error)),
        );
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;

    const before = await observer.set(base, null);
    const latenciesUs = new Float64Array(count);
    const result = await measured(latenciesUs, async () => {
      latenciesUs.set(
        (await load.ask<HttpLatencies>("send", port, base, connections, keys, count, percentNew)).latenciesUs,
      );
      // Closing deletes the unused directories, which is part of the cost of new keys.
      await session.close();
    });
    const after = await observer.set(base, null);
    // Excludes the close of the session and the second set().
    const commits = Number(after.mzxid - before.mzxid) - 2;
    // The servers will delete each remaining directory in its own commit.
    return { ...result, commits: commits + after.numChildren - before.numChildren };
  };
}
