import { copyFileSync, existsSync, mkdirSync } from "node:fs";
import { mkdtemp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { runIn } from "../consumer.ts";

export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
}

/** The files that a release needs, as git pathspecs. Sources would only slow down copying, packing and installing. */
const paths = [
  "*package.json",
  "package-lock.json",
  ".npmrc",
  ".changeset/config.json",
  ".github/workflows",
  "CHANGELOG.md",
  "LICENSE",
  "scripts",
  ":(glob)packages/*/*",
  ":(glob)packages/*/bin/*",
  "packages/otel/src/version.ts",
];

/**
 * An unbuilt copy of this repository that the release scripts may change. It uses the repository's installed packages,
 * and its `npm run build` copies the bundles that the global setup has built.
 */
export class Checkout implements AsyncDisposable {
  readonly directory: string;
  readonly #environment: NodeJS.ProcessEnv;

  private constructor(directory: string, environment: NodeJS.ProcessEnv) {
    this.directory = directory;
    this.#environment = environment;
  }

  /** The copy has no pending changesets, and is not in prerelease mode. */
  static async create(environment: NodeJS.ProcessEnv): Promise<Checkout> {
    const directory = await mkdtemp(join(tmpdir(), "quorate-checkout-"));
    const listing = await runIn(".", {}, "git", "ls-files", "-z", "-co", "--exclude-standard", "--", ...paths);
    for (const file of listing.split("\0").filter((name) => existsSync(name))) {
      mkdirSync(join(directory, dirname(file)), { recursive: true });
      copyFileSync(file, join(directory, file));
      const modules = join(dirname(file), "node_modules");
      if (basename(file) === "package.json" && existsSync(modules)) {
        await symlink(resolve(modules), join(directory, modules));
      }
    }
    await runIn(directory, {}, "git", "init", "--quiet");
    const build = `(cd '${process.cwd()}' && tar --exclude=dist/types -cf - packages/*/dist) | tar -xf -`;
    const checkout = new Checkout(directory, environment);
    await checkout.edit("package.json", (text) => text.replace(/(?<="build": )".*"/, () => JSON.stringify(build)));
    return checkout;
  }

  run(command: string, ...args: readonly string[]): Promise<string> {
    return runIn(this.directory, this.#environment, command, ...args);
  }

  read(file: string): Promise<string> {
    return readFile(join(this.directory, file), "utf8");
  }

  async edit(file: string, change: (text: string) => string): Promise<void> {
    await writeFile(join(this.directory, file), change(await this.read(file)));
  }

  async manifests(): Promise<Manifest[]> {
    const names = await readdir(join(this.directory, "packages"));
    return Promise.all(names.map(async (name) => JSON.parse(await this.read(`packages/${name}/package.json`))));
  }

  /** The last step of the first publish. */
  markPublished(): Promise<void> {
    return this.edit("CHANGELOG.md", (text) => text.replace(" (unreleased)", ""));
  }

  async addChangeset(name: string, type: "patch" | "minor" | "major", summary: string): Promise<void> {
    const file = join(this.directory, ".changeset", `${summary.toLowerCase().replace(/\W+/g, "-")}.md`);
    await writeFile(file, `---\n"${name}": ${type}\n---\n\n${summary}\n`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.directory, { recursive: true, force: true });
  }
}

const { version } = JSON.parse(await readFile("packages/core/package.json", "utf8")) as Manifest;

/** The version of this repository's packages. */
export const currentVersion: string = version;
