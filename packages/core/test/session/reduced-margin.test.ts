import { expect, it } from "vitest";
import { openClient } from "../../../../test/support/fake/open-client.ts";
import { testLogger } from "../../../../test/support/logger.ts";
import { fakeTimersForEach } from "../support/open-core.ts";

fakeTimersForEach();

it.each([
  { sessionMarginMs: 16_000, granted: [10_000, 10_000], count: 1 },
  { sessionMarginMs: 16_000, granted: [24_000, 10_000], count: 1 },
  { sessionMarginMs: 7_500, granted: [10_000, 10_000], count: 0 },
  { sessionMarginMs: undefined, granted: [4_000, 4_000], count: 0 },
] as const)(
  "the client warns $count times if the margin is $sessionMarginMs and two sessions get the timeouts $granted",
  async ({ sessionMarginMs, granted, count }) => {
    const warnings: string[] = [];
    const logger = testLogger({ warn: (message: string) => void warnings.push(message) });
    const info = { negotiatedTimeoutMs: granted[0] };
    const { client, driver } = await openClient({ sessionTimeoutMs: 24_000, sessionMarginMs, logger, info });
    await driver.session.expire();
    await driver.session.connect({ negotiatedTimeoutMs: granted[1] });
    await client.close();
    expect(warnings.filter((text) => text.includes("sessionMarginMs"))).toEqual(
      Array.from({ length: count }, () => expect.stringContaining("from 16000 to 7500 ms")),
    );
  },
);
