// @ts-check
/**
 * Runs all tests in the two lanes of vitest.config.ts, side by side. One vitest takes one project after the other, so the processor would idle
 * while a project waits for servers.
 *
 *   node scripts/test-lanes.mjs                  every project
 *   node scripts/test-lanes.mjs <argument>...    one run of vitest with these arguments
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { PassThrough } from "node:stream";

const args = process.argv.slice(2);

/**
 * @param {"waiting" | "computing"} [lane]
 * @param {PassThrough} [held] takes the output instead of the terminal
 */
async function vitest(lane, held) {
  const output = held === undefined ? "inherit" : "pipe";
  const env = { ...process.env, QUORATE_TEST_LANE: lane };
  const child = spawn("vitest", ["run", ...args], { env, stdio: ["ignore", output, output] });
  for (const stream of [child.stdout, child.stderr]) stream?.on("data", (chunk) => held?.write(chunk));
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  const [status] = await once(child, "close");
  if (status !== 0) process.exitCode = status ?? 1;
}

// Ctrl-C reaches the whole process group, and vitest needs time to stop its servers.
process.on("SIGINT", () => {});

if (args.length > 0) await vitest();
else {
  // The second lane prints after the first, so that the reports do not mix.
  const held = new PassThrough();
  await Promise.all([vitest("waiting").then(() => held.pipe(process.stdout)), vitest("computing", held)]);
}
