import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { chown, mkdtemp, rm, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { findPgBouncer, findPostgres } from "../../../scripts/environment/postgresql.mjs";
import { RunningProcess } from "../../support/process/running-process.ts";

export interface PostgresServer extends AsyncDisposable {
  readonly url: string;
  /** Resolves with the rows as `psql` prints them, without headers. */
  query(sql: string): Promise<string>;
}

/** PostgreSQL and PgBouncer do not run as root, so root runs them as the user `nobody`. */
const user = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined;

/** Starts a PostgreSQL server on loopback, with its data in a temporary directory. */
export async function startPostgres(): Promise<PostgresServer> {
  const programs = findPostgres();
  if (programs === undefined) throw new Error("PostgreSQL is missing: run node scripts/test-environment.mjs up");
  const cwd = await mkdtemp(join(tmpdir(), "quorate-postgresql-"));
  const run = async (program: string, ...args: readonly string[]): Promise<string> => {
    const options = { cwd, env: { LC_ALL: "C", PGDATA: "data" }, ...user };
    return (await promisify(execFile)(join(programs, program), args, options)).stdout.trim();
  };
  const remove = (): Promise<void> => rm(cwd, { recursive: true, force: true });
  try {
    const password = randomUUID();
    await writeFile(join(cwd, "password"), password);
    if (user !== undefined) for (const path of [cwd, join(cwd, "password")]) await chown(path, user.uid, user.gid);
    await run("initdb", "--no-sync", "--username=test", "--auth=password", "--pwfile=password");
    const port = await freePort();
    const settings = `-h 127.0.0.1 -p ${port} -k '' -c fsync=off`;
    await run("pg_ctl", "start", "--wait", "--log=log", `--options=${settings}`);
    const url = `postgresql://test:${password}@127.0.0.1:${port}/postgres`;
    return {
      url,
      query: (sql) => run("psql", "--no-psqlrc", "--no-align", "--tuples-only", `--command=${sql}`, url),
      async [Symbol.asyncDispose]() {
        await run("pg_ctl", "stop", "--mode=immediate");
        await remove();
      },
    };
  } catch (error) {
    await remove();
    throw error;
  }
}

export interface PgBouncer extends AsyncDisposable {
  readonly url: string;
}

/** Starts PgBouncer on loopback, in transaction mode, in front of this server. */
export async function startPgBouncer(server: PostgresServer): Promise<PgBouncer> {
  const program = findPgBouncer();
  if (program === undefined) throw new Error("PgBouncer is missing: run node scripts/test-environment.mjs up");
  const cwd = await mkdtemp(join(tmpdir(), "quorate-pgbouncer-"));
  const url = new URL(server.url);
  const databases = `[databases]\npostgres = host=127.0.0.1 port=${url.port}`;
  url.port = String(await freePort());
  const settings = [
    `${databases}\n[pgbouncer]\npool_mode = transaction`,
    `listen_addr = 127.0.0.1\nlisten_port = ${url.port}\nunix_socket_dir =`,
    "auth_type = plain\nauth_file = users\n",
  ];
  await writeFile(join(cwd, "pgbouncer.ini"), settings.join("\n"));
  await writeFile(join(cwd, "users"), `"${url.username}" "${url.password}"\n`);
  if (user !== undefined) await chown(cwd, user.uid, user.gid);
  const running = new RunningProcess(program, [...(user === undefined ? [] : ["--user=nobody"]), "pgbouncer.ini"], {
    cwd,
  });
  const stop = async (): Promise<void> => {
    await running[Symbol.asyncDispose]();
    await rm(cwd, { recursive: true, force: true });
  };
  try {
    await running.waitForOutput("process up");
    return { url: url.href, [Symbol.asyncDispose]: stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** PostgreSQL and PgBouncer do not accept port 0. */
async function freePort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return port;
}
