import { onAbort } from "../async/abort.ts";
import { Notifier } from "../async/notifier.ts";
import type { ServerAddress } from "../driver/driver.ts";
import { isError } from "../runtime/realm.ts";
import type { SessionCore } from "../session/session-core.ts";
import { timers } from "../time/timers.ts";
import { serversOfService } from "../transport/service-records.ts";
import { formatServer } from "./connect-string.ts";
import type { ConnectionState } from "./connection-state.ts";
import type { Servers } from "./servers.ts";

/** How often the client asks DNS: while a server serves, as often as the Java client does, and while none does. Milliseconds. */
const calmMs = 60_000;
const urgentMs = 2_000;

/** The parts of a client that the follower needs. */
export interface Served {
  readonly client: {
    readonly state: ConnectionState;
    states(options: { readonly signal: AbortSignal }): AsyncIterable<ConnectionState>;
  };
  readonly servers: Servers;
  /** The current session. */
  core(): Pick<SessionCore, "info" | "setServers">;
  /** DNS names no server: the client goes on with the known ones. */
  failed(service: string, cause: Error): void;
}

/**
 * Keeps a client's servers equal to those in the SRV records of its service, until the application names some itself. A server in use stays until its
 * connection ends, listed or not: DNS may leave out a healthy server for a moment.
 */
export async function followService(served: Served, signal: AbortSignal): Promise<void> {
  const { client, servers } = served;
  const bell = new Notifier();
  const ring = (): void => bell.notify();
  const unfollow = onAbort(signal, ring);
  void ringAtLosses(served, bell, signal);
  while (!signal.aborted && servers.service !== undefined) {
    await look(served, servers.service, signal);
    const timer = timers.setTimeout(ring, client.state === "connected" ? calmMs : urgentMs);
    await bell.wait();
    timers.clearTimeout(timer);
  }
  unfollow();
}

async function ringAtLosses({ client }: Served, bell: Notifier, signal: AbortSignal): Promise<void> {
  for await (const state of client.states({ signal })) if (state !== "connected") bell.notify();
}

async function look({ client, servers, core, failed }: Served, service: string, signal: AbortSignal): Promise<void> {
  const found = await serversOfService(service).catch((error: Error) => error);
  if (signal.aborted || servers.service === undefined) return;
  if (isError(found)) return failed(`dns-srv://${service}`, found);
  const inUse = client.state === "connected" ? core().info?.server : undefined;
  const next = inUse === undefined || namesOf(found).includes(formatServer(inUse)) ? found : [...found, inUse];
  if (namesOf(next).join() === namesOf(servers.given).join()) return;
  servers.given = next;
  core().setServers(servers.all);
}

function namesOf(servers: readonly ServerAddress[]): string[] {
  return servers.map(formatServer).sort();
}
