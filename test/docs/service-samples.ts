import { createHash } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { type Agent, type IncomingMessage, request } from "node:http";
import { RunningProcess } from "../support/process/running-process.ts";
import { CompiledBlocks } from "./compile.ts";
import { type CodeBlock, codeBlock } from "./documents.ts";
import { expressSample } from "./express-sample.ts";

/** Applies the changes that the section on PM2 describes. */
function underPm2(service: CodeBlock): CodeBlock {
  const listener = codeBlock("docs/operating/frameworks.md#pm2").code;
  const exporter = codeBlock("docs/operating/frameworks.md#pm2 2").code.replace(/^import .*/, "");
  const code = service.code.replace(/^const metrics = .*/m, listener + exporter).replace(/.*"\/metrics".*\n/, "");
  return { ...service, code };
}

const blocks = {
  service: codeBlock("docs/operating/service.md#with-jobs-probes-and-metrics"),
  PM2: underPm2(codeBlock("docs/operating/service.md#with-jobs-probes-and-metrics")),
  NestJS: codeBlock("docs/operating/nestjs.md#nestjs"),
  Fastify: codeBlock("docs/operating/frameworks.md#fastify"),
  Express: expressSample,
};

export type SampleName = keyof typeof blocks;

/** The manual's HTTP services, compiled. Disposing of this object deletes the files. */
export class ServiceSamples implements Disposable {
  readonly #compiled = new CompiledBlocks(Object.values(blocks));
  #started = 0;

  /** Starts a sample with another connect string. `adapt` changes its JavaScript. */
  async start(name: SampleName, servers: string, adapt = (code: string) => code): Promise<RunningProcess> {
    const compiled = this.#compiled.fileOf(blocks[name]);
    const file = compiled.replace(/\.js$/, `-${this.#started++}.js`);
    const code = await readFile(compiled, "utf8");
    await writeFile(file, adapt(code));
    const env = { PORT: "0", QUORATE_CONNECT: servers, CONFIG_SNAPSHOT: this.snapshotOf(servers) };
    return new RunningProcess(process.execPath, [file], { env });
  }

  /** The configuration snapshot that all instances with this connect string share, as they would on one host. */
  snapshotOf(servers: string): string {
    return `${this.#compiled.fileOf(blocks.service)}-${createHash("sha256").update(servers).digest("hex")}.snapshot`;
  }

  [Symbol.dispose](): void {
    this.#compiled[Symbol.dispose]();
  }
}

/** Makes the service's nightly job due every second, and removes its timeout. */
export function withConstantRuns(code: string): string {
  return code.replace('"0 3 * * *"', '"* * * * * *"').replace("runTimeoutMs: 20_000,", "");
}

/** Waits until the sample is listening and registered, and returns its port. */
export async function portOf(sample: RunningProcess): Promise<number> {
  await sample.waitForOutput("serving orders");
  return listeningPortOf(sample);
}

/** Waits until the sample is listening, and returns its port. */
export async function listeningPortOf(sample: RunningProcess): Promise<number> {
  const line = /listening on port (\d+)\n/;
  await sample.waitForOutput(line);
  return Number(line.exec(sample.stdout)?.[1]);
}

/** Requests an order, and resolves at the end of the response. */
export function requestOrder(port: number, agent: Agent, order = 1, method = "POST"): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request({ method, host: "127.0.0.1", port, path: `/orders/${order}`, agent }, (response) => {
      response.resume().on("error", reject);
      response.on("end", () => resolve(response));
    })
      .on("error", reject)
      .end();
  });
}
