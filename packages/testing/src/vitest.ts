// biome-ignore syntax/correctness/noTypeOnlyImportAttributes: the declarations are CommonJS, and vitest is an ES module
import type { TestAPI } from "vitest" with { "resolution-mode": "import" };
import { test as vitestTest } from "vitest";
import { TestZooKeeper, type TestZooKeeperOptions } from "./embedded/harness/test-zookeeper.ts";
import { EmbeddedServerError } from "./errors.ts";
import { findVersionProblem } from "./peer-version.ts";

/** The fixtures of tests made with `zookeeperTest`. */
export interface ZooKeeperFixtures {
  /** ZooKeeper for the tests of this file. */
  zookeeper: TestZooKeeper;
  /** Fails each test that leaves sessions, watches or ephemeral znodes behind, whether or not it uses `zookeeper`. */
  zookeeperLeaks: void;
}

/**
 * vitest's `test` with a ZooKeeper fixture per test file: a dedicated server or, with `shared`, a chroot on a shared
 * one.
 *
 * A test that leaks a session, a watch or an ephemeral znode fails with LeakError. Those that existed before the test,
 * such as a client opened in `beforeAll`, do not count. A test also fails if it arms a fault that never triggers, or if
 * an assertion fails in a callback on a client of `zookeeper.connect()`. Does not work with `test.concurrent`.
 *
 * @example
 * ```ts
 * import { zookeeperTest } from "@quorate/testing/vitest";
 *
 * const test = zookeeperTest();
 * test("creates", async ({ zookeeper }) => {
 *   await using client = await zookeeper.connect();
 *   await client.create("/a");
 * });
 * ```
 * @param options the options, or a function that is called once per file, for example to use vitest's `inject`
 * @throws EmbeddedServerError if vitest is older than 3.2
 *
 * @remarks
 * If a recipe that `beforeAll` started sets a watch only after a test has begun, the check reports that watch. Wait at
 * the end of `beforeAll` until the watch is set.
 *
 * In vitest, the check runs after the test's `afterEach()`, `aroundEach()` and `onTestFinished()` hooks, so those
 * hooks can close clients. If you replace the fixture `zookeeper` with one that closes after each test, the built-in
 * check finds nothing. In that case, use your own check.
 */
export function zookeeperTest(
  options: TestZooKeeperOptions | (() => TestZooKeeperOptions) = {},
): TestAPI<ZooKeeperFixtures> {
  // Older versions ignore `scope`, and would start a server for each test.
  const problem = findVersionProblem("vitest", "3.2.0");
  if (problem !== undefined) throw new EmbeddedServerError(problem);
  return vitestTest.extend<ZooKeeperFixtures>({
    zookeeper: [
      // oxlint-disable-next-line no-empty-pattern -- vitest reads the fixtures that are needed off the pattern
      async ({}, use) => {
        const zookeeper = await TestZooKeeper.open(typeof options === "function" ? options() : options);
        try {
          await use(zookeeper);
        } finally {
          await zookeeper.close();
        }
      },
      { scope: "file" },
    ],
    zookeeperLeaks: [
      async ({ zookeeper, onTestFinished }, use) => {
        const check = await zookeeper.checkLeaks();
        // onTestFinished() hooks run after this fixture's teardown, but before it if aroundEach() is in use.
        let pending = 2;
        const verifyIfLast = () => (--pending === 0 ? check.verify() : undefined);
        // The hooks run in reverse order, so this is the last one. 0: no timeout.
        onTestFinished(verifyIfLast, 0);
        await use();
        await verifyIfLast();
      },
      { auto: true },
    ],
  });
}

/** {@link zookeeperTest} with a dedicated server per file and the default options. */
export const test: TestAPI<ZooKeeperFixtures> = zookeeperTest();
