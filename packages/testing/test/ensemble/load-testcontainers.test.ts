import { expect, test } from "vitest";
import { withDockerPackage } from "../../src/ensemble/docker/load-testcontainers.ts";

test.for([
  ["ERR_MODULE_NOT_FOUND", "Cannot find package 'testcontainers' imported from docker-backend.js"],
  ["MODULE_NOT_FOUND", "Cannot find module 'testcontainers' from 'docker-backend.cjs'"],
])("withDockerPackage() reports that testcontainers is not installed after %s", async ([code, message]) => {
  const cause = Object.assign(new Error(message), { code });
  await expect(withDockerPackage(() => Promise.reject(cause))).rejects.toMatchObject({
    code: "ENSEMBLE",
    message: expect.stringContaining("testcontainers is not installed: npm install testcontainers"),
  });
});

test("withDockerPackage() names the version for Node.js 20 when testcontainers throws while it loads", async () => {
  const cause = new TypeError("Cannot read properties of undefined (reading 'bind')");
  await expect(withDockerPackage(() => Promise.reject(cause))).rejects.toMatchObject({
    code: "ENSEMBLE",
    message: expect.stringMatching(/testcontainers failed to load on Node\.js \d+.*testcontainers@12\.0\.1/),
    cause,
  });
});
