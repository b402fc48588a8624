import type { TlsOptions } from "node:tls";
import { type RandomSource, systemRandom } from "@quorate/core";
import { checkOptions, defineOptions, type OptionNames } from "@quorate/core/internal";
import { EmbeddedServerError } from "../errors.ts";
import type { ConnectionOptions } from "./connection/connection-host.ts";
import { type EmbeddedKeeperOptions, resolveKeeper } from "./keeper/options.ts";
import { maxSequence } from "./tree/znode.ts";
import { resolveVersion, type ServerVersion } from "./version.ts";

/** The server's certificate and its requirements for client certificates; see `tls.createServer`. */
export type EmbeddedServerTls = Pick<
  TlsOptions,
  "ca" | "cert" | "key" | "passphrase" | "pfx" | "minVersion" | "maxVersion" | "requestCert" | "rejectUnauthorized"
>;

export interface EmbeddedServerOptions {
  /** Whether the server listens on a TCP port. If false, clients connect through `transport`. Default true. */
  readonly listen?: boolean | undefined;
  /** Default 0: any free port. */
  readonly port?: number | undefined;
  /** The address to listen on. Default `"127.0.0.1"`. The server is not meant to be exposed to other machines. */
  readonly host?: string | undefined;
  /** Default plain TCP. */
  readonly tls?: EmbeddedServerTls | undefined;
  /**
   * The ZooKeeper release to emulate, from 3.4 to 3.10, such as `"3.4.13"` or `"3.9.6"`. It determines which requests
   * are supported (an unsupported one closes the connection), and what a session without read permission can observe:
   * from 3.8.4 and 3.9.2 on, `exists` fails with NO_AUTH and the session gets no watch events for the znode. From 3.10
   * on, a container that has had no child is deleted five minutes after its last write. Append backported fixes to the
   * number, as in `"3.8.0+CVE-2024-23944"`, which is Debian 12's server. Default `"3.9.6"`.
   */
  readonly version?: string | undefined;
  /**
   * Whether to emulate ClickHouse Keeper instead of ZooKeeper. Cannot be used with `version`, SASL or `enforceQuota`.
   * Default false.
   *
   * The model is based on Keeper's source. An unsupported request, such as SASL, closes the connection. Events and
   * `exists` need no read permission. `readOnly()` and `restart()` also behave differently.
   *
   * The model omits Keeper's own requests, `/keeper/config`, and the containers and TTL nodes of recent releases. It
   * keeps ZooKeeper's rules for ACL schemes, path validation, the order of children, several watches on one path, and
   * the format of four-letter words. A simulated ensemble also keeps ZooKeeper's replication and elections. When one of
   * its members loses the leader, the writes in flight fail with `OPERATION_TIMEOUT`, although the next leader may
   * commit them.
   */
  readonly keeper?: boolean | EmbeddedKeeperOptions | undefined;
  /** ZooKeeper's `tickTime`, in milliseconds. Sessions expire on tick boundaries. Default 500. */
  readonly tickTimeMs?: number | undefined;
  /** The minimum session timeout, in milliseconds. Default 2 ticks. */
  readonly minSessionTimeoutMs?: number | undefined;
  /**
   * The maximum session timeout, in milliseconds. Default 20 ticks, but at least 40,000, the maximum with ZooKeeper's
   * usual tick.
   */
  readonly maxSessionTimeoutMs?: number | undefined;
  /**
   * How often the server checks for empty containers and expired TTL nodes, in milliseconds. Default 60,000, as in
   * ZooKeeper.
   */
  readonly containerCheckIntervalMs?: number | undefined;
  /** SASL DIGEST-MD5 passwords by user name. Default: no SASL. */
  readonly saslUsers?: Readonly<Record<string, string>> | undefined;
  /** Whether a session must authenticate with SASL before its first request. Default false. */
  readonly requireSasl?: boolean | undefined;
  /** The hash algorithm for digest ACLs, as in `zookeeper.DigestAuthenticationProvider.digestAlg`. Default `"SHA1"`. */
  readonly digestAlgorithm?: string | undefined;
  /**
   * The superuser's `super:digest`, as in `zookeeper.DigestAuthenticationProvider.superDigest`. Default: no superuser.
   */
  readonly superDigest?: string | undefined;
  /** The handshake timeout, in milliseconds. Default 10,000. */
  readonly handshakeTimeoutMs?: number | undefined;
  /**
   * The maximum request size in bytes (`jute.maxbuffer`). A larger request closes the connection. Default 1,048,575.
   */
  readonly maxRequestBytes?: number | undefined;
  /**
   * Whether hard quotas in `/zookeeper/quota` reject writes, as with `zookeeper.enforceQuota`. Requires version 3.7 or
   * later. Default false.
   *
   * Each operation of a multi is checked against the usage before the multi. To set a quota, create the two znodes that
   * ZooKeeper's `setquota` command would create. The example allows `/jobs` and one znode below it.
   *
   * @example
   * ```ts
   * const limits = "count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=2";
   * await client.create("/jobs");
   * await client.create("/zookeeper/quota/jobs/zookeeper_limits", limits, { parents: true });
   * await client.create("/zookeeper/quota/jobs/zookeeper_stats", "count=0,bytes=0");
   * ```
   */
  readonly enforceQuota?: boolean | undefined;
  /** A client with more unread bytes than this loses its connection at the next watch event. Default 8 MiB. */
  readonly maxQueuedBytes?: number | undefined;
  /** Source of passwords and nonces. Default: the system's. */
  readonly random?: RandomSource | undefined;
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
  keeper: true,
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

/** @throws InvalidArgumentError for an unknown option; EmbeddedServerError for one that is out of range */
export function resolveServerOptions(options: EmbeddedServerOptions): ResolvedServerOptions {
  checkOptions(options, serverOptions, { op: "EmbeddedServer.start" });
  const tickTimeMs = positive("tickTimeMs", options.tickTimeMs ?? 500);
  const minSessionTimeoutMs = positive("minSessionTimeoutMs", options.minSessionTimeoutMs ?? 2 * tickTimeMs);
  const maxSessionTimeoutMs = positive(
    "maxSessionTimeoutMs",
    options.maxSessionTimeoutMs ?? Math.max(usualMaxSessionTimeoutMs, 20 * tickTimeMs, minSessionTimeoutMs),
  );
  if (minSessionTimeoutMs > maxSessionTimeoutMs) {
    throw new EmbeddedServerError(
      `option minSessionTimeoutMs must be at most maxSessionTimeoutMs (${maxSessionTimeoutMs}), got ${minSessionTimeoutMs}`,
    );
  }
  const version = versionOf(options);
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

function versionOf(options: EmbeddedServerOptions): ServerVersion {
  const { keeper = false } = options;
  if (keeper === false) return resolveVersion(options.version);
  for (const name of ["version", "saslUsers", "requireSasl", "enforceQuota"] as const) {
    if (options[name]) throw new EmbeddedServerError(`option "keeper" cannot be used with "${name}"`);
  }
  return resolveKeeper(keeper === true ? {} : keeper);
}

/** @throws EmbeddedServerError unless `next` is a valid sequence number */
export function checkSequenceCounter(next: number): void {
  if (Number.isInteger(next) && next >= 0 && next <= maxSequence) return;
  throw new EmbeddedServerError(`the sequence counter must be an integer from 0 to ${maxSequence}, got ${next}`);
}

/** Durations and sizes must be positive and fit a signed 32-bit integer. */
function positive(name: string, value: number): number {
  if (Number.isInteger(value) && value > 0 && value < 2 ** 31) return value;
  throw new EmbeddedServerError(`option ${name} must be an integer from 1 to ${2 ** 31 - 1}, got ${String(value)}`);
}
