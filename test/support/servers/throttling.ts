import type { ConnectOptions } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { testLogger } from "../logger.ts";

type Match = Parameters<EmbeddedServer["failNext"]>[0];

export interface LostThenThrottled {
  /** For the client under test. It does not retry by itself, and its first backoff ends the throttling. */
  readonly options: ConnectOptions;
  /** Drops the response to the matching request of `call`, and throttles all later requests. */
  during<T>(match: Partial<Match>, call: () => Promise<T>): Promise<T>;
}

export function throttleAfterLostResponse(server: EmbeddedServer | undefined): LostThenThrottled {
  if (server === undefined) throw new TypeError("throttling requires the embedded server");
  const warn = (message: string): void => {
    if (message.includes("transient error")) server.throttle(0);
  };
  return {
    options: { retry: false, logger: testLogger({ warn }) },
    async during(match, call) {
      void server.failNext({ when: "after", ...match }).settled.then(() => server.throttle(1));
      try {
        return await call();
      } finally {
        server.throttle(0);
      }
    },
  };
}
