/**
 * Kerberos authentication (SASL GSSAPI) for Quorate.
 *
 * @module
 */

export { kerberos } from "./kerberos.ts";
export type { KerberosOptions } from "./options.ts";
