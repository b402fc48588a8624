import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";

await using client = await connect(process.env["QUORATE_CONNECT"] ?? "127.0.0.1:2181");
const mutex = new Mutex(client, "/locks/reports");

await mutex.run(
  async (lease) => {
    console.log(`holding the lock, fencing token ${lease.fencingToken}`);
    if (!(await client.exists("/reports"))) await client.create("/reports");
    lease.assertHeld(); // throws LeaseLostError if the lock may have been lost
    // A fenced write: the server applies it only while this process holds the lock.
    await lease.transaction().create("/reports/report-", "done", { mode: "persistent-sequential" }).commit();
  },
  { timeoutMs: 30_000 }, // limits the wait for the lock, not the callback
);

console.log(await client.children("/reports"));
