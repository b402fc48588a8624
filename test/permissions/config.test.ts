import { join } from "node:path";
import { ConfigCollection, ConfigTree, ConfigWatcher, deleteConfig } from "@quorate/config";
import { creatorAcl, digestAcl, openAcl, Permission } from "@quorate/core";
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

test("ConfigCollection lists unreadable children, and keeps the last value of one that becomes unreadable", async () => {
  const { alice, bob, path } = scene;
  const at = `${path}/tenants`;
  const readOnly = { acl: [...creatorAcl, digestAcl("bob", "secret", Permission.read)] };
  await alice.create(at, null, readOnly);
  await alice.create(`${at}/ann`, "1", readOnly);
  await alice.create(`${at}/secret`, "9");
  await using tenants = await ConfigCollection.open(bob, at);
  await tenants.sync();
  expect([[...tenants], tenants.unreadable, tenants.stale]).toEqual([[["ann", 1]], [`${at}/secret`], false]);
  await alice.setAcl(`${at}/ann`, creatorAcl);
  await alice.set(`${at}/ann`, "2");
  await eventually(() => tenants.stale);
  expect(tenants.get("ann")).toBe(1);
  expect(tenants.unreadable).toContain(`${at}/ann`);
  await alice.setAcl(`${at}/ann`, readOnly.acl);
  await eventually(() => !tenants.stale && tenants.get("ann") === 2);
  await alice.setAcl(at, creatorAcl);
  await expect(ConfigCollection.open(bob, at)).rejects.toMatchObject({ code: "NO_AUTH", path: at });
});

/** What docs/operating/security.md lists for deleteConfig(), by the path below the scene's. */
const permissionsOfDelete = {
  "/config": Permission.delete,
  "/config/app": Permission.read | Permission.create | Permission.delete,
  "/config/.history": Permission.delete,
  "/config/.history/app": Permission.read | Permission.create | Permission.delete,
};

/** Writes a configuration with a history, and gives bob only these permissions. */
async function writeWith(permissions: Readonly<Record<string, number>>) {
  const { alice, path } = scene;
  await alice.create(`${path}/config`);
  await using config = await ConfigWatcher.open(alice, `${path}/config/app`, { default: 0, history: 3 });
  const version = await config.set(1);
  for (const [suffix, granted] of Object.entries(permissions)) {
    const ofBob = granted === 0 ? [] : [digestAcl("bob", "secret", granted)];
    await alice.setAcl(path + suffix, [...creatorAcl, ...ofBob]);
  }
  return { at: config.path, history: `${path}/config/.history/app`, version };
}

test("deleteConfig() needs only the documented permissions", async () => {
  const { alice, bob } = scene;
  const { at, history, version } = await writeWith(permissionsOfDelete);
  await deleteConfig(bob, at, { version });
  expect([await alice.exists(at), await alice.exists(history)]).toEqual([undefined, undefined]);
});

test.for([
  ["delete", "/config"],
  ["read", "/config/app"],
  ["create", "/config/app"],
  ["delete", "/config/app"],
  ["delete", "/config/.history"],
  ["read", "/config/.history/app"],
  ["delete", "/config/.history/app"],
] as const)("deleteConfig() without the %s permission on %s rejects, and deletes nothing", async ([name, suffix]) => {
  const { alice, bob } = scene;
  const permissions = { ...permissionsOfDelete, [suffix]: permissionsOfDelete[suffix] & ~Permission[name] };
  const { at, history, version } = await writeWith(permissions);
  const entries = await alice.children(history);
  await expect(deleteConfig(bob, at, { version })).rejects.toMatchObject({ code: "NO_AUTH" });
  expect(await alice.exists(at)).toMatchObject({ mzxid: version.mzxid, numChildren: 0 });
  expect(await alice.children(history)).toEqual(entries);
});
