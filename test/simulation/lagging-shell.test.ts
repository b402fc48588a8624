/** A command in `quorate shell` uses a session that is already open, so its server can lag behind an earlier write. */
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { simulate } from "@quorate/testing/simulation";
import { beforeAll, expect, test } from "vitest";
import { enclosingShell } from "../../packages/quorate/src/cli/enclosing-shell.ts";
import { call } from "../../packages/quorate/test/support/call.ts";
import type { SimulatedWorld } from "../../packages/testing/src/simulation/world.ts";

const path = "/app";

async function store(client: Client, texts: readonly string[]): Promise<void> {
  await using config = await ConfigWatcher.open(client, path, { codec: "text", history: 5, default: "" });
  for (const text of texts) await config.set(text);
}

// Virtual time does not wait for a module to load.
beforeAll(async () => {
  for (const name of ["config", "counter"]) await call([name, "--help"], { connectString: "zk1:2181" });
  await Promise.all([import("@quorate/sync"), import("@quorate/core/recipe"), import("@quorate/inspector/parts")]);
});

test.for([
  {
    line: "config rollback /app 1 --format json",
    before: ["{}"],
    newer: ['{"a":', '{"a":2}'],
    status: 2,
    stored: '{"a":2}',
  },
  { line: "config rollback /app 0", before: [], newer: ['{"a":0}', '{"a":2}'], status: 0, stored: '{"a":0}' },
  { line: "config set /app a=2", before: ["a=0"], newer: ['{"a":1}'], status: 2, stored: '{"a":1}' },
  { line: "counter add /app 1", before: [], newer: ['{"a":10}'], status: 4, stored: '{"a":10}' },
])("$line exits with $status on a server that lags behind $newer", ({ line, before, newer, ...expected }) =>
  simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble();
    await world.run("2s");
    const { leader } = ensemble;
    const follower = ensemble.members.find((member) => member !== leader);
    if (leader === undefined || follower === undefined) throw new Error("the ensemble has no leader");
    const [writer, shell] = [await connect(`${leader.name}:2181`), await connect(`${follower.name}:2181`)];
    await store(writer, before);
    await world.run("1s");

    (world as SimulatedWorld).network.link(leader.host, follower.host).delayMs = 50;
    await store(writer, newer);
    const { status } = await enclosingShell.run({ connected: async () => shell }, () =>
      call(line.split(" "), { connectString: `${follower.name}:2181` }),
    );

    const stored = Buffer.from((await writer.get(path)).data ?? []).toString();
    expect({ status, stored }).toEqual(expected);
  }),
);
