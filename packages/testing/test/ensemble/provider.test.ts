import { afterEach, expect, test, vi } from "vitest";
import { ZooKeeperEnsemble } from "../../src/ensemble/ensemble.ts";

afterEach(() => {
  vi.unstubAllEnvs();
});

test.each([
  ["JAVA_HOME", "/nonexistent"],
  ["ZOOKEEPER_HOME", "/nonexistent"],
])("start() says what to install if %s points to a missing directory", async (variable, value) => {
  vi.stubEnv(variable, value);
  const starting = ZooKeeperEnsemble.start({ provider: "process" });
  await expect(starting).rejects.toMatchObject({ code: "ENSEMBLE" });
  await expect(starting).rejects.toThrow(/apt-get install default-jre-headless libzookeeper-java/);
});

test("start() rejects a zookeeperHome without ZooKeeper's jars, and names it", async () => {
  const starting = ZooKeeperEnsemble.start({ zookeeperHome: "/nonexistent" });
  await expect(starting).rejects.toMatchObject({ code: "ENSEMBLE" });
  await expect(starting).rejects.toThrow("/nonexistent");
});
