import { missing, peerNames } from "./peers.ts";

/** Vitest's global setup: prints a warning for each missing client, whose tests are skipped. */
export default function setup(): void {
  for (const name of peerNames) {
    const remedy = missing(name);
    if (remedy !== undefined) console.warn(`interop: ${name} is missing, its tests are skipped; ${remedy}`);
  }
}
