import { type EnsembleOptions, ZooKeeperEnsemble } from "@quorate/testing";
import { beforeAll, test } from "vitest";

const options = JSON.parse(process.env["ENSEMBLE"] ?? "") as EnsembleOptions;
const hangsIn = process.env["HANGS_IN"];
const hang = (): Promise<never> => new Promise(() => {});

beforeAll(async () => {
  const ensemble = await ZooKeeperEnsemble.start(options);
  // The watchdog must know the member's latest process, and kill it although it is frozen.
  await ensemble.kill(1);
  await ensemble.start(1);
  await ensemble.pause(1);
  console.log("the ensemble has started");
}, 0);

if (hangsIn === "hook") beforeAll(hang, 1);

test("hangs", hang, hangsIn === "test" ? 1 : 0);
