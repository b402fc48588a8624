import { entryWithEnabled, type Registration, ServiceRegistry } from "@quorate/registry";
import { DubboRegistry } from "@quorate/registry/dubbo";
import { isDefined, path, type Row, rowsOf, type Scene } from "./row.ts";

export const instance = { name: "api", id: "i", address: "10.0.0.1", port: 1 };
export const instancePath = `${path}/api/i`;

/** Changes the entry as an operator does. */
export const setEnabled =
  (enabled: boolean) =>
  async (_: unknown, { clientA }: Scene) => {
    const { data } = await clientA.get(instancePath);
    await clientA.set(instancePath, entryWithEnabled(instancePath, data, enabled));
  };

const disable = setEnabled(false);
const unregistered = { warm: undefined, isWarmOnly: false };

const curator = rowsOf<ServiceRegistry, { own: Registration }>(
  {
    make: (client) => new ServiceRegistry(client, { basePath: path }),
    isWarmOnly: true,
    warm: async (b, s) => (s.own = await b.register(instance)),
  },
  [
    {
      name: "Registration.update() that enables after an operator has disabled",
      write: disable,
      call: (_, s) => s.own.update({ enabled: true }),
    },
    {
      name: "Registration.update() that disables after an operator has enabled",
      warm: async (b, s) => (s.own = await b.register({ ...instance, enabled: false })),
      write: setEnabled(true),
      call: (_, s) => s.own.update({ enabled: false }),
    },
    {
      name: "Registration.update() of the port after an operator has disabled",
      write: disable,
      call: (_, s) => s.own.update({ port: 2 }),
    },
    {
      name: "Registration.unregister() after an operator has disabled",
      write: disable,
      call: (_, s) => s.own.unregister(),
    },
    { name: "Registration.close() after an operator has disabled", write: disable, call: (_, s) => s.own.close() },
    { name: "ServiceRegistry.close() after an operator has disabled", write: disable, call: (b) => b.close() },
    {
      name: "ServiceRegistry.register() with A's id",
      ...unregistered,
      write: (a) => a.register(instance),
      call: (b) => b.register({ ...instance, port: 2, timeoutMs: 8_000 }).then(isDefined),
    },
    {
      name: "ServiceRegistry.register() with A's id and a health check",
      ...unregistered,
      write: (a) => a.register(instance),
      call: (b) =>
        b.register({ ...instance, port: 2, healthCheck: { check: () => true }, timeoutMs: 20_000 }).then(isDefined),
    },
  ],
);

type Saved = { own: Awaited<ReturnType<DubboRegistry["register"]>> };
const provider = { name: "com.example.Api", address: "10.0.0.1", port: 1, protocol: "tri", application: "app" };
const edit = (_: unknown, s: Scene & Saved) => s.clientA.set(s.own.instance.path, "edited");

const dubbo = rowsOf<DubboRegistry, Saved>(
  {
    make: (client) => new DubboRegistry(client, { basePath: path }),
    isWarmOnly: true,
    warm: async (b, s) => (s.own = await b.register(provider)),
  },
  [
    {
      name: "DubboRegistration.update() after a delete",
      write: (_, s) => s.clientA.delete(s.own.instance.path),
      call: (_, s) => s.own.update({ weight: 5 }),
    },
    { name: "DubboRegistration.close() after an edit", write: edit, call: (_, s) => s.own.close() },
    { name: "DubboRegistry.close() after an edit", write: edit, call: (b) => b.close() },
    {
      name: "DubboRegistry.register() after its directories are deleted",
      ...unregistered,
      before: async (a) => (await a.register(provider)).close(),
      write: (_, s) => s.clientA.delete(path, { recursive: true }),
      call: (b) => b.register(provider).then(isDefined),
    },
  ],
);

export const registryRows: readonly Row[] = [...curator, ...dubbo];
