/** Loads the package that runs servers, for development. It is larger than all the rest, and commands that only talk to servers do not need it. */
export async function loadTesting(): Promise<typeof import("@quorate/testing")> {
  // oxlint-disable-next-line no-restricted-imports -- the one place: see ARCHITECTURE.md
  return import("@quorate/testing");
}
