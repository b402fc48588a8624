import type { Auth } from "@quorate/core";
import { codeOf, UsageError } from "./exit-status.ts";

/** The `--kerberos` options. */
export interface KerberosFlags {
  readonly kerberos?: boolean;
  readonly kerberosPrincipal?: string;
  readonly kerberosService?: string;
  readonly kerberosHost?: string;
}

/**
 * Returns the Kerberos identity, if the options request one. Only then is the optional peer loaded.
 *
 * @throws UsageError if `@quorate/kerberos` is not installed; the errors of `kerberos()`
 */
export async function kerberosIdentityOf(flags: KerberosFlags): Promise<Auth | undefined> {
  const options = { principal: flags.kerberosPrincipal, service: flags.kerberosService, host: flags.kerberosHost };
  const isRequested =
    flags.kerberos === true ||
    /^(1|true|yes|on)$/i.test(process.env["QUORATE_KERBEROS"] ?? "") ||
    Object.values(options).some((value) => value !== undefined);
  if (!isRequested) return undefined;
  const { kerberos } = await import("@quorate/kerberos").catch((cause: unknown) => {
    if (codeOf(cause) !== "ERR_MODULE_NOT_FOUND") throw cause;
    throw new UsageError(
      "--kerberos needs two more packages: install @quorate/kerberos as you installed quorate, and kerberos from npm",
      { cause },
    );
  });
  return kerberos(options);
}
