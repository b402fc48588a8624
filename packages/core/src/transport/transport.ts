import type { RenewableTlsOptions, TlsOptions } from "../driver/tls-options.ts";

/** Provides byte streams to servers. The default transport is TCP and TLS; another one can run a whole session in memory, or over a tunnel. */
export interface Transport {
  /** Whether the servers live in real time, as every peer of a socket does. Clients then ignore fake timers. Default false. */
  readonly isRealTime?: boolean | undefined;
  /** Every address of a server's host, looked up anew at each call. An IP address gives itself. */
  resolve(host: string): Promise<readonly string[]>;
  /**
   * Checks TLS options without connecting.
   *
   * @throws on options that can never work, such as a broken certificate
   */
  checkTls?(options: TlsOptions): void;
  /**
   * Starts to connect and returns at once; `events` report the rest, never before `connect` has returned.
   *
   * @throws on options that can never work
   */
  connect(target: StreamTarget, events: StreamEvents): ByteStream;
}

export interface StreamTarget {
  /** The host of the connect string. Certificates are verified against it. */
  readonly host: string;
  /** The address to connect to, one of the host's. */
  readonly address: string;
  readonly port: number;
  /** Undefined for plain TCP. */
  readonly tls: RenewableTlsOptions | undefined;
}

export interface StreamEvents {
  /** The stream is connected and, with TLS, verified: it takes bytes now. */
  open(): void;
  /** The bytes are valid during the call only. */
  data(chunk: Uint8Array): void;
  /** The stream has ended, or never opened. Called at most once, and not after `destroy`. No event follows. */
  close(cause: Error): void;
}

export interface ByteStream {
  /** Bytes handed to `write` that the operating system has not taken yet. */
  readonly queuedBytes: number;
  /** The IP address of this end, once open; undefined if there is none, as in memory. */
  readonly localAddress?: string | undefined;
  /** Do not change the bytes afterwards. */
  write(bytes: Uint8Array): void;
  /** Ends the stream at once and drops queued bytes. Idempotent; no event follows. */
  destroy(): void;
}
