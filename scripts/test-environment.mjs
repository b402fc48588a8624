// @ts-check
/**
 * Prepares this machine for the tests that need a ZooKeeper cluster, and cleans up after them.
 *
 *   node scripts/test-environment.mjs up     prints KEY=VALUE lines (and nothing else) on stdout for the tests'
 *                                            environment; with --docker-only it prepares Docker and the image, but no
 *                                            other releases or clients
 *   node scripts/test-environment.mjs down   removes the containers and networks of the run named by
 *                                            QUORATE_TEST_RUN, of all runs without it; with --stop-docker also the
 *                                            dockerd that `up` started
 */
import { prepareDocker, stopDocker } from "./environment/docker.mjs";
import { prepareImage } from "./environment/image.mjs";
import { prepareKerberos } from "./environment/kerberos.mjs";
import { removeLeftovers } from "./environment/leftovers.mjs";
import { installPeers } from "./environment/peers.mjs";
import { installPgBouncer, installPostgres } from "./environment/postgresql.mjs";
import { preparePromtool } from "./environment/promtool.mjs";
import { prepareReleases } from "./environment/releases.mjs";
import { EnvironmentError, log } from "./environment/shell.mjs";

async function up() {
  await prepareDocker();
  const environment = await prepareImage();
  if (!process.argv.includes("--docker-only")) {
    Object.assign(environment, await prepareReleases());
    await installPeers();
    await installPostgres();
    await installPgBouncer();
    await preparePromtool();
    await prepareKerberos();
  }
  const runId = process.env["QUORATE_TEST_RUN"] ?? `${process.pid}-${Math.floor(performance.timeOrigin)}`;
  for (const [name, value] of Object.entries({ ...environment, QUORATE_TEST_RUN: runId }))
    console.log(`${name}=${value}`);
}

async function down() {
  await removeLeftovers(process.env["QUORATE_TEST_RUN"]);
  if (process.argv.includes("--stop-docker")) await stopDocker();
}

const commands = { up, down };
const command = commands[/** @type {keyof typeof commands} */ (process.argv[2] ?? "")];
if (command === undefined) {
  log("usage: node scripts/test-environment.mjs up [--docker-only] | down [--stop-docker]");
  process.exit(64);
}
try {
  await command();
} catch (error) {
  if (!(error instanceof EnvironmentError)) throw error;
  log(error.message);
  process.exitCode = 1;
}
