import { join } from "node:path";
import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { creatorAcl, openAcl } from "@quorate/core";
import { expect, test } from "vitest";
import { temporaryDirectory } from "../../packages/config/test/support/temporary-directory.ts";
import { eventually } from "../support/eventually.ts";
import { testLogger } from "../support/logger.ts";
import { identities } from "./support/identities.ts";

const scene = identities();
const open = { acl: openAcl };

/** A logger that collects the warnings about unreadable znodes. */
function warnings() {
  const messages: string[] = [];
  const warn = (message: string): void => void (message.includes("no read permission") && messages.push(message));
  return { messages, logger: testLogger({ warn }) };
}

test("ConfigWatcher keeps its last value, becomes stale and warns once while it has no read permission", async () => {
  const { alice, path } = scene;
  const { messages, logger } = warnings();
  const bob = await scene.as("bob", { logger });
  const at = `${path}/app`;
  await alice.create(at, `{"size":1}`, open);
  await using config = await ConfigWatcher.open(bob, at, { default: { size: 0 } });
  await alice.setAcl(at, creatorAcl);
  await alice.set(at, `{"size":2}`);
  await eventually(() => config.stale);
  expect([config.value, config.missing, config.unreadable]).toEqual([{ size: 1 }, false, [at]]);
  await eventually(() => config.ageMs > 0);
  expect(messages).toHaveLength(1);
  await expect(config.edit(() => ({ size: 3 }))).rejects.toMatchObject({ code: "NO_AUTH" });
  await alice.setAcl(at, openAcl);
  await eventually(() => !config.stale);
  await eventually(() => (config.value as { size: number }).size === 2);
  expect([config.unreadable, config.ageMs]).toEqual([[], 0]);
});

test("ConfigWatcher.open() without read permission rejects, or starts stale from the snapshot", async () => {
  const { alice, bob, path } = scene;
  const at = `${path}/app`;
  const snapshotFile = join(await temporaryDirectory(), "snapshot");
  const options = { default: { size: 0 }, snapshotFile };
  await alice.create(at, `{"size":1}`, open);
  await (await ConfigWatcher.open(bob, at, options)).close();
  await alice.setAcl(at, creatorAcl);
  await expect(ConfigWatcher.open(bob, at, { default: { size: 0 } })).rejects.toMatchObject({
    code: "NO_AUTH",
    path: at,
  });
  await using config = await ConfigWatcher.open(bob, at, options);
  expect([config.value, config.stale, config.version.source]).toEqual([{ size: 1 }, true, "snapshot"]);
  await alice.setAcl(at, openAcl);
  await eventually(() => !config.stale);
  expect([config.value, config.version.source]).toEqual([{ size: 1 }, "server"]);
});

test("ConfigWatcher keeps the default and does not report missing when an unreadable znode is created", async () => {
  const { alice, bob, path } = scene;
  const at = `${path}/app`;
  await using config = await ConfigWatcher.open(bob, at, { default: { size: 0 } });
  expect([config.value, config.missing, config.stale]).toEqual([{ size: 0 }, true, false]);
  await alice.create(at, `{"size":1}`);
  await eventually(() => config.stale);
  expect([config.value, config.missing, config.unreadable]).toEqual([{ size: 0 }, false, [at]]);
});

test("ConfigTree keeps an unreadable znode's last value in its layer, also after a restart from a snapshot", async () => {
  const { alice, bob, path } = scene;
  const roots = [`${path}/global`, `${path}/app`];
  const snapshotFile = join(await temporaryDirectory(), "snapshot");
  for (const root of roots) await alice.create(root, null, open);
  await alice.create(`${path}/global/size`, "1", open);
  await alice.create(`${path}/app/size`, "2", open);
  await alice.create(`${path}/app/secret`, "9");
  const size = `${path}/app/size`;
  {
    await using config = await ConfigTree.open(bob, roots, { snapshotFile });
    expect([config.value, config.unreadable, config.stale]).toEqual([{ size: 2 }, [`${path}/app/secret`], false]);
    await alice.setAcl(size, creatorAcl);
    await alice.set(size, "3");
    await eventually(() => config.stale);
    expect(config.value).toEqual({ size: 2 });
    await alice.create(`${path}/global/more`, "4", open);
    await eventually(() => "more" in config.value);
    expect(config.value).toEqual({ size: 2, more: 4 });
  }
  await using config = await ConfigTree.open(bob, roots, { snapshotFile });
  expect([config.value, config.stale]).toEqual([{ size: 2, more: 4 }, true]);
  await alice.setAcl(size, openAcl);
  await eventually(() => !config.stale);
  await eventually(() => config.value["size"] === 3);
  await alice.setAcl(roots[1] as string, creatorAcl);
  await expect(ConfigTree.open(bob, roots)).rejects.toMatchObject({ code: "NO_AUTH", path: roots[1] });
});
