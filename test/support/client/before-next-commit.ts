import type { Client, Session } from "@quorate/core";
import { vi } from "vitest";

/** Runs `happen` just before the next transaction is committed, after the reads that it is based on. */
export function beforeNextCommit(target: Client | Session, happen: () => Promise<unknown>): void {
  const begin = target.transaction.bind(target);
  vi.spyOn(target, "transaction").mockImplementationOnce(() => {
    const transaction = begin();
    const commit = transaction.commit.bind(transaction);
    vi.spyOn(transaction, "commit").mockImplementationOnce(async (callOptions) => {
      await happen();
      return await commit(callOptions);
    });
    return transaction;
  });
}
