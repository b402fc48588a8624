import { ErrorCode, type Operation } from "@quorate/protocol";
import { neededCapabilities } from "../driver/capabilities.ts";
import type { Capability } from "../driver/capability.ts";
import type { ServerVersion } from "../driver/driver.ts";
import { ConnectionLossError, UnsupportedError } from "../errors/client-errors.ts";
import { AuthFailedError, NoNodeError, ServerError } from "../errors/server-errors.ts";
import type { Transport } from "../transport/transport.ts";

type Newer = Exclude<ServerVersion, "3.4">;

/** Servers of each version and newer ones answer its question. The questions change nothing, and cost a server next to nothing. */
const questions: Readonly<Record<Newer, Operation>> = {
  // Older servers answer this read too: with NO_NODE.
  "3.5": { op: "exists", path: "/zookeeper/config", watch: false },
  "3.6": { op: "getEphemerals", prefixPath: "/zookeeper/config" },
  "3.7": { op: "whoAmI" },
};

/** Most servers are new, and one question is enough for them. */
const usualOrder: readonly Newer[] = ["3.7", "3.5", "3.6"];
/** For an address that had an old server: the first question is the one on which such a server does not hang up. */
const carefulOrder: readonly Newer[] = ["3.5", "3.7", "3.6"];

/** If this many connections in a row break at a question, the server does not know it, and does not say so. */
const maxSilences = 2;

interface Knowledge {
  atLeast: ServerVersion;
  /** A version that the server does not reach; undefined if none is known. */
  below: Newer | undefined;
  silences: number;
  readonly order: readonly Newer[];
}

/** The server did not know a question, and hangs up on it: the session goes on over the next connection to it. */
export class HungUpError extends Error {}

/** A driver's view of one server. */
export interface KnownServer {
  /**
   * Finds out the server's version, and asks only for the missing facts.
   *
   * @param ask sends a question over a connection that carries nothing else
   * @throws HungUpError if another connection has to carry the other questions; the failure of this one
   */
  learn(ask: (question: Operation) => Promise<unknown>): Promise<ServerVersion>;
  /** Call this at the end of every connection that was in use. */
  left(): void;
}

/**
 * The versions of the servers to which this process is connected, by address. A server closes the connection when it does not know a request, and
 * everything else under way there is lost. So the questions come before a session counts as connected.
 */
export class KnownServers {
  readonly #known = new Map<string, Knowledge>();

  /** @param capabilities the driver's: it gets no question that needs others */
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
      // The next server at this address may have another version: it was updated, or is another server.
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

/** Notes the meaning of an answer. @throws if the connection is of no more use */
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
      // Only newer servers demand an identity. The program may still present one, by `addAuth()`.
      known.atLeast = "3.7";
      throw new HungUpError("the server wants an identity first");
    } else if (error instanceof ServerError && !(error instanceof AuthFailedError)) {
      // The server knows a request that it refuses.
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

/** The knowledge of this process about the servers behind this transport. */
export function knownServers(transport: Transport): KnownServers {
  const known = byTransport.get(transport) ?? new KnownServers();
  byTransport.set(transport, known);
  return known;
}
