import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { parse, stringify } from "yaml";
import { findCompose } from "../../scripts/environment/packages.mjs";
import { eventually } from "../support/eventually.ts";
import { provider } from "../support/servers/ensembles.ts";

const command = provider === "docker" ? await findCompose() : undefined;

/**
 * Adapts the example for testing. Building the service image needs a registry, so the services run this machine's
 * Node.js and this repository inside the ZooKeeper image. No port is published, because it could be in use.
 */
async function composeFile(): Promise<string> {
  const example = parse(await readFile("examples/compose/compose.yaml", "utf8"), { merge: true });
  // docker-compose v1 does not support a top-level name, so the test passes -p instead.
  delete example.name;
  for (const service of [example.services.greetings, example.services.frontend]) {
    delete service.build;
    service.image = example.services.zk1.image;
    service.entrypoint = [];
    // biome-ignore lint/style/useNamingConvention: The environment's name.
    service.environment = { ...service.environment, PATH: "/node" };
    service.working_dir = "/repository/examples/http-services";
    service.volumes = [`${process.execPath}:/node/node:ro`, `${resolve(".")}:/repository:ro`];
    service.volumes.push(...["/usr", "/lib", "/lib64"].map((libraries) => `${libraries}:${libraries}:ro`));
  }
  delete example.services.frontend.ports;
  return stringify(example);
}

const boundMs = 240_000;

test.skipIf(command === undefined)(
  "the compose file starts a three-member ensemble and services that discover each other",
  { timeout: boundMs },
  async () => {
    const directory = await mkdtemp(join(tmpdir(), "quorate-compose-"));
    const project = `quorate-compose-${process.pid}`;
    const file = join(directory, "compose.yaml");
    await writeFile(file, await composeFile());
    const [executable, ...subcommand] = command ?? expect.fail("Docker Compose is missing");
    const args = [...subcommand, "-p", project, "--project-directory", resolve("examples/compose"), "-f", file];
    const compose = async (...more: string[]): Promise<string> =>
      (await promisify(execFile)(executable, [...args, ...more])).stdout;
    try {
      // The compose file starts the services only after the servers are healthy.
      await compose("up", "-d");
      const modes = await Promise.all(
        ["zk1", "zk2", "zk3"].map((name) => compose("exec", "-T", name, "zkServer.sh", "status")),
      );
      expect(modes.map((text) => /Mode: (\w+)/.exec(text)?.[1] ?? "").sort()).toEqual([
        "follower",
        "follower",
        "leader",
      ]);
      expect((await compose("ps")).match(/\(healthy\)/g)).toHaveLength(3);

      /** Returns the status and body of a response, or undefined if the request fails. */
      const hello = async (): Promise<readonly [status: number, text: string] | undefined> => {
        const program = `fetch("http://localhost:8080/hello/Ada").then(async (response) => {
          console.log(JSON.stringify([response.status, await response.text()]));
        }, () => console.log("null"))`;
        return JSON.parse(await compose("exec", "-T", "frontend", "node", "-e", program)) ?? undefined;
      };
      const isServed = async (): Promise<boolean> => (await hello())?.[0] === 200;
      await eventually(isServed);
      expect(JSON.parse((await hello())?.[1] ?? "")).toMatchObject({ text: "Hello Ada" });

      await compose("stop", "greetings");
      expect(await compose("logs", "greetings")).toContain("shutting down");
      await eventually(async () => !(await isServed()));
      await compose("start", "greetings");
      await eventually(isServed);
    } finally {
      await compose("down", "-v");
      await rm(directory, { recursive: true, force: true });
    }
  },
);
