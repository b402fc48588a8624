import type { SecureContextOptions } from "node:tls";

/**
 * TLS options. Certificates and keys are as for `tls.createSecureContext()`. The server's certificate is verified by
 * default.
 */
export interface TlsOptions
  extends Pick<
    SecureContextOptions,
    "ca" | "cert" | "key" | "passphrase" | "pfx" | "ciphers" | "minVersion" | "maxVersion"
  > {
  /** The name to verify the certificate against, if it is not the host of the connect string. */
  readonly servername?: string;
  /** `false` disables verification, which lets anyone on the network impersonate the server. Default true. */
  readonly rejectUnauthorized?: boolean;
}

/** The TLS options for one connection. */
export interface CurrentTls {
  readonly options: TlsOptions;
  /** The error of the latest reload, if it failed. `options` are then the last valid ones. */
  readonly refused?: Error | undefined;
}

/** The initial options. If the application rotates them, the transport calls `current` for each connection. */
export interface RenewableTlsOptions extends TlsOptions {
  readonly current?: (() => CurrentTls) | undefined;
}
