import type { Acl, Stat } from "@quorate/protocol";
import { defineCallOptions, type OptionNames } from "../arguments/arguments.ts";
import type { CallOptions } from "../async/deadline.ts";

export interface Created {
  /** The path of the new znode, with the sequence number for sequential modes. */
  readonly path: string;
  readonly stat: Stat;
}

export interface Znode {
  readonly data: Uint8Array | null;
  readonly stat: Stat;
}

export interface NodeAcl {
  readonly acl: readonly Acl[];
  readonly stat: Stat;
}

export interface VersionOptions extends CallOptions {
  /** The operation applies only if the znode (for `setAcl`: its ACL) still has this version. Default -1: any. */
  readonly version?: number | undefined;
}

export const versionOptions: OptionNames<VersionOptions> = defineCallOptions({
  version: true,
  signal: true,
  timeoutMs: true,
});

export interface SyncOptions extends CallOptions {
  /**
   * Whether the sync waits its turn among the writes, and so for a quorum: it sends a write that the servers refuse. Later reads in this session then
   * miss no earlier write, and no write that is under way in this session; `sync()` describes the gaps without it. Default false.
   */
  readonly quorum?: boolean | undefined;
}

export const syncOptions: OptionNames<SyncOptions> = defineCallOptions({ quorum: true, signal: true, timeoutMs: true });

export interface DeleteOptions extends VersionOptions {
  /** Deletes the descendants too, deepest first; not atomic. Default false. */
  readonly recursive?: boolean | undefined;
}

export const deleteOptions: OptionNames<DeleteOptions> = defineCallOptions({
  version: true,
  recursive: true,
  signal: true,
  timeoutMs: true,
});

/** The operations that composed operations use. */
export interface BasicOperations {
  children(path: string, callOptions?: CallOptions): Promise<string[]>;
  delete(path: string, options?: VersionOptions): Promise<void>;
  exists(path: string, callOptions?: CallOptions): Promise<Stat | undefined>;
  sync(path: string, options?: SyncOptions): Promise<void>;
}
