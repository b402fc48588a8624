import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { Inspection } from "../../src/inspection/inspection.ts";
import { Reader } from "./support/reader.ts";

test.each(["another session takes over its other znode", "the session of its successor ends"])(
  "a released hold is not marked as lost if %s immediately afterwards",
  (event) =>
    simulate({ seed: 1 }, async (world) => {
      const { connectString } = world.ensemble({ members: 1 });
      await using client = await connect(connectString);
      await using anna = await connect(connectString);
      await using boris = await connect(connectString);
      const ephemeral = { mode: "ephemeral", parents: true } as const;
      const lease = await new Mutex(anna, "/lock").acquire();
      await anna.create("/workers/anna", null, ephemeral);
      await boris.create("/lock/b-lock-", null, { mode: "ephemeral-sequential" });
      await boris.create("/workers/boris", null, ephemeral);
      await using inspection = await Inspection.open(client);
      await using reader = new Reader(inspection);
      await world.run("1s");

      // The inspector pauses after this change, so it handles the next ones together.
      await client.create("/other", null);
      await world.run("30ms");
      await lease.release();
      await anna.delete("/workers/anna");
      if (event === "the session of its successor ends") await boris.close();
      else await boris.create("/workers/anna", null, ephemeral);
      await world.run("1s");
      expect(reader.holds[0]?.end).toBe("unknown");
    }),
);
