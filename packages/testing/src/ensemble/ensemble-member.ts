import { connect } from "node:net";
import { realTimers } from "@quorate/core/internal";
import { EnsembleError } from "../errors.ts";
import type { FaultProxy } from "../proxy/fault-proxy.ts";
import type { ProxyTarget } from "../proxy/proxied-connection.ts";
import type { MemberRole } from "./options.ts";

/** One server of an ensemble, as tests see it. */
export interface EnsembleMember {
  /** N of `server.N`. */
  readonly id: number;
  /** The configured role; `status()` reports the present mode. */
  readonly role: MemberRole;
  /** Stands in front of the member's client port and injects faults. Its address stays the same over restarts. */
  readonly proxy: FaultProxy;
  /** `host:port` of `proxy`. */
  readonly connectString: string;
  /** Stands in front of the TLS port; undefined without `tls`. */
  readonly secureProxy: FaultProxy | undefined;
  /** `host:port` of `secureProxy`. */
  readonly secureConnectString: string | undefined;
}

/**
 * The mode, as `zkServer.sh status` would report it. `unreachable`: the member does not answer, or answers that it is not serving. `stopped`:
 * by `stop()` or `kill()`.
 */
export type MemberMode = ServerMode | "unreachable" | "stopped";

export interface MemberStatus {
  readonly id: number;
  readonly mode: MemberMode;
  /** The last transaction that the member has processed; its upper 32 bits are the epoch of the leader. Undefined while the member does not serve. */
  readonly zxid: bigint | undefined;
}

/** A server's mode, as ZooKeeper's `srvr` word reports it; `read-only`: cut off from the quorum and serving reads only. */
export type ServerMode = "leader" | "follower" | "observer" | "standalone" | "read-only";

/** The whole answer to one of ZooKeeper's four-letter words. @throws EnsembleError when none came within `timeoutMs` */
export function fourLetterWord(target: ProxyTarget, word: string, timeoutMs: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(target);
    let answer = "";
    const finish = (error: EnsembleError | undefined): void => {
      realTimers.clearTimeout(timer);
      socket.destroy();
      if (error === undefined) resolve(answer);
      else reject(error);
    };
    const timer = realTimers.setTimeout(
      () => finish(new EnsembleError(`no answer to ${word} within ${timeoutMs} ms`)),
      timeoutMs,
    );
    socket.setEncoding("utf8");
    socket.on("connect", () => socket.write(word));
    socket.on("data", (chunk) => {
      answer += chunk;
    });
    socket.on("error", (cause) => finish(new EnsembleError(`${word}: ${cause.message}`, { cause })));
    socket.on("close", () => finish(answer === "" ? new EnsembleError(`no answer to ${word}`) : undefined));
  });
}

const modes: readonly ServerMode[] = ["leader", "follower", "observer", "standalone", "read-only"];

/** Reads the answer to `srvr`; undefined for a server that does not serve. */
export function parseSrvr(answer: string): { readonly mode: ServerMode; readonly zxid: bigint } | undefined {
  const mode = modes.find((known) => known === /^Mode: (.+)$/m.exec(answer)?.[1]);
  const zxid = /^Zxid: (0x[0-9a-f]+)$/m.exec(answer)?.[1];
  return mode === undefined || zxid === undefined ? undefined : { mode, zxid: BigInt(zxid) };
}
