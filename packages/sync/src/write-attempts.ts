import { ServerError } from "@quorate/core";
import { isResponseLost, withOutcome } from "@quorate/core/internal";

/** Tracks the attempts of one write, so that the error of a later request does not claim that nothing was applied. */
export class WriteAttempts {
  #lost: Error | undefined;
  #isConfirmed = false;

  /** The error of the first attempt whose response was lost. */
  get lost(): Error | undefined {
    return this.#lost;
  }

  /** Sends one attempt. */
  async send<T>(write: () => Promise<T>): Promise<T> {
    try {
      const result = await write();
      this.#isConfirmed = true;
      return result;
    } catch (error) {
      if (isResponseLost(error)) this.#lost ??= error as Error;
      throw error;
    }
  }

  /** Runs a call that sends its attempts with `send()`, and corrects the outcome of its error. */
  static async track<T>(call: (attempts: WriteAttempts) => Promise<T>): Promise<T> {
    const attempts = new WriteAttempts();
    try {
      return await call(attempts);
    } catch (error) {
      if (attempts.#lost === undefined && !attempts.#isConfirmed) throw error;
      throw error instanceof ServerError ? (attempts.#lost ?? error) : withOutcome(error, "unknown");
    }
  }
}
