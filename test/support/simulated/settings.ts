import { inject } from "vitest";
import type { EnsembleSettings } from "../../../packages/testing/src/simulation/ensemble/ensemble.ts";

declare module "vitest" {
  interface ProvidedContext {
    /** The release that the simulated servers imitate. Default: the newest. */
    readonly release?: string;
  }
}

const version = inject("release");

/** The same settings as the real test ensembles have. */
export const settings: EnsembleSettings = {
  tickTimeMs: 500,
  maxSessionTimeoutMs: 60_000,
  ...(version !== undefined && { version }),
};
