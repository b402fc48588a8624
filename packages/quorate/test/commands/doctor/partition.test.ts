import { expect, test } from "vitest";
import { partitionFinding } from "../../../src/commands/doctor/check-partition.ts";

const conf = (value: string) => ({ status: "fulfilled", value }) as const;
const usual = conf("tickTime=2000\ninitLimit=10\nsyncLimit=5\n");
const forbidden = { status: "rejected", reason: new Error("conf is not allowed") } as const;

test.each([
  ["up to 11.2 s", "note", [usual], 10_000, undefined],
  ["do not overlap", "ok", [usual], 24_000, 16_000],
  ["up to 1.0 s", "note", [usual], 24_000, 15_000],
  ["up to 5.0 s if a server is cut off (timeout 12.0 s, margin 9.0 s", "note", [usual], 12_000, 16_000],
  ["up to 10.0 s", "note", [usual, conf("tickTime=2000\r\nsyncLimit=10\r\n")], 24_000, 16_000],
  ["settings of 1 of 2 servers", "ok", [forbidden, usual], 24_000, 16_000],
  ["is unknown: conf is not allowed", "note", [forbidden], 10_000, undefined],
  ["is unknown: conf does not list them", "note", [conf("server_id=1\n")], 10_000, undefined],
  ["a standalone server", "ok", [conf("tickTime=2000\n")], 10_000, undefined],
])("partitionFinding() reports %j with the verdict %j", (text, verdict, responses, timeoutMs, requestedMarginMs) => {
  expect(partitionFinding(responses, { timeoutMs, requestedMarginMs })).toMatchObject({
    verdict,
    found: expect.stringContaining(text),
  });
});

test("partitionFinding() recommends a timeout that has room for the safe margin", () => {
  const { advice } = partitionFinding([usual], { timeoutMs: 10_000, requestedMarginMs: undefined });
  expect(advice).toContain("a session timeout of 30s and a margin of 17s");
});
