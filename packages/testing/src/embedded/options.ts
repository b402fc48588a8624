import type { TlsOptions } from "node:tls";
import { type RandomSource, systemRandom } from "@quorate/core";
import { checkOptions, defineOptions, type OptionNames } from "@quorate/core/internal";
import { EmbeddedServerError } from "../errors.ts";
import type { ConnectionOptions } from "./connection/connection-host.ts";
import { maxSequence } from "./tree/znode.ts";
import { resolveVersion, type ServerVersion } from "./version.ts";

/** The server's own certificate, and its demands on those of its clients; see `tls.createServer`. */
export type EmbeddedServerTls = Pick<
  TlsOptions,
  "ca" | "cert" | "key" | "passphrase" | "pfx" | "minVersion" | "maxVersion" | "requestCert" | "rejectUnauthorized"
>;

export interface EmbeddedServerOptions {
  /** Whether the server listens at a port; without one, clients come through `transport`. Default true. */
  readonly listen?: boolean;
  /** Default 0: any free port. */
  readonly port?: number;
  /** Address to listen on. Default `"127.0.0.1"`: this machine only. The server is not made for access from elsewhere. */
  readonly host?: string;
  /** Default plain TCP. */
  readonly tls?: EmbeddedServerTls;
  /**
   * The release of ZooKeeper to behave like, of the lines 3.4 to 3.9: `"3.4.13"`, `"3.9.6"`. It decides which requests the server knows (an
   * unknown one costs the client its connection), and whether a session that may not read a znode learns of it: from 3.8.4 and 3.9.2 on,
   * `exists` answers such a session NO_AUTH and it gets no watch events of the znode. Fixes that a distribution has carried back follow the
   * number, as in `"3.8.0+CVE-2024-23944"`, the server of Debian 12. Default `"3.9.6"`.
   */
  readonly version?: string;
  /** ZooKeeper's time unit, milliseconds; sessions expire at its multiples. Default 500. */
  readonly tickTimeMs?: number;
  /** Shortest session timeout a client gets, milliseconds. Default 2 ticks. */
  readonly minSessionTimeoutMs?: number;
  /** Longest session timeout a client gets, milliseconds. Default 20 ticks, and at least the 40 000 of a ZooKeeper with its usual tick. */
  readonly maxSessionTimeoutMs?: number;
  /** How often the server looks for empty containers and overdue TTL nodes, milliseconds. Default 60 000, ZooKeeper's own. */
  readonly containerCheckIntervalMs?: number;
  /** Passwords of the users of SASL DIGEST-MD5, by name. Default: no SASL. */
  readonly saslUsers?: Readonly<Record<string, string>>;
  /** Whether sessions have to authenticate by SASL before anything else. Default false. */
  readonly requireSasl?: boolean;
  /** The hash of the passwords in ACLs, as in `zookeeper.DigestAuthenticationProvider.digestAlg`. Default `"SHA1"`. */
  readonly digestAlgorithm?: string;
  /** `super:digest` of the user that may do anything, as in `zookeeper.DigestAuthenticationProvider.superDigest`. Default: no such user. */
  readonly superDigest?: string;
  /** How long a connection may take for its handshake, milliseconds. Default 10 000. */
  readonly handshakeTimeoutMs?: number;
  /** Largest request, bytes (`jute.maxbuffer`); a larger one costs the client its connection. Default 1 048 575. */
  readonly maxRequestBytes?: number;
  /** Whether hard quotas in `/zookeeper/quota` reject writes, as with `zookeeper.enforceQuota`. Requires version 3.7 or later. Default false. */
  readonly enforceQuota?: boolean;
  /** A client with more unread bytes than this loses its connection at the next watch event. Default 8 MiB. */
  readonly maxQueuedBytes?: number;
  /** Source of passwords and nonces. Default: the system's. */
  readonly random?: RandomSource;
}

export const serverOptions: OptionNames<EmbeddedServerOptions> = defineOptions({
  listen: true,
  port: true,
  host: true,
  tls: true,
  tickTimeMs: true,
  minSessionTimeoutMs: true,
  maxSessionTimeoutMs: true,
  containerCheckIntervalMs: true,
  saslUsers: true,
  requireSasl: true,
  version: true,
  digestAlgorithm: true,
  superDigest: true,
  handshakeTimeoutMs: true,
  maxRequestBytes: true,
  enforceQuota: true,
  maxQueuedBytes: true,
  random: true,
});

export interface ResolvedServerOptions {
  readonly listen: boolean;
  readonly port: number;
  readonly host: string;
  readonly tls: EmbeddedServerTls | undefined;
  readonly version: ServerVersion;
  readonly tickTimeMs: number;
  readonly containerCheckIntervalMs: number;
  readonly enforceQuota: boolean;
  readonly random: RandomSource;
  readonly connections: ConnectionOptions;
}

const usualMaxSessionTimeoutMs = 40_000;

/** @throws InvalidArgumentError on an option that does not exist, EmbeddedServerError on one that is out of range */
export function resolveServerOptions(options: EmbeddedServerOptions): ResolvedServerOptions {
  checkOptions(options, serverOptions, { op: "EmbeddedServer.start" });
  const tickTimeMs = positive("tickTimeMs", options.tickTimeMs ?? 500);
  const minSessionTimeoutMs = positive("minSessionTimeoutMs", options.minSessionTimeoutMs ?? 2 * tickTimeMs);
  const maxSessionTimeoutMs = positive(
    "maxSessionTimeoutMs",
    options.maxSessionTimeoutMs ?? Math.max(usualMaxSessionTimeoutMs, 20 * tickTimeMs, minSessionTimeoutMs),
  );
  if (minSessionTimeoutMs > maxSessionTimeoutMs) {
    throw new EmbeddedServerError(`minSessionTimeoutMs ${minSessionTimeoutMs} is above maxSessionTimeoutMs`);
  }
  const version = resolveVersion(options.version);
  const { enforceQuota = false } = options;
  if (enforceQuota && !version.rules.hasHardQuotas) {
    throw new EmbeddedServerError(`option enforceQuota requires version 3.7 or later, got ${version.release}`);
  }
  return {
    listen: options.listen ?? true,
    port: options.port ?? 0,
    host: options.host ?? "127.0.0.1",
    tls: options.tls,
    version,
    enforceQuota,
    tickTimeMs,
    containerCheckIntervalMs: positive("containerCheckIntervalMs", options.containerCheckIntervalMs ?? 60_000),
    random: options.random ?? systemRandom,
    connections: {
      minSessionTimeoutMs,
      maxSessionTimeoutMs,
      handshakeTimeoutMs: positive("handshakeTimeoutMs", options.handshakeTimeoutMs ?? 10_000),
      maxRequestBytes: positive("maxRequestBytes", options.maxRequestBytes ?? 0xfffff),
      maxQueuedBytes: positive("maxQueuedBytes", options.maxQueuedBytes ?? 8 * 1024 * 1024),
      digestAlgorithm: options.digestAlgorithm,
      superDigest: options.superDigest,
      saslUsers: options.saslUsers,
      requireSasl: options.requireSasl ?? false,
    },
  };
}

/** @throws EmbeddedServerError unless `next` is a value that a sequence counter can have */
export function checkSequenceCounter(next: number): void {
  if (Number.isInteger(next) && next >= 0 && next <= maxSequence) return;
  throw new EmbeddedServerError(`the sequence counter must be an integer from 0 to ${maxSequence}, got ${next}`);
}

/** Times and sizes are positive and travel as 32 bits. */
function positive(name: string, value: number): number {
  if (Number.isInteger(value) && value > 0 && value < 2 ** 31) return value;
  throw new EmbeddedServerError(`option ${name}: ${String(value)} is not a whole number within 1..2^31-1`);
}
