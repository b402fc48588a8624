import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@quorate/core";
import { Schedule } from "@quorate/schedule";
import { openDatabase } from "./database.ts";
import { makeReport } from "./nightly-report.ts";

/** Every second, to keep the example short. A real nightly job would use "0 3 * * *" and a `timeZone`. */
const cron = "* * * * * *";

/** Three processes share a schedule, each with its own client. Only one of them builds the report. */
export async function main(servers: string): Promise<void> {
  const database = await openDatabase();
  const morning = new AbortController();
  const fleet = ["web-1", "web-2", "web-3"].map(async (name) => {
    await using client = await connect(servers);
    const schedule = new Schedule(client, "/schedules/nightly-report", { cron, id: name });
    await schedule.run(
      async (run) => {
        const outcome = await makeReport(run, database, async (signal) => {
          console.log(`${name} is computing the report`);
          await sleep(200, undefined, { signal });
          return 4_711;
        });
        console.log(`${name}: ${outcome}`);
        morning.abort();
      },
      { signal: morning.signal },
    );
  });
  await Promise.all(fleet);
  console.log(await database.query("select name, total from reports"));
  await database.close();
}
