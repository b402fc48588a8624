import { expect, it } from "vitest";
import { CreateOrder } from "../../../src/recipe/wait-queue/admission/create-order.ts";

const queues = {
  W: { directory: "/l", marker: "write-" },
  R: { directory: "/l", marker: "read-", waitsFor: "write-" },
};

/**
 * `W` and `R` are the calls of a writer and a reader, `.` settles a create, and `!` settles an aborted one.
 *
 * @returns a character for each call: `-` if it waits, `b` if its create may be batched, and `s` if it is sent separately
 */
async function run(steps: string): Promise<string> {
  const order = new CreateOrder();
  const creates: { mayBatch: boolean; isSent: boolean }[] = [];
  for (const step of steps) {
    if (step === "W" || step === "R") {
      const create = { mayBatch: true, isSent: false };
      creates.push(create);
      void Promise.resolve(order.awaitEarlier(create, queues[step])).then(() => (create.isSent = true));
    } else order.settle(step === "!");
  }
  await Promise.resolve();
  return creates.map(({ mayBatch, isSent }) => (isSent ? (mayBatch ? "b" : "s") : "-")).join("");
}

it.each([
  ["holds later creates back while one is in flight", "WWR", "b--"],
  ["sends them together afterwards, and batches only the last", "WWWW.", "bssb"],
  ["waits for all creates in flight", "WWW.W.", "bsb-"],
  ["sends only one create after an abort", "WWW!", "bb-"],
  ["sends readers immediately, until a writer waits", "RRWR", "bb--"],
  ["lets a reader join readers that had to wait", "WRR.R", "bsbb"],
  ["holds a reader back while a writer that had to wait is in flight", "WWR.R", "bsb-"],
  ["holds a reader back while a writer still waits after an abort", "WRW!R", "bb--"],
])("CreateOrder %s", async (_, steps, expected) => {
  expect(await run(steps)).toBe(expected);
});
