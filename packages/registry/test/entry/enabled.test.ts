import { expect, it } from "vitest";
import { entryWithEnabled } from "../../src/entry/entry.ts";

const path = "/services/orders/1";

it.each(["1234567890123456789", "-9007199254740993", "1.0", "0.12345678901234567890", "1E400", "-0"])(
  "entryWithEnabled() preserves the number %s in a payload",
  (number) => {
    const entry = `{"id":"1","payload":{"ids":[${number},7],"text":"\\"${number}\\\\","other":"number:1"}}`;
    const disabled = entryWithEnabled(path, Buffer.from(entry), false);
    expect(disabled).toBe(`${entry.slice(0, -1)},"enabled":false}`);
    expect(entryWithEnabled(path, Buffer.from(disabled), true)).toBe(entry);
  },
);
