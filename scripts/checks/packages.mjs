// @ts-check
/** Packs every package, and checks the tarball's exports and the resolution of its types. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkPackage, createPackageFromTarballData } from "@arethetypeswrong/core";
import { problemKindInfo } from "@arethetypeswrong/core/problems";
import { publint } from "publint";
import { formatMessage } from "publint/utils";

const directory = mkdtempSync(join(tmpdir(), "quorate-packages-"));
try {
  execFileSync(process.execPath, ["scripts/pack-all.mjs", directory], { stdio: ["ignore", "ignore", "inherit"] });
  for (const file of readdirSync(directory)) {
    const tarball = readFileSync(join(directory, file));
    const problems = [...(await exportProblems(tarball)), ...(await typeProblems(tarball))];
    for (const problem of problems) console.error(`${file}: ${problem}`);
    if (problems.length > 0) process.exitCode = 1;
  }
} finally {
  rmSync(directory, { recursive: true });
}

/** @param {Buffer} tarball */
async function exportProblems(tarball) {
  const { messages, pkg } = await publint({ pack: { tarball: new Uint8Array(tarball).buffer }, strict: true });
  return messages.map((message) => formatMessage(message, pkg) ?? message.code);
}

/** @param {Buffer} tarball */
async function typeProblems(tarball) {
  const result = await checkPackage(createPackageFromTarballData(tarball));
  if (!result.types) return [];
  return result.problems.map(
    ({ kind, ...where }) => `${problemKindInfo[kind].shortDescription} ${JSON.stringify(where)}`,
  );
}
