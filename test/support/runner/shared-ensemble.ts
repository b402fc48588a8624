import type { EnsembleOptions, ZooKeeperEnsemble } from "@quorate/testing";
import type { TestProject } from "vitest/node";
import { faultFree, provider, startEnsemble } from "../servers/ensembles.ts";

/** What `inject("zookeeper")` gives the tests of the integration project. */
export interface SharedEnsemble {
  /** Three voting members. Tests share them, so they must inject no faults, and must use only their own subtrees. */
  readonly connectString: string;
  readonly members: readonly string[];
}

declare module "vitest" {
  interface ProvidedContext {
    readonly zookeeper: SharedEnsemble;
  }
}

interface Running {
  readonly ensemble: Promise<ZooKeeperEnsemble>;
  projects: number;
}

declare global {
  /** Keyed by release. Each project loads this module separately, so they share the ensembles through this global. */
  var runningEnsembles: Map<string | undefined, Running> | undefined;
}

/**
 * Vitest's global setup: starts the ensemble that the tests of all projects for one release share, unless another
 * project has started it.
 */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  // Despite its type, this is undefined in a project that sets no environment.
  const env: Partial<NodeJS.ProcessEnv> | undefined = project.config.env;
  const zookeeperHome = env?.["ZOOKEEPER_HOME"];
  globalThis.runningEnsembles ??= new Map();
  const options: EnsembleOptions = {
    ...faultFree,
    ...(zookeeperHome === undefined ? { provider } : { provider: "process", zookeeperHome }),
    // Tests that saturate the servers need long sessions.
    config: { maxSessionTimeout: 60_000 },
  };
  const running = globalThis.runningEnsembles.get(zookeeperHome) ?? { ensemble: startEnsemble(options), projects: 0 };
  globalThis.runningEnsembles.set(zookeeperHome, running);
  running.projects++;
  const ensemble = await running.ensemble;
  // These tests inject no faults, so the proxies would only cost CPU time.
  const connectString = await ensemble.directConnectString();
  project.provide("zookeeper", { connectString, members: connectString.split(",") });
  return async () => {
    if (--running.projects > 0) return;
    globalThis.runningEnsembles?.delete(zookeeperHome);
    await ensemble.close();
  };
}
