import type { Codec } from "@quorate/config";
import type { ConnectionOptions } from "../../cli/connection.ts";

/** The first message to a worker process. */
export interface WorkerSetup {
  readonly name: string;
  readonly servers: string;
  /** The flags, because the options of `connect()` for TLS and Kerberos have functions, which cannot be sent. */
  readonly options: ConnectionOptions;
  /** The root of all znodes of the demo. */
  readonly root: string;
  readonly port: number;
}

/** Messages from a worker process. Tokens are decimal strings, because they have 64 bits. */
export type WorkerEvent =
  | { readonly type: "ready" }
  | { readonly type: "waiting" }
  | { readonly type: "holding"; readonly token: string }
  | { readonly type: "released" }
  | { readonly type: "leading"; readonly token: string }
  | { readonly type: "following" }
  | { readonly type: "configured"; readonly greeting: string; readonly version: number }
  | { readonly type: "failed"; readonly message: string };

/** The configuration of the demo. */
export interface DemoSettings {
  readonly greeting: string;
}

export const firstSettings: DemoSettings = { greeting: "hello" };

/** Only the demo writes this configuration, so the codec accepts any JSON. A real application would use a schema. */
export const settingsCodec: Codec<DemoSettings> = {
  decode: (data) => JSON.parse(Buffer.from(data).toString("utf8")) as DemoSettings,
  encode: (settings) => JSON.stringify(settings),
};

export const paths = {
  lock: (root: string): string => `${root}/lock`,
  election: (root: string): string => `${root}/election`,
  group: (root: string): string => `${root}/group`,
  services: (root: string): string => `${root}/services`,
  settings: (root: string): string => `${root}/settings`,
} as const;

export const serviceName = "greeter";
