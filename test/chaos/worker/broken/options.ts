import type { Implementation } from "../settings.ts";

export interface BrokenOptions {
  readonly implementation: Exclude<Implementation, "quorate">;
  /** The lock's path. */
  readonly path: string;
  readonly id: string;
}
