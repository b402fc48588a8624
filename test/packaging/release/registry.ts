import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";
import { folderOf } from "../../runtimes/support/runtimes.ts";
import { RunningProcess } from "../../support/process/running-process.ts";
import { runIn } from "../consumer.ts";

const verdaccio = "verdaccio@6.10.4";

/** Without `uplinks`, Verdaccio contacts no other registry. It hashes the password for each request, so the hash is a cheap one. */
const serverProgram = `
const server = await require("verdaccio").runServer({
  self_path: __filename,
  storage: __dirname + "/storage",
  auth: { htpasswd: { file: __dirname + "/htpasswd", algorithm: "sha1" } },
  packages: { "**": { access: "$all", publish: "$authenticated" } },
  web: { enable: false },
  log: { type: "stdout", level: "error" },
});
server.listen(0, "127.0.0.1", () => console.log("http://127.0.0.1:" + server.address().port + "/"));
`;

export interface Packument {
  readonly "dist-tags": Readonly<Record<string, string>>;
  readonly versions: Readonly<Record<string, { readonly dist: { readonly tarball: string } }>>;
  readonly time: Readonly<Record<string, string>>;
}

/** An npm registry on loopback, which starts empty. */
export class Registry implements AsyncDisposable {
  readonly url: string;
  /** For `runIn`: npm knows this registry only, and none of the machine's configuration, credentials, proxies or CI identity. */
  readonly environment: NodeJS.ProcessEnv;
  readonly #token: string;
  readonly #server: RunningProcess;
  readonly #directory: string;

  private constructor(url: string, token: string, server: RunningProcess, directory: string) {
    this.url = url;
    this.#token = token;
    this.#server = server;
    this.#directory = directory;
    this.environment = {
      ...Object.fromEntries(Object.keys(process.env).map((name) => [name, undefined])),
      PATH: process.env["PATH"],
      HOME: directory,
      npm_config_userconfig: join(directory, "user.npmrc"),
      npm_config_globalconfig: join(directory, "global.npmrc"),
      npm_config_registry: url,
      npm_config_prefer_offline: "false",
      npm_config_update_notifier: "false",
    };
  }

  static async start(): Promise<Registry> {
    const directory = await mkdtemp(join(tmpdir(), "quorate-registry-"));
    let server: RunningProcess | undefined;
    try {
      await writeFile(join(directory, "package.json"), "{}");
      await runIn(directory, {}, "npm", "install", "--ignore-scripts", "--no-engine-strict", verdaccio);
      await writeFile(join(directory, "server.cjs"), `(async () => {${serverProgram}})();`);
      // Verdaccio needs a newer Node.js than Quorate does.
      server = new RunningProcess(join(folderOf("node-24"), "bin/node"), ["server.cjs"], { cwd: directory });
      const address = /http:\/\/127\.0\.0\.1:\d+\//;
      await server.waitForOutput(address);
      const [url] = address.exec(server.stdout) as RegExpExecArray;
      const user = { name: "maintainer", password: "for-this-test" };
      const { token } = (await put(`${url}-/user/org.couchdb.user:${user.name}`, user)) as { token: string };
      await writeFile(
        join(directory, "user.npmrc"),
        `registry=${url}\n${url.slice("http:".length)}:_authToken=${token}\n`,
      );
      return new Registry(url, token, server, directory);
    } catch (error) {
      await server?.[Symbol.asyncDispose]();
      await rm(directory, { recursive: true, force: true });
      throw error;
    }
  }

  /** Stores an installed third-party package. It bypasses `npm publish`, which would obey the package's own `publishConfig`. */
  async add(directory: string): Promise<void> {
    const manifest = JSON.parse(await readFile(join(directory, "package.json"), "utf8"));
    const { name, version } = manifest as { name: string; version: string };
    const args = ["-czf", "-", "-C", dirname(directory), basename(directory)];
    const { stdout: tarball } = await promisify(execFile)("tar", args, { encoding: "buffer", maxBuffer: 2 ** 26 });
    const file = `${basename(name)}-${version}.tgz`;
    const dist = { tarball: `${this.url}${name}/-/${file}`, shasum: createHash("sha1").update(tarball).digest("hex") };
    const document = {
      name,
      "dist-tags": { latest: version },
      versions: { [version]: { ...manifest, dist } },
      _attachments: { [file]: { data: tarball.toString("base64"), length: tarball.length } },
    };
    await put(this.url + encodeURIComponent(name), document, { authorization: `Bearer ${this.#token}` });
  }

  /** Resolves with undefined if the registry does not have the package. */
  async packument(name: string): Promise<Packument | undefined> {
    const response = await fetch(this.url + encodeURIComponent(name));
    const body = await response.json();
    if (response.status === 404) return undefined;
    if (!response.ok) throw new Error(`GET ${name} failed with status ${response.status}`);
    return body as Packument;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server[Symbol.asyncDispose]();
    await rm(this.#directory, { recursive: true, force: true });
  }
}

async function put(url: string, body: object, headers: Record<string, string> = {}): Promise<unknown> {
  const response = await fetch(url, {
    method: "PUT",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify(body),
  });
  if (!response.ok) throw new Error(`PUT ${url} failed with status ${response.status}: ${await response.text()}`);
  return response.json();
}
