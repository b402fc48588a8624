import { existsSync } from "node:fs";
import { join } from "node:path";
import type { ZooKeeperEnsemble } from "@quorate/testing";

/** The ZooKeeper releases whose real servers the tests run on. */
export type Release = "3.4" | "3.8" | "3.9" | "3.10";

/** The directory of this unpacked release, if `scripts/test-environment.mjs up` could prepare it. */
export function homeOfRelease(release: Release): string | undefined {
  const directory = process.env["ZOOKEEPER_RELEASES"];
  const home = directory === undefined ? undefined : join(directory, release);
  return home !== undefined && existsSync(home) ? home : undefined;
}

/** The release that each member runs, such as `3.9`. */
export async function releasesOf(ensemble: ZooKeeperEnsemble): Promise<readonly (string | undefined)[]> {
  const responses = await Promise.all(ensemble.members.map(({ id }) => ensemble.fourLetter(id, "srvr")));
  return responses.map((response) => /^Zookeeper version: (\d+\.\d+)\./.exec(response)?.[1]);
}
