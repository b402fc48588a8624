import { ErrorCode, type Operation } from "@quorate/protocol";
import { neededCapabilities } from "../driver/capabilities.ts";
import type { Capability } from "../driver/capability.ts";
import type { ServerVersion } from "../driver/driver.ts";
import { ConnectionLossError, UnsupportedError } from "../errors/client-errors.ts";
import { AuthFailedError, NoNodeError, ServerError } from "../errors/server-errors.ts";
import type { Transport } from "../transport/transport.ts";
import { isKeeperPassword, readKeeperCapabilities } from "./clickhouse-keeper.ts";
import type { SessionState } from "./session-state.ts";

type ProbedVersion = Exclude<ServerVersion, "3.4">;

/**
 * For each version, a request that succeeds only on that version or a newer one. The probes are cheap and change
 * nothing.
 */
const probes: Readonly<Record<ProbedVersion, Operation>> = {
  // Older servers understand this read too, but return NO_NODE.
  "3.5": { op: "exists", path: "/zookeeper/config", watch: false },
  "3.6": { op: "getEphemerals", prefixPath: "/zookeeper/config" },
  "3.7": { op: "whoAmI" },
};

/** Most servers are recent, and this order identifies them with one probe. */
const usualOrder: readonly ProbedVersion[] = ["3.7", "3.5", "3.6"];
/**
 * For an address that previously had an old server. Starts with the probe that does not make such a server disconnect.
 */
const carefulOrder: readonly ProbedVersion[] = ["3.5", "3.7", "3.6"];

/**
 * After this many consecutive disconnects during a probe, assume that the server does not support it and gives no error
 * code.
 */
const maxDisconnects = 2;

interface VersionBounds {
  atLeast: ServerVersion;
  /** The server is older than this version. Undefined if no upper bound is known. */
  below: ProbedVersion | undefined;
  disconnects: number;
  readonly order: readonly ProbedVersion[];
}

/**
 * The server closes the connection in response to a version probe. The session continues on a new connection to the
 * same server.
 */
export class ProbeDisconnectError extends Error {}

/** A driver's view of one server. */
export interface KnownServer {
  /**
   * Detects the server's version, sending only the probes whose result is not known yet.
   *
   * ClickHouse Keeper is not probed, because that would end the session: it counts as 3.4, and `session.keeper` is set.
   *
   * @param send sends a probe on a connection that has no other requests in flight
   * @throws ProbeDisconnectError if the remaining probes need a new connection; the connection's error
   */
  detectVersion(send: (probe: Operation) => Promise<unknown>, session: SessionState): Promise<ServerVersion>;
  /** Call when an established connection to this server ends. */
  disconnected(): void;
}

/**
 * The versions of the servers that this process is connected to, by address. A server closes the connection when it
 * receives an unknown request, and all other requests in flight are lost. So the probes run before a session counts as
 * connected.
 */
export class KnownServers {
  readonly #known = new Map<string, VersionBounds>();
  /** The addresses of servers that disconnected on a probe without an error code, as ClickHouse Keeper does. */
  readonly #possibleKeepers = new Set<string>();

  /** @param capabilities the driver's capabilities; probes that need others are skipped */
  at(address: string, port: number, capabilities: ReadonlySet<Capability>): KnownServer {
    const key = `${address} ${port}`;
    const canProbe = (version: ProbedVersion): boolean =>
      neededCapabilities(probes[version]).every((needed) => capabilities.has(needed));
    return {
      detectVersion: async (send, session) => {
        if (isKeeperPassword(session.password) || this.#possibleKeepers.has(key)) {
          const { acknowledgedAt } = session.evidence;
          session.keeper = await readKeeperCapabilities(send);
          if (session.keeper !== undefined) {
            // These reads did not extend the session.
            session.evidence.revertTo(acknowledgedAt);
            return "3.4";
          }
          this.#possibleKeepers.delete(key);
        }
        for (;;) {
          const known = this.#known.get(key) ?? unknownBounds(usualOrder);
          this.#known.set(key, known);
          const version = known.order.find((each) => isUndecided(known, each) && canProbe(each));
          if (version === undefined) return known.atLeast;
          try {
            await recordProbe(known, version, send(probes[version]));
          } catch (error) {
            if (error instanceof ConnectionLossError) this.#possibleKeepers.add(key);
            throw error;
          }
        }
      },
      // The next server at this address may have a different version, after an upgrade or a replacement.
      disconnected: () => {
        const known = this.#known.get(key);
        if (known?.atLeast === "3.7") this.#known.delete(key);
        else if (known !== undefined) this.#known.set(key, unknownBounds(carefulOrder));
      },
    };
  }
}

function unknownBounds(order: readonly ProbedVersion[]): VersionBounds {
  return { atLeast: "3.4", below: undefined, disconnects: 0, order };
}

function isUndecided({ atLeast, below }: VersionBounds, version: ProbedVersion): boolean {
  return version > atLeast && (below === undefined || version < below);
}

/**
 * Records the result of a probe.
 *
 * @throws if the connection is no longer usable
 */
async function recordProbe(known: VersionBounds, version: ProbedVersion, response: Promise<unknown>): Promise<void> {
  try {
    await response;
    known.atLeast = version;
  } catch (error) {
    if (error instanceof NoNodeError) {
      known.below = version;
    } else if (error instanceof UnsupportedError) {
      known.below = version;
      throw new ProbeDisconnectError(`the server is older than ${version}`);
    } else if (error instanceof AuthFailedError && error.serverCode === ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH) {
      // Only newer servers can require authentication. The application may still authenticate with `addAuth()`.
      known.atLeast = "3.7";
      throw new ProbeDisconnectError("the server requires authentication");
    } else if (error instanceof ServerError && !(error instanceof AuthFailedError)) {
      // Any other error shows that the server understood the request.
      known.atLeast = version;
    } else {
      const isDisconnect = error instanceof ConnectionLossError && version !== "3.5";
      if (isDisconnect && ++known.disconnects >= maxDisconnects) known.below = version;
      throw error;
    }
  }
  known.disconnects = 0;
}

const byTransport = new WeakMap<Transport, KnownServers>();

/** Returns the process-wide version cache for the servers that this transport reaches. */
export function knownServers(transport: Transport): KnownServers {
  const known = byTransport.get(transport) ?? new KnownServers();
  byTransport.set(transport, known);
  return known;
}
