import { X509Certificate } from "node:crypto";
import type { Logger } from "../diagnostics/logger.ts";
import type { CurrentTls, RenewableTlsOptions, TlsOptions } from "../driver/tls-options.ts";
import { isError } from "../runtime/realm.ts";
import { netTransport } from "./net-transport.ts";

/**
 * TLS options that are read anew for each connection. While the new ones cannot be used, for example because a file is just being replaced, the last
 * good ones serve.
 *
 * @throws if the first options cannot be used
 */
export function renewedTls(read: () => TlsOptions, logger: Logger): RenewableTlsOptions {
  let good = usable(read());
  const current = (): CurrentTls => {
    try {
      good = usable(read());
      return { options: good };
    } catch (error) {
      const refused = isError(error) ? error : new Error(String(error));
      logger.warn("the new TLS options cannot be used: going on with the last good ones", { cause: refused });
      return { options: good, refused };
    }
  };
  return { ...good, current };
}

/** @throws on options that cannot make any connection */
function usable(options: TlsOptions): TlsOptions {
  if (typeof options !== "object" || options === null) throw new TypeError("the function gives no object");
  if ("then" in options) throw new TypeError("the function gives a promise: it has to read at once");
  // OpenSSL silently skips data that is not a certificate, and then trusts nobody.
  for (const authority of [options.ca ?? []].flat()) new X509Certificate(authority);
  netTransport.checkTls?.(options);
  return options;
}
