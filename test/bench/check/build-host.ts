/** Measures the build in the directory given as the first argument. Uses only APIs of the first release. */
import { createRequire } from "node:module";
import { join } from "node:path";
import { argv } from "node:process";
import { pathToFileURL } from "node:url";
import { measure, type Sample } from "../measure.ts";
import { serveCommands } from "../recipes/serve-commands.ts";

const { resolve } = createRequire(join(argv[2] ?? ".", "package.json"));
const load = (name: string): Promise<unknown> => import(pathToFileURL(resolve(name)).href);
const { connect } = (await load("@quorate/core")) as typeof import("@quorate/core");
const { Mutex } = (await load("@quorate/lock")) as typeof import("@quorate/lock");
const { AtomicCounter, Queue } = (await load("@quorate/sync")) as typeof import("@quorate/sync");

type Run = (servers: string, base: string, count: number, inFlight: number) => Promise<Sample>;
type Work = (index: number) => Promise<unknown>;

let connecting: ReturnType<typeof connect> | undefined;

/** @param prepare is called once, and returns the operation to measure */
function scenario(prepare: (client: Awaited<ReturnType<typeof connect>>, base: string) => Work): Run {
  let work: Work | undefined;
  return async (servers, base, count, inFlight) => {
    connecting ??= connect(servers);
    work ??= prepare(await connecting, base);
    return measure(count, inFlight, work);
  };
}

await serveCommands({
  get: scenario((client, base) => () => client.get(base)),
  set: scenario((client, base) => () => client.set(base, "data")),
  lock: scenario((client, base) => {
    const locks = Array.from({ length: 100 }, (_, index) => new Mutex(client, `${base}/lock-${index}`));
    return async (index) => (await locks[index % locks.length]?.acquire())?.release();
  }),
  nest: scenario((client, base) => {
    const mutex = new Mutex(client, `${base}/reentrant`, { reentrant: true });
    return () =>
      mutex.run(async () => {
        for (let call = 0; call < 500; call++) await mutex.run(() => {});
      });
  }),
  count: scenario((client, base) => {
    const counter = new AtomicCounter(client, `${base}/counter`);
    return () => counter.increment();
  }),
  queue: scenario((client, base) => {
    const queue = new Queue<number>(client, `${base}/queue`);
    return async () => {
      await queue.put(1);
      await (await queue.take()).ack();
    };
  }),
});
