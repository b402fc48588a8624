import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { refusingPort } from "../support/network/refusing-port.ts";
import { Consumer, runIn } from "./consumer.ts";
import { Checkout, currentVersion, type Manifest } from "./release/checkout.ts";
import { type Packument, Registry } from "./release/registry.ts";
import type { Tarball } from "./tarballs.ts";

let registry: Registry;
let checkout: Checkout;
let manifests: readonly Manifest[];

beforeAll(async () => {
  registry = await Registry.start();
  checkout = await Checkout.create(registry.environment);
  manifests = await checkout.manifests();

  const thirdParty = manifests
    .flatMap(({ dependencies = {} }) => Object.entries(dependencies))
    .filter(([name]) => !name.startsWith("@quorate/"));
  await using source = await Consumer.install(Object.fromEntries(thirdParty));
  for (const name of (await source.installed()).names) await registry.add(join(source.directory, "node_modules", name));
});

afterAll(async () => {
  await checkout?.[Symbol.asyncDispose]();
  await registry?.[Symbol.asyncDispose]();
});

const publish = (...flags: readonly string[]): Promise<string> =>
  checkout.run("node", "scripts/publish.mjs", "--registry", registry.url, ...flags);

const packuments = (): Promise<(Packument | undefined)[]> =>
  Promise.all(manifests.map(({ name }) => registry.packument(name)));

/** Installs packages by name into an empty project. */
async function install(...specs: readonly string[]): Promise<Consumer> {
  const consumer = await Consumer.install({}, registry.environment);
  try {
    await consumer.runWith(registry.environment, "npm", "install", "--registry", registry.url, ...specs);
    return consumer;
  } catch (error) {
    await consumer[Symbol.asyncDispose]();
    throw error;
  }
}

async function expectLockToWork(consumer: Consumer): Promise<void> {
  await consumer.write(
    "main.js",
    `import { connect } from "@quorate/core";
     import { Mutex } from "@quorate/lock";
     const client = await connect(process.argv[2]);
     await new Mutex(client, "/locks/release").run((lease) => lease.transaction().create("/fenced", "written").commit());
     await client.close();`,
  );
  await using server = await EmbeddedServer.start();
  await consumer.run(process.execPath, "main.js", server.connectString);
  expect(JSON.stringify(server.snapshot())).toContain("fenced");
  expect(server.leaks()).toMatchObject({ sessions: [], ephemerals: [] });
}

describe("before the first publish", () => {
  test("the workflow's command fails with the manual steps, and publishes nothing", async () => {
    expect(await checkout.read(".github/workflows/release.yml")).toContain("node scripts/publish.mjs --trusted\n");
    await expect(publish("--trusted")).rejects.toThrow("trusted publishing cannot create @quorate/lock");
    expect((await packuments()).filter(Boolean)).toEqual([]);
  });

  test("publish fails before it builds if the registry is unreachable", async () => {
    await using port = await refusingPort();
    const args = ["scripts/publish.mjs", `--registry=http://${port.connectString}`];
    const environment = { ...registry.environment, npm_config_fetch_retries: "0" };
    await expect(runIn(checkout.directory, environment, "node", ...args)).rejects.toThrow(
      /npm view failed.*ECONNREFUSED/,
    );
  });

  test("publish rejects an empty --registry", async () => {
    await expect(checkout.run("node", "scripts/publish.mjs", "--registry=")).rejects.toThrow(
      '--registry must be an http or https URL, got ""',
    );
  });
});

describe("after the first publish", () => {
  beforeAll(async () => {
    expect(await checkout.read("scripts/release/README.md")).toContain("node scripts/publish.mjs\n");
    // As after an interrupted run, the registry has one of the packages.
    const protocol = inject("tarballs").find(({ name }) => name === "@quorate/protocol") as Tarball;
    await checkout.run("npm", "publish", protocol.file, "--tag=latest", "--registry", registry.url);
    await publish();
  });

  test("every package was published after its dependencies", async () => {
    const publishedAt = async (name: string): Promise<number> =>
      Date.parse((await registry.packument(name))?.time[currentVersion] ?? "");
    for (const { name, dependencies, peerDependencies } of manifests) {
      expect(await publishedAt(name), name).not.toBeNaN();
      for (const required of Object.keys({ ...dependencies, ...peerDependencies })) {
        if (!required.startsWith("@quorate/")) continue;
        expect(await publishedAt(required), `${required} before ${name}`).toBeLessThan(await publishedAt(name));
      }
    }
  });

  test("npm install @quorate/lock brings the core, and the lock works", async () => {
    await using consumer = await install("@quorate/lock");
    await expectLockToWork(consumer);
  });

  test("npx quorate --version prints the version without an installation", async () => {
    await using empty = await Consumer.install({}, registry.environment);
    const args = ["--yes", `--registry=${registry.url}`, "quorate", "--version"];
    expect(await empty.runWith(registry.environment, "npx", ...args)).toBe(`${currentVersion}\n`);
  });

  test("every tarball has its README and the LICENSE", async () => {
    // The registry does not have third-party peers.
    await using consumer = await install("--legacy-peer-deps", ...manifests.map(({ name }) => name));
    for (const { name } of manifests) {
      const read = (file: string): Promise<string> =>
        readFile(join(consumer.directory, "node_modules", name, file), "utf8");
      expect(await read("README.md")).toContain(`# ${name}\n`);
      expect(await read("LICENSE"), name).toBe(await checkout.read("LICENSE"));
    }
  });

  test("the workflow's command succeeds and changes nothing", async () => {
    const before = await packuments();
    expect(await publish("--trusted")).toContain("already published");
    expect(await packuments()).toEqual(before);
  });

  test("a prerelease installs by its dist-tag, and leaves latest unchanged", async () => {
    const before = await packuments();
    await checkout.markPublished();
    await checkout.run("npx", "--no", "changeset", "pre", "enter", "next");
    await checkout.addChangeset("@quorate/core", "minor", "A feature.");
    await expect(publish()).rejects.toThrow("does not include the pending changesets");
    await checkout.run("node", "scripts/set-version.mjs");
    const { version } = JSON.parse(await checkout.read("packages/core/package.json")) as Manifest;
    await publish();

    expect((await packuments()).map((packument) => packument?.["dist-tags"])).toEqual(
      before.map((packument) => ({ ...packument?.["dist-tags"], next: version })),
    );
    await using consumer = await install("@quorate/lock@next");
    expect(await consumer.run("npm", "ls", "@quorate/core")).toContain(`@quorate/core@${version}`);
    await expectLockToWork(consumer);
  });
});
