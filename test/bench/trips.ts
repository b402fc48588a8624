/**
 * Lists the source files that one call executes after warm-up: the code that a reader has to follow.
 *
 *     npx tsx --conditions=@quorate/source test/bench/trips.ts
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { Session } from "node:inspector/promises";
import { relative } from "node:path";
import { fileURLToPath } from "node:url";
import { ConfigWatcher } from "@quorate/config";
import { connect, type Lease } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";

/** Runs the server and the writer in a separate process, so that their code is not counted. */
async function serve(): Promise<never> {
  const server = await EmbeddedServer.start({ port: 0 });
  const writer = await connect(server.connectString);
  process.on("message", (text: string) => void writer.set("/config", text));
  process.send?.(server.connectString);
  return new Promise(() => {});
}
if (process.argv[2] === "serve") await serve();

const root = fileURLToPath(new URL("../..", import.meta.url));
const inspector = new Session();
inspector.connect();
await inspector.post("Profiler.enable");

/** @returns source files of the libraries in which a function ran */
async function filesOf(call: () => Promise<unknown>): Promise<readonly string[]> {
  await inspector.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
  await inspector.post("Profiler.takePreciseCoverage");
  await call();
  const { result } = await inspector.post("Profiler.takePreciseCoverage");
  await inspector.post("Profiler.stopPreciseCoverage");
  return result
    .filter(({ url }) => url.startsWith("file:") && /\/packages\/(?!testing|quorate)[a-z]+\/src\//.test(url))
    .filter(({ functions }) => functions.some(({ functionName, ranges }) => functionName !== "" || ranges.length > 0))
    .map(({ url }) => relative(root, fileURLToPath(url)))
    .sort();
}

const server = fork(fileURLToPath(import.meta.url), ["serve"]);
const [connectString] = (await once(server, "message")) as [string];
await using client = await connect(connectString);
await client.create("/a", "0");
await client.create("/config", "0");
const mutex = new Mutex(client, "/lock");
await using config = await ConfigWatcher.open(client, "/config", { codec: "json" });
const versions = config.watch()[Symbol.asyncIterator]();
await versions.next();

let count = 0;
let lease: Lease | undefined;
const trips = {
  "client.set()": async () => client.set("/a", String(++count)),
  "Mutex.acquire()": async () => void (lease = await mutex.acquire()),
  "event to configuration": async () => {
    server.send(String(++count));
    await versions.next();
  },
};
for (const [name, trip] of Object.entries(trips)) {
  let files: readonly string[] = [];
  for (let round = 0; round < 4; round++) {
    files = await filesOf(trip);
    await lease?.release();
    lease = undefined;
  }
  console.log(`\n${name}: ${files.length} files\n  ${files.join("\n  ")}`);
}
server.kill();
