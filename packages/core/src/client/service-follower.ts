import { onAbort } from "../async/abort.ts";
import { Notifier } from "../async/notifier.ts";
import { formatServer, type ServerAddress } from "../driver/driver.ts";
import { isError } from "../runtime/realm.ts";
import type { SessionCore } from "../session/session-core.ts";
import { timers } from "../time/timers.ts";
import { findService } from "../transport/service-records.ts";
import type { ConnectionState } from "./connection-state.ts";
import { type ClientState, isConnected } from "./provisional-state.ts";
import type { Servers } from "./servers.ts";

/** How often the client queries DNS, in milliseconds. The interval while connected is the same as the Java client's. */
const connectedIntervalMs = 60_000;
const disconnectedIntervalMs = 2_000;

/** The parts of a client that the follower needs. */
export interface ServiceFollowerHost {
  readonly client: ClientState & {
    states(options: { readonly signal: AbortSignal }): AsyncIterable<ConnectionState>;
  };
  readonly servers: Servers;
  /** The current session. */
  core(): Pick<SessionCore, "info" | "setServers">;
  /** Reports a DNS lookup that found no server. The client keeps its current list. */
  failed(service: string, cause: Error): void;
}

/**
 * Keeps a client's server list equal to the SRV records, until the application calls `setServers()`. The connected
 * server stays in the list until its connection ends, because DNS may briefly omit a healthy server.
 */
export async function followService(host: ServiceFollowerHost, signal: AbortSignal): Promise<void> {
  const { client, servers } = host;
  const notifier = new Notifier();
  const notify = (): void => notifier.notify();
  const unsubscribe = onAbort(signal, notify);
  void notifyOnDisconnect(host, notifier, signal);
  // The first name that has records is kept: in a later search domain, the same name may belong to another ensemble.
  let fullName: string | undefined;
  while (!signal.aborted && servers.service !== undefined) {
    fullName = (await refresh(host, servers.service, fullName, signal)) ?? fullName;
    const timer = timers.setTimeout(notify, isConnected(client) ? connectedIntervalMs : disconnectedIntervalMs);
    await notifier.wait();
    timers.clearTimeout(timer);
  }
  unsubscribe();
}

async function notifyOnDisconnect(
  { client }: ServiceFollowerHost,
  notifier: Notifier,
  signal: AbortSignal,
): Promise<void> {
  for await (const state of client.states({ signal })) if (state !== "connected") notifier.notify();
}

/** @returns the full name of the service, if the lookup succeeded */
async function refresh(
  { client, servers, core, failed }: ServiceFollowerHost,
  service: string,
  knownName: string | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  const result = await findService(service, knownName).catch((error: Error) => error);
  if (signal.aborted || servers.service === undefined) return undefined;
  if (isError(result)) {
    failed(`dns-srv://${service}`, result);
    return undefined;
  }
  const { fullName, servers: found } = result;
  const inUse = isConnected(client) ? core().info?.server : undefined;
  const next = inUse === undefined || namesOf(found).includes(formatServer(inUse)) ? found : [...found, inUse];
  if (namesOf(next).join() === namesOf(servers.given).join()) return fullName;
  servers.given = next;
  core().setServers(servers.all);
  return fullName;
}

function namesOf(servers: readonly ServerAddress[]): string[] {
  return servers.map(formatServer).sort();
}
