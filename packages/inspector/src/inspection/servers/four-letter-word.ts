import type { ServerAddress, TlsOptions } from "@quorate/core";
import { fourLetterWord as sendFourLetterWord } from "@quorate/core/internal";

/** The server to query, and how to connect to it. */
export interface ServerQuery {
  readonly server: ServerAddress;
  readonly tls: TlsOptions | undefined;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** The server is reachable, but its `4lw.commands.whitelist` does not include the word. */
export class WordForbiddenError extends Error {
  override readonly name = "WordForbiddenError";
}

/**
 * Sends one of ZooKeeper's four-letter words and resolves with the whole response.
 *
 * @throws WordForbiddenError; Error if the server does not respond
 */
export async function fourLetterWord(word: string, query: ServerQuery): Promise<string> {
  const response = await sendFourLetterWord(word, query);
  if (response.includes("is not executed because it is not in the whitelist")) {
    throw new WordForbiddenError(`${word} is not in the server's 4lw.commands.whitelist`);
  }
  return response;
}
