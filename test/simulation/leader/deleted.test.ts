import { connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";

test("a client's recursive delete of an election ends only one term of its own terms() loop", async () => {
  await simulate({ seed: 1 }, async (world) => {
    const client = await connect(world.ensemble().connectString, { logger: false });
    let terms = 0;
    const leading = (async () => {
      for await (const _term of new LeaderLatch(client, "/leader").terms()) terms++;
    })();
    await world.run("1s");
    await client.delete("/leader", { recursive: true });
    await world.run("1s");
    await client.close();
    await leading;
    expect(terms).toBe(2);
  });
});
