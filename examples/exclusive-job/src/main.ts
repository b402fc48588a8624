import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";

async function main() {
  const client = await connect(process.env["QUORATE_CONNECT"] ?? "127.0.0.1:2181");
  try {
    await new Mutex(client, "/locks/reports").run(async (lease) => {
      console.log(`holding the lock, fencing token ${lease.fencingToken}`);
      if (!(await client.exists("/reports"))) await client.create("/reports");
      // A fenced write: the server applies it only while this process holds the lock.
      await lease.transaction().create("/reports/report-", "done", { mode: "persistent-sequential" }).commit();
    });
    console.log(await client.children("/reports"));
  } finally {
    await client.close();
  }
}

void main();
