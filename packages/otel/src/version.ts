/** The version of this package, and of its instrumentation scope. `scripts/set-version.mjs` updates it. */
export const scopeVersion: string = "0.1.0";
