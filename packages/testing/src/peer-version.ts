import { createRequire } from "node:module";

/**
 * Describes an optional peer that is older than `minimum`. The manifest accepts any version, because npm rejects the
 * whole install for a mismatch, even if the project never uses that peer with Quorate.
 */
export function findVersionProblem(name: string, minimum: string): string | undefined {
  try {
    // A bundle in CommonJS has no import.meta.url.
    const { version } = createRequire(import.meta.url ?? __filename)(`${name}/package.json`) as { version: string };
    if (version.localeCompare(minimum, "en", { numeric: true }) >= 0) return undefined;
    return `the npm package ${name} must be version ${minimum} or later, got ${version}`;
  } catch {
    // The package is bundled, or it is missing, which its import reports.
    return undefined;
  }
}
