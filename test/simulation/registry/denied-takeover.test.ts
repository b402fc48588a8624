import { connect, openAcl, readAcl } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import { testLogger } from "../../support/logger.ts";

const path = "/services/orders/a";
/** Read and admin permission. */
const deniedAcl = readAcl.map((entry) => ({ ...entry, perms: 17 }));

describe.for(["STATIC", "PERMANENT"] as const)(
  "a %s instance that restarts without write permission",
  (serviceType) => {
    async function restart(world: World) {
      const { connectString } = world.ensemble({ members: 1 });
      const admin = await connect(connectString, { logger: false });
      const warnings: string[] = [];
      const logger = testLogger({ warn: (message: string) => void warnings.push(message) });
      const start = async (port: number) => {
        const client = await connect(connectString, { logger });
        const instance = { name: "orders", id: "a", serviceType, address: "127.0.0.1", port };
        return { client, registration: await new ServiceRegistry(client).register(instance) };
      };
      await (await start(1)).client.close();
      await admin.setAcl(path, deniedAcl);
      const storedPort = async (): Promise<unknown> =>
        JSON.parse(Buffer.from((await admin.get(path)).data ?? []).toString()).port;
      /** A denied write takes a zxid too. */
      const writesInTenMinutes = async (): Promise<number> => {
        const before = await admin.set("/services", "");
        await world.run("10m");
        return Number((await admin.set("/services", "")).mzxid - before.mzxid) - 1;
      };
      return { ...(await start(2)), admin, warnings, start, storedPort, writesInTenMinutes };
    }

    it("retries with a backoff of up to a minute until the ACL is corrected", () =>
      simulate({ seed: 1 }, async (world) => {
        const { admin, warnings, storedPort, writesInTenMinutes } = await restart(world);
        expect(await writesInTenMinutes()).toBeLessThan(20);
        await admin.setAcl(path, openAcl);
        await world.run("61s");
        expect([await storedPort(), await writesInTenMinutes()]).toEqual([2, 0]);
        expect(warnings).toEqual([expect.stringContaining("cannot mark"), expect.stringContaining("cannot write")]);
      }));

    it("writes its registered address after the correction if an update() was denied", () =>
      simulate({ seed: 1 }, async (world) => {
        const { admin, registration, storedPort } = await restart(world);
        await expect(registration.update({ port: 3 })).rejects.toMatchObject({ code: "NO_AUTH" });
        await admin.setAcl(path, openAcl);
        await world.run("61s");
        expect(await storedPort()).toBe(2);
      }));

    it.for(["10s", "40s", "70s"] as const)("leaves the entry to a process that is denied %s later", (delay) =>
      simulate({ seed: 1 }, async (world) => {
        const { admin, start, storedPort } = await restart(world);
        await world.run(delay);
        await start(3);
        await world.run("1s");
        await admin.setAcl(path, openAcl);
        await world.run("2m");
        expect(await storedPort()).toBe(3);
      }),
    );

    it("does not overwrite the entry of a process that starts after the correction", () =>
      simulate({ seed: 1 }, async (world) => {
        const { admin, start, storedPort } = await restart(world);
        await world.run("10s");
        await admin.setAcl(path, openAcl);
        await start(3);
        await world.run("61s");
        expect(await storedPort()).toBe(3);
      }));
  },
);
