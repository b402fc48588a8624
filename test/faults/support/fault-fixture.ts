import { type Client, connect } from "@quorate/core";
import { afterAll, afterEach, beforeAll, beforeEach } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { type Servers, startServers } from "../../support/servers/servers.ts";
import { Routes } from "./routes.ts";
import { SessionKiller } from "./session-killer.ts";

/** The servers of a test file, and two clients for each test. */
export interface FaultFixture {
  readonly ensemble: Servers;
  /** The proxies that `client` connects through. */
  readonly routes: Routes;
  /** The client under test. */
  readonly client: Client;
  /** A client that is connected directly to the servers. */
  readonly observer: Client;
  /** A path that is unique to the test. */
  readonly path: string;
  /** Ends a session on the servers; by default that of `client`. */
  expire(session?: bigint): Promise<void>;
  /** Disconnects `client` and refuses new connections until `routes.mode` is set to `pass`. */
  cut(until?: "suspended" | "lost"): Promise<void>;
}

/** Registers hooks that set up the fixture before each test of a file and tear it down afterwards. */
export function useFaultFixture(name: string, arrange: (fixture: FaultFixture) => void | Promise<void>): void {
  let ensemble: Servers;
  let clear: () => Promise<void>;
  let count = 0;

  beforeAll(async () => {
    ensemble = await startServers();
  });

  beforeEach(async () => {
    const routes = await Routes.open(ensemble);
    const killer = new SessionKiller(ensemble);
    const observer = await connect(ensemble.connectString, { sessionTimeoutMs: 20_000 });
    const client = await connect(routes.connectString, { driver: killer.driver, sessionTimeoutMs: 6_000 });
    const expire = (session = client.session.id): Promise<void> => killer.endSession(session);
    const cut = async (until: "suspended" | "lost" = "suspended"): Promise<void> => {
      routes.mode = "refuse";
      routes.cut();
      await eventually(() => client.state === until);
    };
    clear = async () => {
      await client.close();
      await observer.close();
      await routes.close();
    };
    await arrange({ ensemble, routes, client, observer, path: `/${name}-${count++}`, expire, cut });
  });

  afterEach(async () => {
    await clear();
    for (const { id } of ensemble.members) await ensemble.start(id);
    await ensemble.ready();
  });

  afterAll(async () => {
    await ensemble?.close();
  });
}
