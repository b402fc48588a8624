/**
 * A worker process of the demo. It uses all the demo's recipes concurrently, and exits on SIGTERM or when its parent
 * does.
 */

import { ConfigWatcher } from "@quorate/config";
import { type Client, connect, LeaseLostError } from "@quorate/core";
import { pause } from "@quorate/core/internal";
import { LeaderLatch } from "@quorate/leader";
import { Group } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { connectOptionsOf } from "../../cli/connection.ts";
import {
  type DemoSettings,
  firstSettings,
  paths,
  serviceName,
  settingsCodec,
  type WorkerEvent,
  type WorkerSetup,
} from "./events.ts";

const holdMs = 500;

const shutdown = new AbortController();

function report(event: WorkerEvent): void {
  if (process.connected) process.send?.(event);
}

async function contendForLock(client: Client, root: string): Promise<void> {
  const mutex = new Mutex(client, paths.lock(root));
  while (!shutdown.signal.aborted) {
    report({ type: "waiting" });
    try {
      await mutex.run(
        async ({ fencingToken, signal }) => {
          report({ type: "holding", token: fencingToken.toString() });
          await pause(holdMs, signal, shutdown.signal);
        },
        { signal: shutdown.signal },
      );
    } catch (error) {
      if (!(error instanceof LeaseLostError)) throw error;
    }
    report({ type: "released" });
  }
}

async function standForElection(client: Client, { name, root }: WorkerSetup): Promise<void> {
  const latch = new LeaderLatch(client, paths.election(root), { id: name });
  for await (const term of latch.terms({ signal: shutdown.signal })) {
    report({ type: "leading", token: term.fencingToken.toString() });
    await term.ended;
    report({ type: "following" });
  }
}

async function watchSettings(config: ConfigWatcher<DemoSettings>): Promise<void> {
  for await (const { value, version } of config.watch({ signal: shutdown.signal })) {
    report({ type: "configured", greeting: value.greeting, version });
  }
}

async function runWorker(setup: WorkerSetup): Promise<void> {
  const { name, root, port } = setup;
  await using client = await connect(setup.servers, { ...(await connectOptionsOf(setup.options)), logger: false });
  await using _member = await new Group(client, paths.group(root)).join(name);
  const registry = new ServiceRegistry(client, { basePath: paths.services(root) });
  await using _registration = await registry.register({ name: serviceName, id: name, address: "127.0.0.1", port });
  await using config = await ConfigWatcher.open(client, paths.settings(root), {
    codec: settingsCodec,
    default: firstSettings,
  });
  report({ type: "ready" });
  const all = [contendForLock(client, root), standForElection(client, setup), watchSettings(config)];
  const results = await Promise.allSettled(all);
  const failure = results.find((result) => result.status === "rejected");
  if (failure !== undefined && !shutdown.signal.aborted) throw failure.reason;
}

const end = (): void => shutdown.abort();
process.on("disconnect", end);
process.on("SIGTERM", end);
// The terminal also sends Ctrl-C to this process, but the parent coordinates the shutdown.
process.on("SIGINT", () => {});
process.once("message", (setup: WorkerSetup) => {
  runWorker(setup)
    .catch((error: unknown) => {
      report({ type: "failed", message: error instanceof Error ? error.message : String(error) });
      process.exitCode = 1;
    })
    .finally(() => {
      if (process.connected) process.disconnect();
    });
});
