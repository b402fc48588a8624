import { setTimeout as sleep } from "node:timers/promises";
import { type Client, connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";

/** Each test has its own server, and a client that observes it. */
export let server: EmbeddedServer;
export let observer: Client;

beforeEach(async () => {
  server = await EmbeddedServer.start();
  observer = await connect(server.connectString);
});

afterEach(async () => {
  try {
    await observer.close();
    expect(server.leaks()).toEqual({ sessions: [], watches: [], ephemerals: [] });
  } finally {
    await server.close();
  }
});

/** Polls until the assertions pass. */
export async function eventually(assertions: () => unknown): Promise<void> {
  for (const deadline = performance.now() + 45_000; ; await sleep(10)) {
    try {
      await assertions();
      return;
    } catch (error) {
      if (performance.now() > deadline) throw error;
    }
  }
}

/** Returns the ephemeral znodes under a path, read directly from the server's state. */
export function contenders(path: string) {
  return server.leaks().ephemerals.filter((node) => node.path.startsWith(`${path}/`));
}
