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
  /**
   * Applies the operation only if the znode (for `setAcl`, its ACL) has this version. The default, -1, matches any
   * version. Other negative versions are checked: a znode has them after 2^31 writes.
   */
  readonly version?: number | undefined;
}

export const versionOptions: OptionNames<VersionOptions> = defineCallOptions({
  version: true,
  signal: true,
  timeoutMs: true,
});

export interface SyncOptions extends CallOptions {
  /**
   * Orders the sync among the writes, and so waits for a quorum, by sending a write that the servers reject. Later
   * reads in this session then see every earlier write, including this session's writes in flight. See `sync()` for
   * what a plain sync can miss. Default false.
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

/** The operations that compound operations are built from. */
export interface BasicOperations {
  children(path: string, options?: CallOptions): Promise<string[]>;
  delete(path: string, options?: VersionOptions): Promise<void>;
  exists(path: string, options?: CallOptions): Promise<Stat | undefined>;
  sync(path: string, options?: SyncOptions): Promise<void>;
}
