import { describe, expect, it } from "vitest";
import type { Credential, DriverOptions } from "../../src/driver/driver.ts";
import { TransactionLimit } from "../../src/session/transaction-limit.ts";
import { creatorAcl } from "../../src/znode/acl.ts";
import { create, multi } from "../support/open-core.ts";

const credentialOf = (scheme: string, text: string): Credential => ({ scheme, credential: Buffer.from(text) });
const orders = credentialOf("digest", "orders:secret");
const sasl = { username: "orders", password: "secret" };

function limitWith(options: Partial<DriverOptions>): TransactionLimit {
  return new TransactionLimit({ maxRequestBytes: 2_048, credentials: [], ...options } as DriverOptions);
}

/** How many creates with `creatorAcl` the limit accepts in one transaction. */
function maxCreates(limit: TransactionLimit): number {
  const creates = Array.from({ length: 100 }, () => ({ ...create("/a"), acl: creatorAcl }));
  return creates.findIndex((_, index) => limit.check(multi(...creates.slice(0, index + 1))) !== undefined);
}

describe.each<[string, (first: Credential, second: Credential) => TransactionLimit]>([
  ["the options", (first, second) => limitWith({ credentials: [first, second] })],
  [
    "addCredential()",
    (first, second) => {
      const limit = limitWith({ credentials: [first] });
      limit.addCredential(second);
      return limit;
    },
  ],
])("with a second credential from %s, check()", (_, limitWithBoth) => {
  it.each([
    ["another user", credentialOf("digest", "search:secret")],
    ["another password", credentialOf("digest", "orders:renewed")],
    ["the same bytes in another scheme", credentialOf("token", "orders:secret")],
  ])("accepts fewer creates if it has %s", (_name, second) => {
    expect(maxCreates(limitWithBoth(orders, second))).toBeLessThan(maxCreates(limitWith({ credentials: [orders] })));
  });

  it("accepts as many creates if it is a copy of the first", () => {
    const copy = credentialOf("digest", "orders:secret");
    expect(maxCreates(limitWithBoth(orders, copy))).toBe(maxCreates(limitWith({ credentials: [orders] })));
  });
});

it("check() counts a credential that is added to a session with a SASL identity", () => {
  const limit = limitWith({ sasl });
  const before = maxCreates(limit);
  limit.addCredential(orders);
  expect(maxCreates(limit)).toBeLessThan(before);
});

it.each<[string, (username: string) => Partial<DriverOptions>]>([
  ["digest", (username) => ({ credentials: [credentialOf("digest", `${username}:secret`)] })],
  ["SASL", (username) => ({ sasl: { ...sasl, username } })],
])("check() accepts fewer creates if the %s username is longer", (_, optionsOf) => {
  expect(maxCreates(limitWith(optionsOf("x".repeat(100))))).toBeLessThan(maxCreates(limitWith(optionsOf("x"))));
});
