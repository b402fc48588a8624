import { randomUUID } from "node:crypto";
import { type Client, connect } from "@quorate/core";
import { Schedule, type ScheduledRun, type ScheduleOptions } from "@quorate/schedule";
import { afterEach, beforeEach, describe, expect, inject, test } from "vitest";
import { eventually } from "../support/eventually.ts";

const { members } = inject("zookeeper");
let path: string;
let clients: Client[];
let stop: AbortController;
let running: Promise<void>[];

beforeEach(() => {
  path = `/schedules-${randomUUID()}/report`;
  clients = [];
  running = [];
  stop = new AbortController();
});

afterEach(async () => {
  stop.abort();
  await Promise.allSettled(running);
  await Promise.all(clients.map((client) => client.close()));
});

/** Starts another participant, connected to the next server. */
async function start(options: ScheduleOptions, callback: (run: ScheduledRun, id: string) => unknown): Promise<Client> {
  const id = `p${clients.length}`;
  const client = await connect(members[clients.length % members.length] as string);
  clients.push(client);
  running.push(new Schedule(client, path, { id, ...options }).run((run) => callback(run, id), { signal: stop.signal }));
  return client;
}

describe("Schedule", () => {
  test("executes each run on one of several processes, and leaves only its state znode behind", async () => {
    const ran: string[] = [];
    for (let count = 0; count < 3; count++) {
      await start({ every: "500ms", catchUp: "all" }, ({ at }, id) => ran.push(`${at.toISOString()} ${id}`));
    }
    await eventually(() => ran.length >= 6);
    stop.abort();
    await Promise.all(running);
    const [client] = clients as [Client];
    const history = await new Schedule(client, path, { every: "500ms" }).history();
    expect(history.map(({ at, by }) => `${at.toISOString()} ${by}`)).toEqual(ran.toReversed());
    expect(history.map(({ outcome }) => outcome)).toEqual(ran.map(() => "done"));
    const times = history.map(({ at }) => at.getTime());
    expect(times).toEqual(times.map((_, index) => (times[0] as number) - index * 500));
    expect(await client.children(path)).toEqual(["state"]);
  });

  test("repeats a run on another process if the first client closes during the run", async () => {
    const ran: string[] = [];
    const options = { every: "500ms", onInterrupted: "rerun" } as const;
    const first = await start(options, async ({ at, signal }, id) => {
      ran.push(`${at.toISOString()} ${id}`);
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
    });
    await eventually(() => ran.length === 1);
    await start(options, ({ at }, id) => ran.push(`${at.toISOString()} ${id}`));
    const [outcome] = await Promise.all([Promise.allSettled(running.slice(0, 1)), first.close()]);
    expect(outcome).toMatchObject([{ status: "rejected", reason: { code: "CLOSED" } }]);
    await eventually(() => ran.length > 1);
    const [before = "", after] = ran;
    expect(after).toBe(before.replace("p0", "p1"));
  });
});
