import type { RandomSource } from "@quorate/core";
import type { Authority } from "../authority.ts";
import type { Conditions, Failures } from "../faults.ts";
import type { ServerState } from "../server-state.ts";
import type { ExpiryQueue } from "../sessions/expiry-queue.ts";
import type { Session } from "../sessions/session-tracker.ts";
import type { ConnectionTraffic, DropReason, Traffic } from "./statistics.ts";

export interface ConnectionOptions {
  readonly minSessionTimeoutMs: number;
  readonly maxSessionTimeoutMs: number;
  readonly handshakeTimeoutMs: number;
  readonly maxRequestBytes: number;
  readonly maxQueuedBytes: number;
  readonly digestAlgorithm: string | undefined;
  readonly superDigest: string | undefined;
  readonly saslUsers: Readonly<Record<string, string>> | undefined;
  readonly requireSasl: boolean;
}

/** The parts of a server that its connections share. */
export interface ConnectionHost {
  readonly state: ServerState;
  readonly authority: Authority;
  readonly options: ConnectionOptions;
  readonly conditions: Conditions;
  readonly failures: Failures;
  readonly random: RandomSource;
  readonly traffic: Traffic;
  /** Connections that must not take too long: for their handshake, or for the last answers before the server hangs up. */
  readonly silent: ExpiryQueue<ServedClient>;
  /** Runs something after the code that runs now. */
  readonly soon: (run: () => void) => void;
  /** The answer to a four-letter word; undefined for any other text. */
  fourLetterWord(word: string): string | undefined;
  /** A connection no longer serves a client. Each connection reports this once. */
  left(reason: DropReason): void;
  /** The connection's stream is closed too. */
  gone(connection: ServedClient): void;
}

/** A client's connection, as the server sees it. */
export interface ServedClient {
  /** `address:port` */
  readonly remote: string;
  /** Undefined before the handshake. */
  readonly session: Session | undefined;
  readonly traffic: ConnectionTraffic;
  drop(reason: DropReason): void;
  /** Reads nothing more. */
  freeze(): void;
  /** Reads and writes again. */
  thaw(): void;
}
