import { expect, test } from "vitest";
import { typeErrors } from "../docs/compile.ts";

test("a program that calls OverTransaction.commit() without options still compiles", () => {
  const code = `
    import type { OverTransaction, WriteOverOptions } from "@quorate/core/recipe";

    export function withTransaction(inner: OverTransaction): WriteOverOptions {
      return { transaction: { commit: (data) => inner.commit(data), fate: () => inner.fate() } };
    }

    export function unwrap({ transaction }: WriteOverOptions, data: Uint8Array): unknown {
      return transaction?.commit(data);
    }
  `;
  expect(typeErrors([{ path: "program.ts", name: "program", line: 1, code }])).toEqual([]);
});
