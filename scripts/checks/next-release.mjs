// @ts-check
/** The next release according to the changesets in the current directory. */
import { readFileSync } from "node:fs";
import getReleasePlan from "@changesets/get-release-plan";
import { currentVersion, readPackages } from "../release/packages.mjs";

/** Returns undefined if there is nothing to release. Throws if a changeset is invalid. */
export async function nextRelease() {
  const plan = await getReleasePlan(process.cwd());
  const releases = plan.releases.filter(({ type }) => type !== "none");
  const version = releases[0]?.newVersion;
  if (version === undefined) return undefined;

  const current = currentVersion();
  const problems = readPackages()
    .map(({ manifest }) => manifest.name)
    .filter((name) => releases.find((release) => release.name === name)?.newVersion !== version)
    .map((name) => `${name} must get version ${version} too: see "fixed" in .changeset/config.json`);
  const hasMajor = plan.changesets.some((changeset) => changeset.releases.some(({ type }) => type === "major"));
  if (!hasMajor && Number.parseInt(version, 10) !== Number.parseInt(current, 10)) {
    problems.push(
      `the next version must keep the major version of ${current} without a major changeset, got ${version}`,
    );
  }
  if (readFileSync("CHANGELOG.md", "utf8").includes(`## ${current} (unreleased)`)) {
    problems.push(`${current} is not published yet: update its entry in CHANGELOG.md instead of adding a changeset`);
  }
  return { version, changesets: plan.changesets, problems };
}
