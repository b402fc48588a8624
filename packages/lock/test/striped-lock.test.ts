import { zookeeperTest } from "@quorate/testing/vitest";
import { expect, onTestFinished } from "vitest";
import { StripedLock } from "../src/index.ts";

const test = zookeeperTest({ listen: false });

test("StripedLock emits one deprecation warning and still excludes other clients", async ({ zookeeper }) => {
  const warnings: unknown[] = [];
  const onWarning = (warning: Error & { readonly code?: string }): unknown => warnings.push(warning.code);
  process.on("warning", onWarning);
  onTestFinished(() => void process.off("warning", onWarning));
  await using client = await zookeeper.connect();
  await using other = await zookeeper.connect();
  // oxlint-disable-next-line typescript/no-deprecated -- it is still supported
  const [mine, theirs] = [client, other].map((each) => new StripedLock(each, "/users", { stripes: 8 }));
  const lease = await mine?.acquire("ann");
  expect(await theirs?.tryAcquire("ann")).toBeUndefined();
  await lease?.release();
  await (await theirs?.tryAcquire("ann"))?.release();
  const hanging = theirs?.run("ann", () => new Promise(() => {}), { runTimeoutMs: 1 });
  await expect(hanging).rejects.toMatchObject({ code: "TIMEOUT", op: "run" });
  expect(warnings).toEqual(["QUORATE_STRIPED_LOCK"]);
});
