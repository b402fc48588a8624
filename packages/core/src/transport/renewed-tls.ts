import { X509Certificate } from "node:crypto";
import type { Logger } from "../diagnostics/logger.ts";
import { warnPerAttempt } from "../diagnostics/outage-log.ts";
import type { CurrentTls, RenewableTlsOptions, TlsOptions } from "../driver/tls-options.ts";
import { describeError } from "../errors/describe-error.ts";
import { isError } from "../runtime/realm.ts";
import { netTransport } from "./net-transport.ts";

/**
 * Returns TLS options that are reloaded for each connection. If the new options are invalid, for example while a file
 * is being replaced, the last valid ones are used.
 *
 * @throws if the initial options are invalid
 */
export function renewedTls(read: () => TlsOptions, logger: Logger): RenewableTlsOptions {
  let lastValid = validated(read());
  const current = (): CurrentTls => {
    try {
      lastValid = validated(read());
      return { options: lastValid };
    } catch (error) {
      const reloadError = isError(error) ? error : new Error(describeError(error, 1_000));
      warnPerAttempt(logger, "the new TLS options are invalid; continuing with the last valid ones", {
        cause: reloadError,
      });
      return { options: lastValid, refused: reloadError };
    }
  };
  return { ...lastValid, current };
}

/** @throws if no connection could succeed with these options */
function validated(options: TlsOptions): TlsOptions {
  if (typeof options !== "object" || options === null) throw new TypeError("the function must return an object");
  if ("then" in options) throw new TypeError("the function must return the options synchronously, got a promise");
  // OpenSSL silently skips data that is not a certificate, and would then trust no server.
  for (const authority of [options.ca ?? []].flat()) new X509Certificate(authority);
  netTransport.checkTls?.(options);
  return options;
}
