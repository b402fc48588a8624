import { connect } from "@quorate/core";
import { simulate } from "@quorate/testing/simulation";
import { expect, onTestFinished, test, vi } from "vitest";
import { defaultLogger } from "../../../packages/core/src/diagnostics/default-logger.ts";
import { sleep } from "../../support/sleep.ts";

test("the default logger omits a short disconnect, and reports an outage and its end", async () => {
  const key = Symbol.for("@quorate/default-logger");
  const before = defaultLogger();
  const warn = vi.fn<(message: string) => void>();
  const logger = { ...before, warn };
  Object.defineProperty(globalThis, key, { value: logger });
  onTestFinished(() => void Object.defineProperty(globalThis, key, { value: before }));
  await simulate({ seed: 1 }, async (world) => {
    const { connectString, members } = world.ensemble({ members: 3 });
    await sleep(10_000);
    await using _client = await connect(connectString, { logger });
    await using _silent = await connect(connectString);
    await sleep(10_000);
    for (const member of members) member.kill();
    await sleep(1_500);
    expect(warn).not.toHaveBeenCalled();
    await sleep(5_000);
    expect(warn).toHaveBeenCalledWith(expect.stringContaining("failed to connect to"), expect.anything());
    for (const member of members) member.start();
    await sleep(10_000);
    expect(warn).toHaveBeenLastCalledWith(expect.stringMatching(/^connected to .* failed attempts$/));
  });
});
