import { EnsembleError } from "../errors.ts";
import type { Backend } from "./backend.ts";
import { tryDockerPackage } from "./docker/load-testcontainers.ts";
import type { EnsemblePlan, EnsembleProvider } from "./options.ts";
import { findJavaRuntime, javaRuntime, processAdvice } from "./process/java-runtime.ts";

/** The provider that runs the members. */
export interface ChosenProvider {
  readonly provider: EnsembleProvider;
  /** Why the provider is not Docker, although the user has set up containers. */
  readonly insteadOfDocker?: string;
}

const dockerAdvice = "start Docker (`docker info` must answer; on Debian or Ubuntu: apt-get install docker.io)";

/** Starts the members with the requested provider. @throws EnsembleError that says what to install if it is not available */
export async function startBackend(plan: EnsemblePlan): Promise<Backend> {
  const { provider, insteadOfDocker } = await chooseProvider(plan);
  if (insteadOfDocker !== undefined) process.emitWarning(insteadOfDocker, { code: "QUORATE_PROVIDER" });
  if (provider === "docker") {
    const { startDockerBackend } = await import("./docker/backend.ts");
    return startDockerBackend(plan);
  }
  const runtime = await javaRuntime(plan.zookeeperHome);
  const { startProcessBackend } = await import("./process/backend.ts");
  return startProcessBackend(plan, runtime);
}

/**
 * Chooses the requested provider, ready to run members. `"auto"` prefers Docker, and takes processes if Docker does not answer or cannot get
 * the image.
 *
 * @throws EnsembleError that says what to install if none is available
 */
export async function chooseProvider({
  provider: asked,
  image,
  zookeeperHome,
}: Pick<EnsemblePlan, "provider" | "image" | "zookeeperHome">): Promise<ChosenProvider> {
  if (asked === "process") {
    await javaRuntime(zookeeperHome);
    return { provider: asked };
  }
  const lack = await lackOfDocker(image);
  if (lack === undefined) return { provider: "docker" };
  const { cause, advice, isSurprising, error } = lack;
  if (asked === "docker") throw new EnsembleError(`${cause}: ${advice}`, { cause: error });
  if ((await findJavaRuntime()) === undefined) {
    const local = `no Java with ZooKeeper's jars: ${processAdvice}`;
    throw new EnsembleError(`neither Docker nor a local ZooKeeper can serve: ${cause}: ${advice}; or ${local}`);
  }
  return { provider: "process", ...(isSurprising && { insteadOfDocker: `${cause}: Java processes serve instead` }) };
}

/** The reason why containers are not available, and the way to change that. */
interface Lack {
  readonly cause: string;
  readonly advice: string;
  /** Whether the user has set up containers, so that a fallback deserves a warning. */
  readonly isSurprising: boolean;
  readonly error?: unknown;
}

async function lackOfDocker(image: string): Promise<Lack | undefined> {
  // Testcontainers takes longer to load than the embedded server takes to start and serve, so only users of Docker wait for it.
  const docker = await tryDockerPackage(() => import("./docker/backend.ts"));
  if ("problem" in docker) return { ...docker.problem, isSurprising: docker.problem.isInstalled };
  if (!(await docker.module.dockerAnswers())) return { cause: "no Docker", advice: dockerAdvice, isSurprising: false };
  const { whyNoImage } = await import("./docker/image.ts");
  const reason = await whyNoImage(image);
  if (reason === undefined) return undefined;
  const advice = `try \`docker pull ${image}\`, or name another image by ZK_IMAGE`;
  return { cause: `Docker has no image ${image} and cannot get it (${reason})`, advice, isSurprising: true };
}
