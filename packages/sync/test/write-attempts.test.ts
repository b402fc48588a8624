import { ConnectionLossError, SessionExpiredError } from "@quorate/core";
import { expect, test } from "vitest";
import { WriteAttempts } from "../src/write-attempts.ts";

const lostResponse = new ConnectionLossError("lost", { outcome: "unknown" });
const unsent = new ConnectionLossError("not connected", { outcome: "not-applied" });
const expired = new SessionExpiredError("expired", { outcome: "not-applied", endedBy: "server" });

test.for([
  { write: "succeeded", send: () => Promise.resolve(), outcome: "unknown" },
  { write: "lost its response", send: () => Promise.reject(lostResponse), outcome: "unknown" },
  { write: "was never sent", send: () => Promise.reject(unsent), outcome: "not-applied" },
])("a request that fails after a write that $write has the outcome $outcome", async ({ send, outcome }) => {
  for (const error of [unsent, expired]) {
    const call = WriteAttempts.track(async (attempts) => {
      await attempts.send(send).catch(() => {});
      throw error;
    });
    await expect(call).rejects.toMatchObject({ code: error.code, outcome });
  }
});
