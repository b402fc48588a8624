import type { Client, Session } from "@quorate/core";
import { vi } from "vitest";

/** What happens between the look at the servers and the next transaction that is committed upon it. */
export function beforeNextCommit(asked: Client | Session, happen: () => Promise<unknown>): void {
  const begin = asked.transaction.bind(asked);
  vi.spyOn(asked, "transaction").mockImplementationOnce(() => {
    const transaction = begin();
    const commit = transaction.commit.bind(transaction);
    vi.spyOn(transaction, "commit").mockImplementationOnce(async (callOptions) => {
      await happen();
      return await commit(callOptions);
    });
    return transaction;
  });
}
