import { openAcl, Permission } from "@quorate/core";
import { EphemeralNode } from "@quorate/liveness";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { fetch } from "undici";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { HttpBackend } from "../support/network/http-backend.ts";
import { identities } from "./support/identities.ts";

const scene = identities();
const instance = { name: "orders", id: "one", address: "10.0.0.1" };

test("register() waits for an unreadable instance with the same id, and succeeds when that is gone", async () => {
  const { alice, bob, path } = scene;
  await bob.create(`${path}/orders`, null, { acl: openAcl });
  const before = await new ServiceRegistry(alice, { basePath: path }).register(instance);
  const registering = new ServiceRegistry(bob, { basePath: path }).register(instance);
  await alice.sync(path);
  await before.close();
  await using registration = await registering;
  expect(registration.isPresent).toBe(true);
  expect((await bob.get(`${path}/orders/one`)).stat.ephemeralOwner).toBe(bob.session.id);
});

test("register() rejects with NODE_EXISTS if an unreadable instance with the same id stays", async () => {
  const { alice, path } = scene;
  const bob = await scene.as("bob", { sessionTimeoutMs: 4_000 });
  await bob.create(`${path}/orders`, null, { acl: openAcl });
  await new ServiceRegistry(alice, { basePath: path }).register({ ...instance, serviceType: "PERMANENT" });
  await expect(new ServiceRegistry(bob, { basePath: path }).register(instance)).rejects.toMatchObject({
    code: "NODE_EXISTS",
  });
});

test("EphemeralNode updates, restores and deletes a znode that its own client cannot read", async () => {
  const { alice, bob, path } = scene;
  const at = `${path}/worker`;
  const { path: model } = await alice.create(`${path}/model`);
  const { acl: onlyAlice } = await alice.getAcl(model);
  const writable = { perms: Permission.write, id: { scheme: "world", id: "anyone" } };
  const node = await EphemeralNode.keep(bob, at, "1", { acl: [...onlyAlice, writable] });
  const text = async () => Buffer.from((await alice.get(at)).data ?? []).toString();
  await node.set("2");
  expect(await text()).toBe("2");
  // Servers that allow exists() here send no event when the znode is deleted, so the client has no reason to check the
  // parent.
  const isHidden = await bob.exists(at).then(
    () => false,
    () => true,
  );
  if (isHidden) {
    await alice.delete(at);
    await eventually(async () => (await alice.exists(at)) !== undefined);
    expect(await text()).toBe("2");
    await eventually(() => node.isPresent);
  }
  await node.close();
  expect(await alice.exists(at)).toBeUndefined();
});

test("the dispatcher reaches a service by name without permission to list the services", async () => {
  const { alice, bob, path } = scene;
  const basePath = `${path}/services`;
  const backend = await HttpBackend.listen("orders");
  await alice.create(basePath);
  await alice.create(`${basePath}/orders`, null, { acl: openAcl });
  const { port } = backend;
  const entry = { name: "orders", id: "one", address: "127.0.0.1", port, payload: null };
  await alice.create(`${basePath}/orders/one`, JSON.stringify(entry), { acl: openAcl });
  await using dispatcher = createDispatcher(new ServiceRegistry(bob, { basePath }));
  expect(await (await fetch("http://orders.service/", { dispatcher })).text()).toBe("orders");
  await backend.close();
});
