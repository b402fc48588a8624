/**
 * Loads the package that runs development servers. It is larger than all the others together, and most commands do not
 * need it.
 */
export async function loadTesting(): Promise<typeof import("@quorate/testing")> {
  // oxlint-disable-next-line no-restricted-imports -- the one place: see ARCHITECTURE.md
  return import("@quorate/testing");
}
