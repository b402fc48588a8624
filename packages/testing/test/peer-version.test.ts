import { readFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { withDockerPackage } from "../src/ensemble/docker/load-testcontainers.ts";
import { zookeeperTest } from "../src/vitest.ts";

const installed = vi.hoisted(() => {
  // The setup files have already loaded the package without the mock.
  vi.resetModules();
  return new Map<string, string>();
});

vi.mock("node:module", async (original) => ({
  ...(await original<object>()),
  createRequire: () => (id: string) => {
    if (!installed.has(id)) throw new Error(`Cannot find module '${id}'`);
    return { version: installed.get(id) };
  },
}));

const load = (): Promise<string> => Promise.resolve("loaded");

test("the optional peers accept any version, so that they never prevent an install", () => {
  const manifest: unknown = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"));
  expect(manifest).toHaveProperty("peerDependencies", { testcontainers: "*", vitest: "*" });
});

test.for(["9.12.0", "11.14.0"])("withDockerPackage() rejects testcontainers %s", async (version) => {
  installed.set("testcontainers/package.json", version);
  await expect(withDockerPackage(load)).rejects.toMatchObject({
    code: "ENSEMBLE",
    message: expect.stringContaining(`testcontainers must be version 12.0.1 or later, got ${version}: npm install`),
  });
});

test.for(["12.0.1", "12.10.0", "13.0.0"])("withDockerPackage() accepts testcontainers %s", async (version) => {
  installed.set("testcontainers/package.json", version);
  expect(await withDockerPackage(load)).toBe("loaded");
});

test("withDockerPackage() loads testcontainers if its manifest is missing, as in a bundle", async () => {
  installed.clear();
  expect(await withDockerPackage(load)).toBe("loaded");
});

test("zookeeperTest() throws if vitest is too old for file-scoped fixtures", () => {
  installed.set("vitest/package.json", "3.1.4");
  expect(() => zookeeperTest()).toThrow("vitest must be version 3.2.0 or later, got 3.1.4");
  installed.set("vitest/package.json", "3.2.0");
  expect(() => zookeeperTest()).not.toThrow();
});
