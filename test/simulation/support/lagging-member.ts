/**
 * A member that has received commits but not yet applied them, and a client that can be moved to it. An ordinary simulated
 * member applies each commit on arrival, and therefore before it resumes a session.
 */
import { type Client, type ConnectOptions, connect, type Transport, wireDriver } from "@quorate/core";
import type { EnsembleSettings, SimulatedEnsemble, World } from "@quorate/testing/simulation";
import { defaultTransport } from "../../../packages/core/src/transport/default-transport.ts";

type Member = SimulatedEnsemble["members"][number];

/** Stops applying commits until the returned function is called. As on real servers, only a follower's sync waits. */
export function lag(member: Member): () => void {
  const { log } = member;
  const original = { commit: member.commit.bind(member), sync: member.sync.bind(member) };
  const pendingSyncs: (() => void)[] = [];
  let isLagging = true;
  member.commit = (length) => {
    log.committed = Math.max(log.committed, Math.min(length, log.length));
  };
  if (member.mode === "follower") {
    member.sync = (done) => original.sync(() => (isLagging ? pendingSyncs.push(done) : done()));
  }
  return () => {
    member.host.after(0, () => {
      isLagging = false;
      Object.assign(member, original).commit(log.committed);
      for (const done of pendingSyncs.splice(0)) done();
    });
  };
}

/** Three members and two clients. Both clients start on the follower that is not listed here. */
export interface Setup {
  readonly ensemble: SimulatedEnsemble;
  readonly leader: Member;
  readonly follower: Member;
  readonly writer: Client;
  /** Connected through one address, as with a load balancer. */
  readonly reader: Client;
  /** Resets the reader's connection immediately, and routes its next connections to this member. */
  readonly moveReader: (member: Member) => void;
}

/** @param options the reader's options */
export async function setUp(world: World, settings: EnsembleSettings, options: ConnectOptions = {}): Promise<Setup> {
  const ensemble = world.ensemble(settings);
  await world.run("2s");
  const { leader } = ensemble;
  const [first, follower] = ensemble.members.filter((member) => member !== leader);
  if (!leader || !first || !follower) throw new Error("the ensemble must have a leader and two followers");
  const writer = await connect(`${first.name}:2181`, { logger: false });
  const { transport, moveTo } = loadBalancer(first, settings.version?.startsWith("3.9") ?? false);
  const reader = await connect("balancer:2181", { logger: false, driver: wireDriver({ transport }), ...options });
  return { ensemble, leader, follower, writer, reader, moveReader: moveTo };
}

function loadBalancer(first: Member, hasEventZxids: boolean) {
  const network = defaultTransport();
  const resets: (() => void)[] = [];
  let member = first;
  const transport: Transport = {
    resolve: (host) => Promise.resolve([host]),
    connect: (target, events) => {
      const data = (chunk: Uint8Array): void =>
        events.data(hasEventZxids ? withEventZxids(chunk, member.state.lastZxid) : chunk);
      const stream = network.connect({ ...target, address: member.name }, { ...events, data });
      resets.push(() => {
        stream.destroy();
        events.close(new Error("connection reset"));
      });
      return stream;
    },
  };
  const moveTo = (next: Member): void => {
    member = next;
    for (const reset of resets.splice(0)) reset();
  };
  return { transport, moveTo };
}

const eventXid = -1;

/** Adds a zxid to watch events, as ZooKeeper does from 3.9. Each frame begins with its length, an xid and a zxid. */
function withEventZxids(frames: Uint8Array, zxid: bigint): Uint8Array {
  const bytes = Buffer.from(frames);
  for (let at = 0; at < bytes.length; at += 4 + bytes.readInt32BE(at)) {
    if (bytes.readInt32BE(at + 4) === eventXid) bytes.writeBigInt64BE(zxid, at + 8);
  }
  return bytes;
}
