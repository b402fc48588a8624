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
 * A proxy for each direction between two members, so that local processes can be partitioned. Every member is
 * configured with the addresses of these proxies instead of those of its peers.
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

  /** The ports that member `from` uses to reach member `to`. */
  portsFor(from: number, to: number): PeerPorts | undefined {
    const link = this.#links.find((candidate) => candidate.from === from && candidate.to === to);
    return link && { quorumPort: link.quorum.port, electionPort: link.election.port };
  }

  /** Blackholes the links between these members and the others, and restores all other links. */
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

/**
 * Followers often connect before their new leader listens. A real peer refuses the connection immediately, so a link
 * retries only briefly.
 */
const dialRetryMs = 1000;

function openLink(port: number, rewrite?: FaultProxyOptions["rewrite"]): Promise<FaultProxy> {
  const target = { host: "127.0.0.1", port };
  return FaultProxy.listen({ target, dialRetryMs, parse: false, ...(rewrite !== undefined && { rewrite }) });
}

/**
 * The protocol versions whose greeting contains an address; the second may contain several. A ZooKeeper 3.4 greeting
 * starts with the member's id and has no address.
 */
const versions: ReadonlySet<bigint> = new Set([-65_536n, -65_535n]);
/** The version, the member's id and the length of the address. */
const headBytes = 20;

/**
 * Replaces the address in a member's election greeting with 0.0.0.0. A member with a higher id would connect back to
 * the original address, bypassing the proxies. Given 0.0.0.0, it uses its own configuration, which names the proxy.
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
