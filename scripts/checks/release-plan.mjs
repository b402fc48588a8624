// @ts-check
/** Checks that the packages can be published as they are, and that the changesets lead to one correct next version. */
import { exitOnProblems } from "../release/commands.mjs";
import { currentVersion, releaseProblems } from "../release/packages.mjs";
import { nextRelease } from "./next-release.mjs";

const next = await nextRelease();
exitOnProblems([...releaseProblems(), ...(next?.problems ?? [])]);
console.log(next === undefined ? `${currentVersion()}, no changesets` : `${currentVersion()} -> ${next.version}`);
