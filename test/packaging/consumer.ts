import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { ProvidedContext } from "vitest";
import { refusingPort } from "../support/network/refusing-port.ts";
import { toolOptions } from "../support/process/tool-options.ts";

const run = promisify(execFile);

/** Makes npm use its cache instead of the registry where possible. */
const ofNpm: NodeJS.ProcessEnv = {
  npm_config_prefer_offline: "true",
  npm_config_audit: "false",
  npm_config_fund: "false",
};

/** Resolves with the command's stdout. Rejects with its whole output if the exit status is not 0. */
export async function runIn(
  cwd: string,
  environment: NodeJS.ProcessEnv,
  command: string,
  ...args: readonly string[]
): Promise<string> {
  const env = { ...process.env, ...ofNpm, ...environment, NODE_OPTIONS: toolOptions };
  try {
    return (await run(command, args, { cwd, env, maxBuffer: 64 * 1024 * 1024 })).stdout;
  } catch (error) {
    const { stdout = "", stderr = "" } = error as { stdout?: string; stderr?: string };
    throw new Error(`${command} ${args.join(" ")}\n${stdout}${stderr}`, { cause: error });
  }
}

/** A user's project, in a temporary directory from which this repository's node_modules cannot be resolved. */
export class Consumer implements AsyncDisposable {
  readonly directory: string;

  private constructor(directory: string) {
    this.directory = directory;
  }

  /** @param dependencies by name, as in package.json */
  static install(dependencies: Readonly<Record<string, string>>, environment?: NodeJS.ProcessEnv): Promise<Consumer> {
    return Consumer.unpack([], dependencies, environment);
  }

  /**
   * As `install`, for a test whose subject is not the installation. `tar` unpacks the tarballs, for which npm needs
   * seconds. npm then installs their dependencies, and checks their peers and engines.
   *
   * @param tarballs only libraries: npm would fetch the command from the registry, because its link is missing
   */
  static async unpack(
    tarballs: ProvidedContext["tarballs"],
    others: Readonly<Record<string, string>>,
    environment: NodeJS.ProcessEnv = {},
    type: "module" | "commonjs" = "module",
  ): Promise<Consumer> {
    const consumer = new Consumer(await mkdtemp(join(tmpdir(), "quorate-consumer-")));
    const dependencies = { ...others };
    for (const { name, file } of tarballs) {
      const folder = join(consumer.directory, "node_modules", name);
      await mkdir(folder, { recursive: true });
      await run("tar", ["-xzf", file, "-C", folder, "--strip-components=1"]);
      dependencies[name] = "*";
    }
    await consumer.write("package.json", JSON.stringify({ private: true, type, dependencies }));
    // npm must not replace an unpacked package with one from a registry.
    await using noRegistry = await refusingPort();
    const options = tarballs.length > 0 ? [`--@quorate:registry=http://${noRegistry.connectString}`] : [];
    await consumer.runWith({ npm_config_engine_strict: "true", ...environment }, "npm", "install", ...options);
    return consumer;
  }

  async write(file: string, text: string): Promise<void> {
    await mkdir(join(this.directory, file, ".."), { recursive: true });
    await writeFile(join(this.directory, file), text);
  }

  /** As `runIn`, in the project's directory. */
  async run(command: string, ...args: readonly string[]): Promise<string> {
    return this.runWith({}, command, ...args);
  }

  async runWith(environment: NodeJS.ProcessEnv, command: string, ...args: readonly string[]): Promise<string> {
    return runIn(this.directory, environment, command, ...args);
  }

  /** The installed packages according to the lockfile, and their total size. */
  async installed(): Promise<{ readonly names: readonly string[]; readonly megabytes: number }> {
    const lock = JSON.parse(await readFile(join(this.directory, "package-lock.json"), "utf8")) as {
      packages: Record<string, unknown>;
    };
    const paths = Object.keys(lock.packages).filter((path) => path.startsWith("node_modules/"));
    let bytes = 0;
    for (const path of paths) {
      for (const entry of await readdir(join(this.directory, path), { recursive: true, withFileTypes: true })) {
        if (entry.isFile()) bytes += (await readFile(join(entry.parentPath, entry.name))).byteLength;
      }
    }
    return { names: paths.map((path) => path.slice("node_modules/".length)).sort(), megabytes: bytes / 1e6 };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.directory, { recursive: true, force: true });
  }
}
