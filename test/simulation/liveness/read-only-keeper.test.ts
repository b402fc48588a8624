import { connect, readAcl } from "@quorate/core";
import { EphemeralNode } from "@quorate/liveness";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";

describe.for(["ephemeral", "persistent", "container"] as const)("keep() of a read-only %s znode", (mode) => {
  async function leaveNode(world: World) {
    const client = await connect(world.ensemble({ members: 1 }).connectString, { logger: false });
    const keep = (data: string): Promise<EphemeralNode> =>
      EphemeralNode.keep(client, "/n", data, { mode, acl: readAcl });
    await (await keep("old")).leave();
    return { keep, stored: async () => Buffer.from((await client.get("/n")).data ?? []).toString() };
  }

  test("rejects if the znode has other data, and leaves it", () =>
    simulate({ seed: 1 }, async (world) => {
      const { keep, stored } = await leaveNode(world);
      await expect(keep("new")).rejects.toMatchObject({ code: "NO_AUTH", path: "/n" });
      expect(await stored()).toBe("old");
    }));

  test("resolves if the znode has equal data", () =>
    simulate({ seed: 1 }, async (world) => {
      const { keep, stored } = await leaveNode(world);
      expect((await keep("old")).state.kind).toBe("present");
      expect(await stored()).toBe("old");
    }));
});
