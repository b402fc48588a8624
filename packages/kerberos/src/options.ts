import type { ServerAddress } from "@quorate/core";
import { checkOptions, defineOptions, invalidArgument, type OptionNames } from "@quorate/core/internal";

/**
 * The options of {@link kerberos}. Each server's principal is `<service>/<host>`, in the realm that krb5.conf selects.
 */
export interface KerberosOptions {
  /**
   * The client's principal, such as `orders@EXAMPLE.COM`. Default: the principal of the ticket cache or, without a
   * cache, the first one in the client keytab. Set it in production: otherwise another user's cached ticket overrides
   * the keytab. With `principal`, such a ticket is an error.
   */
  readonly principal?: string | undefined;
  /** The service name in the servers' principals. Default `"zookeeper"`. */
  readonly service?: string | undefined;
  /**
   * The host name in the servers' principals: one for all servers, or a function of the server. Default: each server's
   * host as in the connect string.
   */
  readonly host?: string | ((server: ServerAddress) => string) | undefined;
}

const optionNames: OptionNames<KerberosOptions> = defineOptions({ principal: true, service: true, host: true });
const context = { op: "kerberos" };

/** @throws InvalidArgumentError that names the invalid option */
export function checkKerberosOptions(options: KerberosOptions): void {
  checkOptions(options, optionNames, context);
  const { principal, service, host } = options;
  if (principal !== undefined && (typeof principal !== "string" || !/^\P{Cc}+$/u.test(principal))) {
    throw invalidArgument("principal", "a non-empty string without control characters", principal, context);
  }
  if (service !== undefined) checkPart("service", service);
  if (host !== undefined && typeof host !== "function") checkPart("host", host);
}

/**
 * The GSSAPI name of a server: `service@host`.
 *
 * @throws InvalidArgumentError if the `host` function returns an invalid name
 */
export function serviceNameOf({ service = "zookeeper", host }: KerberosOptions, server: ServerAddress): string {
  return `${service}@${checkPart("host", typeof host === "function" ? host(server) : (host ?? server.host))}`;
}

/** GSSAPI would misread a whole principal, such as Java's `zookeeper/host@REALM`. */
function checkPart(name: "service" | "host", value: unknown): string {
  if (typeof value === "string" && /^[^\s/@\p{Cc}]+$/u.test(value)) return value;
  throw invalidArgument(name, `only the ${name} part of the principal service/host@REALM`, value, context);
}
