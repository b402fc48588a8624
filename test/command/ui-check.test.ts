import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { Queue } from "@quorate/sync";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { hasChromium, openInspector } from "./support/page.ts";
import { called } from "./support/quorate.ts";

interface Report {
  readonly healthy: boolean;
  readonly problems: readonly { readonly code: string; readonly path: string; readonly message: string }[];
}

const { connectString } = inject("zookeeper");
const thresholds = ["--stalled-after", "1s", "--blocked-after", "1s"];
let client: Client;

beforeAll(async () => {
  client = await connect(connectString);
});

afterAll(() => client?.close());

function check(...args: readonly string[]): ReturnType<typeof called> {
  return called(["check", ...args], { connect: connectString });
}

describe.skipIf(!hasChromium)("quorate ui and quorate check", () => {
  test("report no problem while the recipes work, and the same six after their processes have gone", async () => {
    const path = await ownPath(client);
    // Persistent, so that the servers do not remove them during the test.
    const shards = ["members", 0, 1, 2, 3].map((name) => `work/${name}`);
    for (const directory of ["leaders/billing", "services/orders", ...shards]) {
      await client.create(`${path}/${directory}`, null, { parents: true });
    }
    await using app = await connect(connectString);
    const stop = new AbortController();
    const { signal } = stop;
    const untilLost = (lease: { readonly signal: AbortSignal }): Promise<void> =>
      new Promise((resolve) => lease.signal.addEventListener("abort", () => resolve()));
    const running = [
      new Schedule(app, `${path}/backup`, { every: "1s" }).run(() => {}, { signal }),
      new Shards(app, `${path}/work`, { count: 4 }).run(untilLost, { signal }),
      new LeaderLatch(app, `${path}/leaders/billing`).run(untilLost, { signal }),
    ].map((work) => work.catch(() => {}));
    const registry = new ServiceRegistry(app, { basePath: `${path}/services` });
    await registry.register({ name: "orders", address: "10.0.0.1", port: 80 });
    await new Mutex(client, `${path}/lock`, { id: "<b>anna\u001b[2J" }).acquire();
    await eventually(async () => (await check(path)).stdout === `no problems; checked 5 recipes in ${path}\n`);

    await using ui = await openInspector(connectString, ["--path", path, ...thresholds]);
    const { page } = ui;
    await page.getByRole("heading", { level: 1, name: "No problems" }).waitFor();
    await app.close();
    running.push(new Mutex(client, `${path}/lock`).run(() => {}, { signal }).catch(() => {}));
    const queue = new Queue<number>(client, `${path}/jobs`);
    await Promise.all(Array.from({ length: 300 }, (_, index) => queue.put(index)));
    const list = page.getByRole("region", { name: "Problems" });
    await list.getByText("stalled: 300 items waiting and no consumer").waitFor();
    await list.getByText("no process runs this schedule, and a run is overdue").waitFor();
    for (const text of ["held too long by <b>anna", "4 of 4 shards", "no candidates", "no enabled instance"]) {
      await list.getByText(text).waitFor();
    }
    expect(await page.locator("main").innerText()).not.toContain("next in");

    const [json, text] = [await check(path, "--json", ...thresholds), await check(path, ...thresholds)];
    const { healthy, problems } = JSON.parse(json.stdout) as Report;
    expect([json.status, text.status, healthy]).toEqual([1, 1, false]);
    expect(problems.map((problem) => `${problem.code} ${problem.path.slice(path.length)}`)).toEqual(
      expect.arrayContaining([
        "schedule-no-processes /backup",
        "queue-stalled /jobs",
        "election-no-candidates /leaders/billing",
        "lock-blocked /lock",
        "service-no-instances /services/orders",
        "shards-unowned /work",
      ]),
    );
    await page.getByRole("heading", { level: 1, name: `${problems.length} problems` }).waitFor();
    expect(text.stdout).toContain("Start a consumer.");
    expect(text.stdout).not.toContain("\u001b[2J");

    await queue.take();
    await list.getByText("stalled").waitFor({ state: "detached" });
    stop.abort();
    await Promise.all(running);
  });
});

describe("quorate check", () => {
  test("exits with 3 for a missing path, and with 2 for an invalid threshold or code", async () => {
    const path = await ownPath(client);
    expect((await check(`${path}/missing`)).status).toBe(3);
    expect((await check(path, "--stalled-after", "30")).status).toBe(2);
    expect((await check(path, "--ignore", "everything")).status).toBe(2);
  });

  test("omits the problems that --ignore names", async () => {
    const path = await ownPath(client);
    await client.create(`${path}/leaders/billing`, null, { parents: true });
    expect((await check(path)).status).toBe(1);
    expect((await check(path, "--ignore", "election-no-candidates")).status).toBe(0);
  });

  test("does not report a tree as healthy that it has read only in part", async () => {
    const path = await ownPath(client);
    await client.create(`${path}/secret`, null, { parents: true });
    const truncated = await check(path, "--max-nodes", "1", "--json");
    expect([truncated.status, JSON.parse(truncated.stdout)]).toMatchObject([8, { healthy: false, truncated: true }]);
    await client.setAcl(`${path}/secret`, [{ id: { scheme: "world", id: "anyone" }, perms: 30 }]);
    const denied = await check(path);
    await client.delete(`${path}/secret`);
    expect(denied).toMatchObject({ status: 5, stdout: expect.stringMatching(/^incomplete: /) });
    expect(denied.stderr).toContain(`no permission to read ${path}/secret`);
  });
});
