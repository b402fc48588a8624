import { EmbeddedServer } from "@quorate/testing";
import type { TestProject } from "vitest/node";

/** Vitest's global setup: an embedded server in place of the ensemble that the integration tests share. */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  // Despite its type, this is undefined in a project that sets no environment.
  const env: Partial<NodeJS.ProcessEnv> | undefined = project.config.env;
  const version = env?.["EMBEDDED_VERSION"];
  // Converted data is the harder case: the server has /zookeeper/config, like ZooKeeper 3.5 and later.
  const keeper = env?.["EMBEDDED_KEEPER"] !== undefined && { keeper: { converted: true } };
  const server = await EmbeddedServer.start({ ...keeper, ...(version !== undefined && { version }) });
  const { connectString } = server;
  project.provide("zookeeper", { connectString, members: [connectString, connectString, connectString] });
  return () => server.close();
}
