import type { Client } from "@quorate/core";
import { type SnapshotBinding, SnapshotStore } from "@quorate/core/internal";
import { ConfigSnapshotError } from "../errors.ts";

export type { Snapshot, SnapshotNode } from "@quorate/core/internal";

/** Identifies the configuration that a snapshot belongs to. Other configurations ignore the snapshot. */
export interface Binding extends SnapshotBinding {
  readonly kind: "node" | "tree";
}

/** The snapshot file of one configuration. */
export class SnapshotFile extends SnapshotStore {
  constructor(
    file: string,
    binding: Binding,
    client: Pick<Client, "servers" | "state">,
    failed: (error: ConfigSnapshotError) => void,
  ) {
    super(file, "quorate-config-snapshot/1", binding, client, (message, cause) =>
      failed(new ConfigSnapshotError(message, { file, path: binding.paths[0], cause })),
    );
  }
}
