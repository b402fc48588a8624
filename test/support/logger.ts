import type { Logger } from "@quorate/core";

/** A logger that calls the given functions for their levels, and discards the other levels. */
export function testLogger<Levels extends Partial<Logger>>(levels: Levels): Logger & Levels {
  return { debug() {}, info() {}, warn() {}, error() {}, ...levels };
}

/** The warnings of a program that conflicts with another version of itself. */
export const mixedVersions: RegExp = /also in use as|still has the spec|no "initial"|get no shards until/;
