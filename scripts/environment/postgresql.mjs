// @ts-check
import { existsSync, readdirSync } from "node:fs";
import { delimiter, join } from "node:path";
import { disableService, install } from "./packages.mjs";

/** Debian and Ubuntu keep the server's programs out of PATH, in a directory for each version. */
const versions = "/usr/lib/postgresql";

/** The directory with the programs of the PostgreSQL server, if this machine has them. */
export function findPostgres() {
  const ofDebian = existsSync(versions) ? readdirSync(versions).map((version) => join(versions, version, "bin")) : [];
  const directories = [...ofDebian, ...(process.env["PATH"] ?? "").split(delimiter)];
  return directories.find((directory) => existsSync(join(directory, "initdb")));
}

export async function installPostgres() {
  if (findPostgres() !== undefined) return;
  await install([["initdb", "postgresql"]], "PostgreSQL is missing, and the test of the fencing example needs it");
}

/** The path of PgBouncer, if this machine has it. Debian keeps it out of an ordinary user's PATH. */
export function findPgBouncer() {
  const directories = [...(process.env["PATH"] ?? "").split(delimiter), "/usr/sbin"];
  return directories.map((directory) => join(directory, "pgbouncer")).find((path) => existsSync(path));
}

export async function installPgBouncer() {
  if (findPgBouncer() !== undefined) return;
  await install([["pgbouncer", "pgbouncer"]], "PgBouncer is missing, and the test of the fencing example needs it");
  await disableService("pgbouncer");
}
