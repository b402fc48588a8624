import type { CachedNode } from "@quorate/core";
import type { ServiceInstance } from "../entry/service-instance.ts";
import type { OpenOptions } from "./catch-up.ts";
import type { SharedSource } from "./shared-caches.ts";

/** How ZooKeeper stores one service. Everything else in discovery is independent of it. */
export interface Layout<Payload> {
  readonly name: string;
  /** The znode that errors and logs name. A snapshot file is valid only for this path. */
  readonly path: string;
  /** Loads one node for each instance. Use a `DerivedCache` if an instance depends on several znodes. */
  open(options: OpenOptions): Promise<SharedSource>;
  /**
   * Returns undefined if the node belongs to another service. Must depend only on the node, which may come from a
   * snapshot file.
   *
   * @throws InvalidEntryError
   */
  decode(node: CachedNode): ServiceInstance<Payload> | undefined;
  /** Whether an instance may return under another path, so that only its id identifies it. Default false. */
  readonly isKeyedById?: boolean;
  /** Whether the name of a znode may contain a password, so that logs must omit it. Default false. */
  readonly hasSecretNames?: boolean;
}
