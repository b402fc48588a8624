import { simulate } from "@quorate/testing/simulation";
import { expect, test, vi } from "vitest";
import { testLogger } from "../../../../test/support/logger.ts";
import { connect } from "../../src/index.ts";

test.for([
  ['/app"', 1],
  ["/app # production", 1],
  ["/app", 0],
] as const)("connect() with the chroot %s logs %i warnings, and keeps the chroot", ([chroot, count]) =>
  simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const warn = vi.fn<(message: string) => void>();
    const client = await connect(connectString + chroot, { logger: testLogger({ warn }) });
    await client.create("/a", null, { parents: true });
    expect(await (await connect(connectString)).children(chroot)).toEqual(["a"]);
    expect(warn.mock.calls.filter(([message]) => message.includes("a quote or a space"))).toHaveLength(count);
  }),
);
