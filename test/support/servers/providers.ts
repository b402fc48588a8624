import type { EnsembleProvider } from "@quorate/testing";
import { findJavaRuntime } from "../../../packages/testing/src/ensemble/process/java-runtime.ts";
import { provider as chosen } from "./ensembles.ts";

/** The configured provider, which must work, plus local processes if Java and ZooKeeper are installed. */
export async function providersHere(): Promise<readonly EnsembleProvider[]> {
  const hasJava = (await findJavaRuntime()) !== undefined;
  const isHere = { docker: chosen !== "process", process: chosen === "process" || hasJava };
  return (["docker", "process"] as const).filter((provider) => isHere[provider]);
}
