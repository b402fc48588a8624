import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { ConfigTree, ConfigWatcher, type SpringCloudSettings } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { createInspector } from "@quorate/inspector";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, inject, test } from "vitest";
import type { Change } from "../../packages/inspector/src/view.ts";
import { called } from "../command/support/quorate.ts";
import { Seeded } from "../faults/support/seeded.ts";
import { eventually } from "../support/eventually.ts";
import { ownPath } from "../support/servers/own-path.ts";
import type { Actor, Actors } from "./support/actors.ts";
import { startJavaPeer } from "./support/java.ts";
import { missing } from "./support/peers.ts";
import { randomSpringTree, type Znodes } from "./support/spring-trees.ts";

const inFile = "--spring.config.name=importing";
const inArgument = "--spring.config.import=zookeeper:";
/** A log level can outlive its application in the JVM, so each test sets a different one. */
const logLevel = "application/logging/level/com.acme";
const feature = "orders/shop/features/beta";

/** The manual's table of modes. `noProfiles` is the value of `profiles` if no profile is active. */
const modes = [
  { how: "an import in a properties file", word: inFile, mode: "import", noProfiles: [] },
  { how: "an import in an argument", word: inArgument, mode: "bootstrap", noProfiles: ["default"] },
  { how: "the legacy bootstrap", word: "--spring.cloud.bootstrap.enabled=true", mode: "bootstrap", noProfiles: [] },
] as const;

let peer: Actors;
let spring: Actor;
let client: Client;
let connectString: string;

/** Starts or restarts the application "orders", and returns its contexts. Later ones override earlier ones. */
async function start(...words: readonly string[]): Promise<string[]> {
  return ((await spring.call("app.start", ...words)) as string[]).toReversed();
}

function option(name: string, value: string): string {
  return `--spring.cloud.zookeeper.config.${name}=${value}`;
}

/** Replaces everything below /config. */
async function store(znodes: Znodes): Promise<void> {
  if (await client.exists("/config")) await client.delete("/config", { recursive: true });
  await Promise.all(
    Object.entries(znodes).map(([key, data]) => client.create(`/config/${key}`, data, { parents: true })),
  );
}

async function read(
  settings: SpringCloudSettings,
  root = "/config",
): Promise<{ paths: readonly string[]; app: unknown }> {
  // The default marks `hosts` as an array, as its type does in Java.
  const options = { springCloud: { name: "orders", ...settings }, default: { app: { hosts: [] } } };
  await using tree = await ConfigTree.open(client, root, options);
  return { paths: tree.paths, app: tree.value["app"] };
}

/** Runs a command that must succeed, and returns its stderr. */
async function quorate(...args: readonly string[]): Promise<string> {
  const result = await called(args, { connect: connectString });
  expect(result).toMatchObject({ status: 0 });
  return result.stderr;
}

function configSet(key: string, text: string, ...flags: readonly string[]): Promise<string> {
  return quorate("config", "set", `/config/${key}`, text, "--format", "text", ...flags);
}

/** Runs the command that a warning recommends. */
async function repair(warning: string): Promise<void> {
  expect(warning).toContain("quorate delete");
  await quorate(...(/quorate (delete \S+ --recursive)/.exec(warning)?.[1] ?? "").split(" "));
}

/** Sends the request of the inspector's editor with its defaults. */
async function editInInspector(key: string, text: string): Promise<void> {
  await using inspector = await createInspector(client, { allowChanges: true });
  await using server = createServer(inspector.handle).listen(0, "127.0.0.1");
  await once(server, "listening");
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const change: Change = { do: "edit-config", path: `/config/${key}`, version: 0, text, protectSpring: true };
  const headers = { origin, "content-type": "application/json", connection: "close" };
  const response = await fetch(`${origin}/change`, { method: "POST", headers, body: JSON.stringify(change) });
  expect({ ok: response.ok, body: await response.text() }).toMatchObject({ ok: true });
}

async function waitForWaiter(mutex: Mutex): Promise<void> {
  await eventually(async () => (await mutex.queue()).length === 1);
}

describe.skipIf(missing("Spring Cloud Zookeeper") !== undefined)("Spring", () => {
  beforeAll(async () => {
    peer = await startJavaPeer("spring-config", [
      "-Xmx256m",
      // Spring must not look up the machine's own name in DNS.
      "-Djdk.net.hosts.file=/etc/hosts",
      "-Dspring.cloud.inetutils.ignored-interfaces=.*",
      "-Dspring.application.name=orders",
      "-Dspring.cloud.zookeeper.block-until-connected-wait=60",
      "-Dspring.cloud.zookeeper.config.watcher.enabled=false",
    ]);
  });
  afterAll(() => peer?.[Symbol.asyncDispose]());

  beforeEach(async () => {
    // Spring does not sync before it reads, so all clients use the same member.
    const [member = ""] = inject("zookeeper").connectString.split(",");
    await using outside = await connect(member);
    connectString = `${member}${await ownPath(outside)}`;
    client = await connect(connectString);
    spring = await peer.actor(connectString, connectString);
  });
  afterEach(async () => {
    await client.close();
    await spring[Symbol.asyncDispose]();
  });

  describe.each(modes)("with $how", ({ word, mode, noProfiles }) => {
    test.each([{ profiles: [] }, { profiles: ["prod", "eu"] }])(
      `ConfigTree in mode "${mode}" reads random trees as Spring does with the profiles $profiles`,
      async ({ profiles }) => {
        const settings = { mode, profiles: profiles.length === 0 ? noProfiles : profiles };
        const paths = await start(word, `--spring.profiles.active=${profiles.join(",")}`);
        expect((await read(settings)).paths).toEqual(paths);
        const contexts = new Set([...paths.map((path) => path.slice("/config/".length)), "billing", "orders,default"]);
        for (let seed = 1; seed <= 5; seed++) {
          const znodes = randomSpringTree(new Seeded(seed), [...contexts]);
          await store(znodes);
          await spring.call("app.refresh");
          const bound = (await spring.call("app.settings")) as object;
          expect((await read(settings)).app, `seed ${seed}: ${JSON.stringify(znodes)}`).toEqual({
            hosts: [],
            ...bound,
          });
        }
      },
    );

    test("ConfigTree has Spring's contexts for another root, name, default context and separator", async () => {
      const names = { name: "orders/2.0", defaultContext: "discovery,mysql", profileSeparator: "::" };
      const options = Object.entries({ ...names, root: "team/settings" }).map(([name, value]) => option(name, value));
      const paths = await start(word, "--spring.profiles.active=prod", ...options);
      expect((await read({ mode, profiles: ["prod"], ...names }, "/team/settings")).paths).toEqual(paths);
    });
  });

  test.each([
    ["import", "a YAML file", ["--spring.config.name=importing-yaml"]],
    ["bootstrap", "SPRING_CONFIG_IMPORT", ["SPRING_CONFIG_IMPORT=zookeeper:"]],
    ["bootstrap", "a system property", ["-Dspring.config.import=zookeeper:"]],
    ["bootstrap", "a profile's file", ["--spring.config.name=profiled"]],
    ["bootstrap", "both a file and an argument", [inFile, inArgument]],
  ] as const)('ConfigTree in mode "%s" has the contexts of an import in %s', async (mode, _, words) => {
    const paths = await start(...words, "--spring.profiles.active=prod");
    expect((await read({ mode, profiles: ["prod"] })).paths).toEqual(paths);
  });

  test("ConfigTree has the overriding value in both spellings of a key, as Spring does", async () => {
    await store({ "application/app.maxSize": "1", "orders/app.max-size": "2" });
    await start(inFile);
    expect(await spring.call("app.settings")).toEqual({ maxSize: "2" });
    expect((await read({ mode: "import" })).app).toMatchObject({ maxSize: "2", "max-size": "2" });
  });

  test("a running application applies the changes of set, create and config set", async () => {
    await store({ [feature]: "false", [logLevel]: "INFO" });
    await start(inFile, option("watcher.enabled", "true"));
    await quorate("set", `/config/${feature}`, "true");
    await quorate("create", "/config/orders/shop/features/gifts", "true");
    await eventually(async () => expect(await spring.call("app.features")).toEqual({ beta: true, gifts: true }));
    await configSet(logLevel, "ERROR");
    await eventually(async () => expect(await spring.call("app.logLevel", "com.acme")).toBe("ERROR"));
  });

  test.each([
    ["config set", "DEBUG", configSet],
    ["the inspector", "TRACE", editInInspector],
  ])("an application starts after %s has changed a log level to %s", async (_, level, edit) => {
    await store({ [logLevel]: "INFO" });
    await edit(logLevel, level);
    await start(inFile);
    expect(await spring.call("app.logLevel", "com.acme")).toBe(level);
  });

  test.each([
    ["config set", configSet],
    ["the inspector", editInInspector],
  ])("an application starts after %s has changed a map of booleans", async (_, edit) => {
    await store({ [feature]: "false" });
    await edit(feature, "true");
    await start(inFile);
    expect(await spring.call("app.features")).toEqual({ beta: true });
  });

  test("the repair that config set --keep prints for a log level lets an application start again", async () => {
    await store({ [logLevel]: "INFO" });
    const warning = await configSet(logLevel, "WARN", "--keep", "20");
    await expect(start(inFile)).rejects.toThrow("Failed to bind properties under 'logging.level");
    await repair(warning);
    await start(inFile);
    expect(await spring.call("app.logLevel", "com.acme")).toBe("WARN");
  });

  test("the repair that config set --keep prints for a map of booleans lets an application start again", async () => {
    await store({ [feature]: "false" });
    const warning = await configSet(feature, "true", "--keep", "20");
    await expect(start(inFile)).rejects.toThrow("Could not bind properties to 'Shop.Properties'");
    await repair(warning);
    await start(inFile);
    expect(await spring.call("app.features")).toEqual({ beta: true });
  });

  test("a history adds entries to a map of strings until the map's .history is deleted", async () => {
    const labels = async (): Promise<unknown[]> => {
      await spring.call("app.refresh");
      return Object.values(((await spring.call("app.settings")) as { labels: object }).labels);
    };
    await store({ "orders/app/labels/team": "red" });
    await start(inFile);
    const warning = await configSet("orders/app/labels/team", "blue", "--keep", "20");
    expect(await labels()).toContainEqual(expect.stringContaining("red"));
    await repair(warning);
    expect(new Set(await labels())).toEqual(new Set(["", "blue"]));
    await quorate("delete", "/config/orders/app/labels/.history", "--recursive");
    expect(await labels()).toEqual(["blue"]);
  });

  test("an application starts with histories directly below a context and at another path", async () => {
    await store({ "orders/logging.level.com.acme": "INFO", [feature]: "false" });
    await configSet("orders/logging.level.com.acme", "OFF");
    expect(await client.exists("/config/orders/.history")).toBeDefined();
    const history = { keep: 5, path: "/histories/beta" };
    await using watcher = await ConfigWatcher.open(client, `/config/${feature}`, { codec: "text", history });
    await watcher.set("true");
    await start(inFile);
    expect(await spring.call("app.logLevel", "com.acme")).toBe("OFF");
    expect(await spring.call("app.features")).toEqual({ beta: true });
  });

  test("Mutex and ZookeeperLockRegistry exclude each other, and hand the lock over in both directions", async () => {
    const mutex = new Mutex(client, "/SpringIntegration-LockRegistry/stock");
    const lease = await mutex.acquire();
    expect(await spring.call("tryLock", "stock")).toBe(false);
    await Promise.all([spring.call("lock", "stock"), waitForWaiter(mutex).then(() => lease.release())]);
    expect(await mutex.tryAcquire()).toBeUndefined();
    await Promise.all([mutex.run(() => {}), waitForWaiter(mutex).then(() => spring.call("unlock", "stock"))]);
  });

  describe.each([
    ["LeaderInitiator", "reports", "/spring-integration/leader/reports"],
    ["LeaderSelector", "/reports", "/reports"],
  ])("%s", (recipe, argument, path) => {
    test(`${recipe} and a Mutex on its path take turns`, async () => {
      const mutex = new Mutex(client, path);
      await mutex.run(async () => {
        await spring.call(`start${recipe}`, argument);
        await waitForWaiter(mutex);
        expect(await spring.call("leads")).toBe(false);
      });
      await eventually(() => spring.call("leads"));
      expect(await mutex.tryAcquire()).toBeUndefined();
      await Promise.all([mutex.run(() => {}), waitForWaiter(mutex).then(() => spring.call("leave"))]);
    });

    const lead = async (): Promise<void> => {
      await spring.call(`start${recipe}`, argument);
      await eventually(() => spring.call("leads"));
    };

    test(`a LeaderLatch waits while ${recipe} leads`, async () => {
      await lead();
      const latch = new LeaderLatch(client, path);
      const leading = latch.run(() => "led");
      await eventually(async () => expect(await client.children(path)).toHaveLength(2));
      await client.sync(path, { quorum: true });
      expect(latch.isLeader).toBe(false);
      await spring.call("leave");
      expect(await leading).toBe("led");
    });

    test(`${recipe} also leads if a LeaderLatch has joined first`, async () => {
      const latch = new LeaderLatch(client, path);
      const leaders = await latch.run(async () => {
        await lead();
        return [await spring.call("leads"), latch.isLeader];
      });
      expect(leaders).toEqual([true, true]);
    });
  });
});
