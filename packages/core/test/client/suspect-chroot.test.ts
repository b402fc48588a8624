import { simulate } from "@quorate/testing/simulation";
import { expect, test, vi } from "vitest";
import { testLogger } from "../../../../test/support/logger.ts";
import { type Client, connect } from "../../src/index.ts";

const suspects = ['/app"', "/app'", "/app # production", "/app#production", "/team a/app"];
const rejection = { code: "INVALID_ARGUMENT", message: expect.stringContaining("a quote, whitespace or #") };

test.for(suspects)("connect() rejects the missing chroot %s", (chroot) =>
  simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    await expect(connect(connectString + chroot)).rejects.toMatchObject(rejection);
    expect(await (await connect(connectString)).children("/")).toEqual(["zookeeper"]);
  }),
);

test.for(suspects)("connect() opens the existing chroot %s without a warning", (chroot) =>
  simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const root = await connect(connectString);
    await root.create(chroot, null, { parents: true });
    const warn = vi.fn<(message: string) => void>();
    const client = await connect(connectString + chroot, { logger: testLogger({ warn }) });
    await client.create("/a/b", null, { parents: true });
    await expect(client.create("/")).rejects.toMatchObject({ code: "NODE_EXISTS" });
    expect(await root.children(`${chroot}/a`)).toEqual(["b"]);
    expect(warn).not.toHaveBeenCalled();
  }),
);

test.for<[string, string, (client: Client) => Promise<unknown>]>([
  ["create() with parents", "/team/app'", (client) => client.create("/a", null, { parents: true })],
  ["create() with containers", "/team/app'", (client) => client.create("/a/b", null, { parents: "container" })],
  ["create() of the root", "/app'", (client) => client.create("/")],
  ["a transaction", "/app'", (client) => client.transaction().create("/").commit()],
])("%s rejects instead of creating the chroot %s", ([, chroot, create]) =>
  simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const client = await connect(connectString + chroot, { waitForSession: false });
    await expect(create(client)).rejects.toMatchObject(rejection);
    expect(await (await connect(connectString)).children("/")).toEqual(["zookeeper"]);
  }),
);

test("the error for a missing chroot does not show a password", () =>
  simulate({ seed: 1 }, async (world) => {
    const connecting = connect(`${world.ensemble({ members: 1 }).connectString}/app password=secret`);
    await expect(connecting).rejects.toMatchObject(rejection);
    await expect(connecting).rejects.not.toThrow("secret");
  }));
