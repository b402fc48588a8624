export interface Database {
  /** `$1`, `$2`, ... in `sql` stand for `parameters`. */
  query<Row>(sql: string, parameters?: readonly (string | number)[]): Promise<readonly Row[]>;
  close(): Promise<void>;
}

/** Connects to DATABASE_URL. If it is not set, runs an in-memory PostgreSQL in this process. */
export async function openDatabase(url: string | undefined = process.env["DATABASE_URL"]): Promise<Database> {
  const database = url === undefined ? await embedded() : await remote(url);
  await database.query(`
    create table if not exists reports (
      name text primary key,
      day date not null default '-infinity',
      total bigint not null default 0,
      token bigint not null default 0
    )`);
  await database.query("insert into reports (name) values ('sales') on conflict do nothing");
  return database;
}

async function embedded(): Promise<Database> {
  const { PGlite } = await import("@electric-sql/pglite");
  const database = new PGlite();
  return {
    query: async <Row>(sql: string, parameters: readonly (string | number)[] = []) =>
      (await database.query<Row>(sql, [...parameters])).rows,
    close: () => database.close(),
  };
}

async function remote(url: string): Promise<Database> {
  const { Pool } = await import("pg");
  const pool = new Pool({ connectionString: url });
  pool.on("error", (error) => console.error(error.message)); // or a closed idle connection ends the process
  return {
    query: async <Row>(sql: string, parameters: readonly (string | number)[] = []) =>
      (await pool.query(sql, [...parameters])).rows as Row[],
    close: () => pool.end(),
  };
}
