import { createRequire } from "node:module";
import { UnsupportedError } from "@quorate/core";

/** The used part of the npm package `kerberos`. Tokens are in base64. */
export interface Binding {
  readonly GSS_MECH_OID_KRB5: number;
  initializeClient(service: string, options: { mechOID: number; principal?: string }): Promise<SecurityContext>;
}

export interface SecurityContext {
  readonly username: string | null;
  readonly contextComplete: boolean;
  step(token: string): Promise<string | null>;
  wrap(message: string): Promise<string>;
  unwrap(token: string): Promise<string>;
}

/**
 * Loads the peer dependency.
 *
 * @throws UnsupportedError if it is not installed or not compiled
 */
export function loadBinding(): Binding {
  try {
    // A bundle in CommonJS has no import.meta.url.
    return createRequire(import.meta.url ?? __filename)("kerberos") as Binding;
  } catch (cause) {
    throw new UnsupportedError(
      "Kerberos needs the npm package kerberos, which is not installed or cannot be loaded: install kerberos@7 or kerberos@8 (without its prebuilt binary, this requires a C++ compiler and the headers in libkrb5-dev); with npm 12 or later, then run `npm install-scripts approve kerberos` and `npm rebuild kerberos`",
      { op: "kerberos", cause },
    );
  }
}
