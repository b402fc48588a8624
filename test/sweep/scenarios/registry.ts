import { entryWithEnabled, ServiceRegistry, type ServiceType } from "@quorate/registry";
import { DubboRegistry } from "@quorate/registry/dubbo";
import { expect } from "vitest";
import { sleep } from "../../support/sleep.ts";
import type { Scenario } from "../support/scenario.ts";
import { holdUnderFault, pair, textAt } from "../support/steps.ts";

const instance = { name: "orders", id: "one", address: "10.0.0.1", port: 1 };
const provider = { name: "demo.Greeter", address: "10.0.0.1", port: 1 };

function registered(serviceType: ServiceType): Scenario {
  return {
    name: `ServiceRegistry with a ${serviceType} registration`,
    hasAcl: true,
    deletes: /^\/services\/orders\/./,
    keeps: /^\/services\/orders\/one$/,
    survivesRestore: true,
    start({ client, other, acl, waits, cleans, defer, until }) {
      const registry = new ServiceRegistry(client, { basePath: "/services" });
      return async () => {
        const registration = await waits((call) => registry.register({ ...instance, serviceType, acl, ...call }));
        defer(() => cleans(() => registration.unregister()));
        await waits((call) => registration.update({ port: 2 }, call));
        await until(async () => (await textAt(other, registration.instance.path))?.includes('"port":2') === true);
      };
    },
  };
}

export const registryScenarios: readonly Scenario[] = [
  registered("DYNAMIC"),
  registered("STATIC"),
  {
    name: "ServiceRegistry with an instance that an operator drains",
    suffers: (fault) => fault !== "no-auth",
    start({ client, other, waits, cleans, defer }) {
      const registry = new ServiceRegistry(client);
      return async () => {
        const registration = await waits((call) => registry.register({ ...instance, serviceType: "STATIC", ...call }));
        defer(() => cleans(() => registration.close()));
        const { path } = registration.instance;
        await other.set(path, entryWithEnabled(path, (await other.get(path)).data, false));
        await waits((call) => registration.update({ port: 2 }, call));
        expect(await textAt(other, path)).toMatch(/"port":2.*"enabled":false/);
      };
    },
  },
  {
    name: "ServiceRegistry with the thresholds of a health check",
    deletes: /^\/services\/orders\/./,
    start({ client, other, waits, cleans, defer, until }) {
      const registry = new ServiceRegistry(client, { basePath: "/services" });
      return async () => {
        let isHealthy = true;
        const healthCheck = { check: () => isHealthy, intervalMs: 50, failureThreshold: 3, successThreshold: 2 };
        const registration = await waits((call) => registry.register({ ...instance, healthCheck, ...call }));
        defer(() => cleans(() => registration.close()));
        for (isHealthy of [false, true]) {
          await until(async () => ((await textAt(other, registration.instance.path)) !== undefined) === isHealthy);
        }
      };
    },
  },
  {
    name: "ServiceRegistry with a PERMANENT registration",
    keeps: /^\/services\/orders\/one$/,
    start({ client, waits, cleans, leaves }) {
      const registry = new ServiceRegistry(client, { basePath: "/services" });
      return async () => {
        const registration = await waits((call) =>
          registry.register({ ...instance, serviceType: "PERMANENT", ...call }),
        );
        await cleans(() => registration.close());
        leaves(registration.instance.path);
      };
    },
  },
  {
    name: "ServiceRegistry that closes a STATIC registration in a later session",
    suffers: (fault) => fault === "read-only",
    deletes: /^\/services\/orders\/./,
    start(scene) {
      const registry = new ServiceRegistry(scene.client, { basePath: "/services" });
      return async () => {
        await scene.opens((call) => registry.register({ ...instance, serviceType: "STATIC", ...call }));
        void holdUnderFault(scene);
        // On a read-only server, the client has opened its next session by then.
        await sleep(9_000);
      };
    },
  },
  {
    name: "ServiceRegistry that closes during register()",
    start:
      ({ client, waits, cleans, defer }) =>
      async () => {
        const registry = new ServiceRegistry(client);
        defer(() => cleans(() => registry.close()));
        await waits((call) => registry.register({ ...instance, ...call }));
        await waits(async (call) => {
          const registering = registry.register({ ...instance, id: "two", ...call });
          await Promise.allSettled([registering, registry.close()]);
        });
      },
  },
  {
    name: "ServiceRegistry that discovers",
    start(scene) {
      const { opens, waits, watches, until } = scene;
      const [mine, theirs] = pair(scene, (client) => new ServiceRegistry(client));
      return async () => {
        const service = await opens((call) => mine.discover("orders", { keepLastMs: 0, ...call }));
        const changes = watches((call) => service.watch(call));
        await using registration = await theirs.register(instance);
        await until(() => service.instances.length === 1 || service.invalid.length > 0);
        if (service.invalid.length === 0) await waits((call) => service.waitFor(call));
        await registration.close();
        await until(() => service.instances.length === 0 && !service.stale && changes.at(-1)?.type !== "added");
      };
    },
  },
  {
    name: "ServiceRegistry that lists services",
    start(scene) {
      const [mine, theirs] = pair(scene, (client) => new ServiceRegistry(client));
      return async (round) => {
        const services = await scene.opens((call) => mine.services(call));
        const changes = scene.watches((call) => services.watch(call));
        await using _registration = await theirs.register({ ...instance, name: `service-${round}` });
        await scene.until(() => JSON.stringify(changes).includes(`service-${round}`) && !services.stale);
      };
    },
  },
  {
    name: "DubboRegistry with a provider",
    hasAcl: true,
    start:
      ({ client, other, acl, waits, cleans, defer, until }) =>
      async () => {
        const dubbo = new DubboRegistry(client);
        defer(() => cleans(() => dubbo.close()));
        const registration = await waits((call) => dubbo.register({ ...provider, acl, ...call }));
        await waits((call) => registration.update({ weight: 7 }, call));
        await until(async () =>
          /^[^,]*weight%3D7[^,]*$/.test((await other.children("/dubbo/demo.Greeter/providers")).join()),
        );
        await cleans(() => registration.close());
      },
  },
  {
    name: "DubboRegistry that discovers an interface",
    start(scene) {
      const { opens, watches, until } = scene;
      const [mine, theirs] = pair(scene, (client) => new DubboRegistry(client));
      return async () => {
        const names = await opens((call) => mine.services(call));
        const service = await opens((call) => mine.discover(provider.name, { by: "interface", ...call }));
        watches((call) => names.watch(call));
        watches((call) => service.watch(call));
        await using _registration = await theirs.register(provider);
        await until(() => names.names.includes(provider.name) && service.instances.length === 1 && !service.stale);
      };
    },
  },
  {
    name: "DubboRegistry that discovers an application",
    start({ client, other, opens, until }) {
      const dubbo = new DubboRegistry(client);
      const metadata = { "dubbo.metadata.revision": "r1", "dubbo.endpoints": '[{"port":1,"protocol":"tri"}]' };
      return async () => {
        const service = await opens((call) => dubbo.discoverApplication("orders", call));
        await using _registration = await new ServiceRegistry(other, { basePath: "/services" }).register({
          ...instance,
          payload: { "@class": "org.apache.dubbo.registry.zookeeper.ZookeeperInstance", name: "orders", metadata },
        });
        await until(() => (service.instances.length === 1 && !service.stale) || service.invalid.length > 0);
      };
    },
  },
];
