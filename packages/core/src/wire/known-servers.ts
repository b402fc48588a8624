import { ErrorCode, type Operation } from "@quorate/protocol";
import { neededCapabilities } from "../driver/capabilities.ts";
import type { Capability } from "../driver/capability.ts";
import type { ServerVersion } from "../driver/driver.ts";
import { ConnectionLossError, UnsupportedError } from "../errors/client-errors.ts";
import { AuthFailedError, NoNodeError, ServerError } from "../errors/server-errors.ts";
import type { Transport } from "../transport/transport.ts";

type Newer = Exclude<ServerVersion, "3.4">;

/**
 * For each version, a request that succeeds only on that version or a newer one. The probes are cheap and change
 * nothing.
 */
const questions: Readonly<Record<Newer, Operation>> = {
  // Older servers understand this read too, but return NO_NODE.
  "3.5": { op: "exists", path: "/zookeeper/config", watch: false },
  "3.6": { op: "getEphemerals", prefixPath: "/zookeeper/config" },
  "3.7": { op: "whoAmI" },
};

/** Most servers are recent, and this order identifies them with one probe. */
const usualOrder: readonly Newer[] = ["3.7", "3.5", "3.6"];
/**
 * For an address that previously had an old server. Starts with the probe that does not make such a server disconnect.
 */
const carefulOrder: readonly Newer[] = ["3.5", "3.7", "3.6"];

/**
 * After this many consecutive disconnects during a probe, assume that the server does not support it and gives no error
 * code.
 */
const maxSilences = 2;

interface Knowledge {
  atLeast: ServerVersion;
  /** The server is older than this version. Undefined if no upper bound is known. */
  below: Newer | undefined;
  silences: number;
  readonly order: readonly Newer[];
}

/**
 * The server closes the connection in response to a version probe. The session continues on a new connection to the
 * same server.
 */
export class HungUpError extends Error {}

/** A driver's view of one server. */
export interface KnownServer {
  /**
   * Detects the server's version, sending only the probes whose result is not known yet.
   *
   * @param send sends a probe on a connection that has no other requests in flight
   * @throws ProbeDisconnectError if the remaining probes need a new connection; the connection's error
   */
  learn(ask: (question: Operation) => Promise<unknown>): Promise<ServerVersion>;
  /** Call when an established connection to this server ends. */
  left(): void;
}

/**
 * The versions of the servers that this process is connected to, by address. A server closes the connection when it
 * receives an unknown request, and all other requests in flight are lost. So the probes run before a session counts as
 * connected.
 */
export class KnownServers {
  readonly #known = new Map<string, Knowledge>();

  /** @param capabilities the driver's capabilities; probes that need others are skipped */
  at(address: string, port: number, capabilities: ReadonlySet<Capability>): KnownServer {
    const key = `${address} ${port}`;
    const canAsk = (version: Newer): boolean =>
      neededCapabilities(questions[version]).every((needed) => capabilities.has(needed));
    return {
      learn: async (ask) => {
        for (;;) {
          const known = this.#known.get(key) ?? blank(usualOrder);
          this.#known.set(key, known);
          const version = known.order.find((each) => isOpen(known, each) && canAsk(each));
          if (version === undefined) return known.atLeast;
          await settle(known, version, ask(questions[version]));
        }
      },
      // The next server at this address may have a different version, after an upgrade or a replacement.
      left: () => {
        const known = this.#known.get(key);
        if (known?.atLeast === "3.7") this.#known.delete(key);
        else if (known !== undefined) this.#known.set(key, blank(carefulOrder));
      },
    };
  }
}

function blank(order: readonly Newer[]): Knowledge {
  return { atLeast: "3.4", below: undefined, silences: 0, order };
}

function isOpen({ atLeast, below }: Knowledge, version: Newer): boolean {
  return version > atLeast && (below === undefined || version < below);
}

/**
 * Records the result of a probe.
 *
 * @throws if the connection is no longer usable
 */
async function settle(known: Knowledge, version: Newer, answer: Promise<unknown>): Promise<void> {
  try {
    await answer;
    known.atLeast = version;
  } catch (error) {
    if (error instanceof NoNodeError) {
      known.below = version;
    } else if (error instanceof UnsupportedError) {
      known.below = version;
      throw new HungUpError(`the server is older than ${version}`);
    } else if (error instanceof AuthFailedError && error.serverCode === ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH) {
      // Only newer servers can require authentication. The application may still authenticate with `addAuth()`.
      known.atLeast = "3.7";
      throw new HungUpError("the server requires authentication");
    } else if (error instanceof ServerError && !(error instanceof AuthFailedError)) {
      // Any other error shows that the server understood the request.
      known.atLeast = version;
    } else {
      const isSilence = error instanceof ConnectionLossError && version !== "3.5";
      if (isSilence && ++known.silences >= maxSilences) known.below = version;
      throw error;
    }
  }
  known.silences = 0;
}

const byTransport = new WeakMap<Transport, KnownServers>();

/** Returns the process-wide version cache for the servers that this transport reaches. */
export function knownServers(transport: Transport): KnownServers {
  const known = byTransport.get(transport) ?? new KnownServers();
  byTransport.set(transport, known);
  return known;
}
