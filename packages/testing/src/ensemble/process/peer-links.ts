import { FaultProxy, type FaultProxyOptions } from "../../proxy/fault-proxy.ts";

/** The two ports at which members talk to each other. */
export interface PeerPorts {
  readonly quorumPort: number;
  readonly electionPort: number;
}

interface Link {
  readonly from: number;
  readonly to: number;
  readonly quorum: FaultProxy;
  readonly election: FaultProxy;
}

/**
 * A proxy on each way from one member to another. It can cut off members from each other that are processes of one machine: every member gets
 * the addresses of its peers' proxies instead of the peers' own.
 */
export class PeerLinks {
  readonly #links: readonly Link[];

  private constructor(links: readonly Link[]) {
    this.#links = links;
  }

  /** `ports` holds the ports at which each member really listens. */
  static async open(ports: ReadonlyMap<number, PeerPorts>): Promise<PeerLinks> {
    const links: Link[] = [];
    const ids = [...ports.keys()];
    for (const from of ids) {
      for (const [to, { quorumPort, electionPort }] of ports) {
        if (from === to) continue;
        links.push({
          from,
          to,
          quorum: await openLink(quorumPort),
          election: await openLink(electionPort, withoutOwnAddress),
        });
      }
    }
    return new PeerLinks(links);
  }

  /** The ports that `from` gets as those of `to`. */
  portsFor(from: number, to: number): PeerPorts | undefined {
    const link = this.#links.find((candidate) => candidate.from === from && candidate.to === to);
    return link && { quorumPort: link.quorum.port, electionPort: link.election.port };
  }

  /** Silences the links between these members and the others, and no other link. */
  partition(ids: ReadonlySet<number>): void {
    for (const { from, to, quorum, election } of this.#links) {
      const mode = ids.has(from) === ids.has(to) ? "pass" : "blackhole";
      quorum.mode = mode;
      election.mode = mode;
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#links.flatMap(({ quorum, election }) => [quorum.close(), election.close()]));
  }
}

/** A new leader's followers often dial before it listens. A real peer refuses them at once, so a link must not let them wait for long. */
const dialRetryMs = 1000;

function openLink(port: number, rewrite?: FaultProxyOptions["rewrite"]): Promise<FaultProxy> {
  const target = { host: "127.0.0.1", port };
  return FaultProxy.listen({ target, dialRetryMs, parse: false, ...(rewrite !== undefined && { rewrite }) });
}

/**
 * The versions that begin a greeting with an address; a greeting of the second version may give several. ZooKeeper 3.4 begins with the
 * member's id, and gives no address.
 */
const versions: ReadonlySet<bigint> = new Set([-65_536n, -65_535n]);
/** The version, the member's id and the length of the address. */
const headBytes = 20;

/**
 * Takes the address out of the greeting with which a member opens a connection for elections. A member with a higher id calls back at the
 * address that it was given, past the proxies between them. The unspecified address makes it look into its own configuration, which names the
 * proxy.
 */
export function withoutOwnAddress(): (piece: Buffer) => Buffer {
  let held = Buffer.alloc(0);
  let isOver = false;
  return (piece) => {
    if (isOver) return piece;
    held = Buffer.concat([held, piece]);
    const isGreeting = held.length < 8 || versions.has(held.readBigInt64BE());
    const end = held.length < headBytes ? headBytes : headBytes + held.readInt32BE(headBytes - 4);
    if (isGreeting && held.length < end) return Buffer.alloc(0);
    isOver = true;
    return isGreeting ? Buffer.concat([unspecified(held.subarray(0, end)), held.subarray(end)]) : held;
  };
}

function unspecified(greeting: Buffer): Buffer {
  const port = greeting.toString("latin1", headBytes).split(":").at(-1);
  const address = Buffer.from(`0.0.0.0:${port}`);
  const head = Buffer.from(greeting.subarray(0, headBytes));
  head.writeInt32BE(address.length, headBytes - 4);
  return Buffer.concat([head, address]);
}
