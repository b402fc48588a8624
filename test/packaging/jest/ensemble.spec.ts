import { expect, test } from "@jest/globals";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { type EnsembleOptions, ZooKeeperEnsemble } from "@quorate/testing";

const options: EnsembleOptions = JSON.parse(process.env["ENSEMBLE_OPTIONS"] ?? "{}");

test("a lock is acquired on three real servers after one is killed", async () => {
  const ensemble = await ZooKeeperEnsemble.start({ ...options, nodes: 3 });
  try {
    await ensemble.kill(1);
    await ensemble.ready();
    const client = await connect(ensemble.connectString, { sessionTimeoutMs: 30_000, connectTimeoutMs: 60_000 });
    const contenders = await new Mutex(client, "/lock").run(() => client.children("/lock"));
    await client.close();
    expect(contenders).toHaveLength(1);
  } finally {
    await ensemble.close();
  }
});
