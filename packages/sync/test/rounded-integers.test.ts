import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { testLogger } from "../../../test/support/logger.ts";
import { SharedValue } from "../src/index.ts";

test("SharedValue warns once of a rounded integer, and update() does not write it back", async () => {
  const warnings: string[] = [];
  const logger = testLogger({ warn: (text: string) => void warnings.push(text) });
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger });
  await client.create("/value", '{"id": 1234567890123456789, "n": 0}');
  const shared = new SharedValue<{ id: number | string; n: number }>(client, "/value");
  await shared.get();
  await expect(shared.update((draft) => void draft.n++)).rejects.toMatchObject({
    code: "SHARED_VALUE_INVALID",
    issues: [{ path: ["id"] }],
  });
  expect((await client.get("/value")).stat.version).toBe(0);

  await shared.update(() => ({ id: "1234567890123456789", n: 2 ** 60 }));
  await shared.update((draft) => ({ ...draft, id: "1" }));
  expect(warnings).toEqual([
    "shared value /value: id is an integer beyond 2^53 and was rounded; store it as a string, in quotes",
  ]);
});
