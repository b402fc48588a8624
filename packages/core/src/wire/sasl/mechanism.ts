import { ErrorCode, type SaslToken } from "@quorate/protocol";
import type { Logger } from "../../diagnostics/logger.ts";
import { warnPerAttempt } from "../../diagnostics/outage-log.ts";
import type { SaslMechanism, SaslTarget } from "../../driver/sasl-mechanism.ts";
import { describeError } from "../../errors/describe-error.ts";
import { AuthFailedError } from "../../errors/server-errors.ts";
import { isError } from "../../runtime/realm.ts";

/** Authenticates one connection. `exchange` sends a token and resolves with the server's response. */
export type SaslLogin = (exchange: (token: Uint8Array) => Promise<SaslToken>) => Promise<void>;

/**
 * Obtains a mechanism's credentials for one connection.
 *
 * @throws the mechanism's error, as does the returned function
 */
export async function startMechanism(mechanism: SaslMechanism, target: SaslTarget, logger: Logger): Promise<SaslLogin> {
  const { name } = mechanism;
  const details = { server: `${target.server.host}:${target.server.port}`, mechanism: name };

  async function logFailure<T>(call: () => Promise<T>): Promise<T> {
    try {
      return await call();
    } catch (error) {
      const cause = isError(error) ? error.message : describeError(error, 1_000);
      if (!target.signal.aborted) warnPerAttempt(logger, "authentication failed", { ...details, cause });
      throw isError(error) ? error : new Error(`${name} failed: ${cause}`, { cause: error });
    }
  }

  const conversation = await logFailure(() => mechanism.start(target));
  return async (exchange) => {
    await logFailure(() =>
      conversation.run(async (token) => {
        try {
          return (await exchange(token)).token;
        } catch (error) {
          if (!(error instanceof AuthFailedError)) throw error;
          // The connection's error describes DIGEST-MD5.
          const reason = `the server ${details.server} rejected the ${name} credentials of ${conversation.identity}; its log has the reason`;
          throw new AuthFailedError(ErrorCode.AUTH_FAILED, { op: "sasl", reason });
        }
      }),
    );
    logger.info("authenticated", { ...details, identity: conversation.identity });
  };
}
