import { type EnsembleOptions, type EnsembleProvider, ZooKeeperEnsemble } from "@quorate/testing";
import { findJavaRuntime } from "../../../packages/testing/src/ensemble/process/java-runtime.ts";

/**
 * The provider of shared ensembles: Docker, unless QUORATE_ENSEMBLE is set. The tests must not silently fall back to
 * another provider.
 */
export const provider: EnsembleProvider | "auto" = providerFrom(process.env["QUORATE_ENSEMBLE"]);

/** An ensemble in containers needs almost twice the CPU time of one that runs as processes. */
const quickest =
  process.env["QUORATE_ENSEMBLE"] === undefined && (await findJavaRuntime()) !== undefined ? "process" : provider;

/**
 * Options for an ensemble whose members are never stopped or partitioned. With the default limit, a follower that a
 * busy machine starves for 2.5 s leaves the quorum, and the sessions that are pinned to it can expire.
 */
export const faultFree = { syncLimit: 60 } as const satisfies EnsembleOptions;

/**
 * Starts an ensemble for one test or file, labelled so that `scripts/test-environment.mjs down` finds what a killed run
 * leaves behind. The caller closes it.
 */
export function startEnsemble(options: EnsembleOptions = {}): Promise<ZooKeeperEnsemble> {
  const labels = { "org.quorate.run": process.env["QUORATE_TEST_RUN"] ?? "none" };
  return ZooKeeperEnsemble.start({ provider: quickest, labels, ...options });
}

function providerFrom(value: string | undefined): EnsembleProvider | "auto" {
  if (value === undefined || value === "") return "docker";
  if (value === "docker" || value === "process" || value === "auto") return value;
  throw new Error(`QUORATE_ENSEMBLE must be docker, process or auto, got ${value}`);
}
