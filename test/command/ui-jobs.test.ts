import type { Client } from "@quorate/core";
import { readSchedule, Schedule } from "@quorate/schedule";
import { Queue } from "@quorate/sync";
import type { Locator } from "playwright-core";
import { describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { hasChromium, type InspectorPage, useInspector } from "./support/page.ts";

describe.skipIf(!hasChromium)("queues and schedules in quorate ui", () => {
  let client: Client;
  let path: string;
  let ui: InspectorPage;

  useInspector(async (scene) => {
    ({ client, path } = scene);
    ui = await scene.open(["--allow-changes", "--path", path], {
      viewport: { width: 390, height: 844 },
    });
  });

  const queueNamed = (name: string): Queue<Uint8Array> => new Queue(client, `${path}/${name}`, { codec: "bytes" });
  const rowOf = (kind: string, name: string): Locator =>
    ui.page.locator(`#${kind} li`, { has: ui.page.getByRole("heading", { name: new RegExp(name) }) });

  async function fail(queue: Queue<Uint8Array>, data: string | Uint8Array, reason: string): Promise<void> {
    await queue.put(Buffer.from(data));
    await (await queue.take()).deadLetter({ reason });
  }

  async function reasonsIn(queue: Queue<Uint8Array>): Promise<unknown> {
    await client.sync(path, { quorum: true });
    return (await queue.failed.list()).map(({ reason }) => reason);
  }

  /** @param meanwhile runs while the dialog is open */
  async function confirm(within: Locator, verb: string, meanwhile?: () => Promise<unknown>): Promise<void> {
    await within.getByRole("button", { name: `${verb}…` }).click();
    const dialog = ui.page.getByRole("dialog");
    await dialog.waitFor();
    await meanwhile?.();
    await dialog.getByRole("button", { name: verb }).click();
    // If the change fails, the dialog stays open and shows the reason.
    await eventually(async () => expect(await dialog.allInnerTexts()).toEqual([]));
  }

  test("shows payloads and reasons as text, and discards one item, retries one and retries all", async () => {
    const queue = queueNamed("mail");
    await fail(queue, "<img src=x onerror=alert(1)>", "<b>no</b> such\u202euser");
    await fail(queue, new Uint8Array([0xff, 0x00]), "undecodable");
    await fail(queue, "x".repeat(500_000), "y".repeat(2_000));
    await fail(queue, "", "last");
    const row = rowOf("queue", "mail");
    for (const text of [
      "<img src=x onerror=alert(1)>",
      "<b>no</b> such\\u202euser",
      "binary ff 00",
      "open 488.3 KiB",
    ]) {
      await row.getByText(text).waitFor();
    }
    expect(await ui.page.evaluate("document.documentElement.scrollWidth - innerWidth")).toBeLessThanOrEqual(0);

    await confirm(row.locator(".failure", { hasText: "yyy" }), "Discard");
    await confirm(row.locator(".failure", { hasText: "undecodable" }), "Retry");
    expect(await reasonsIn(queue)).toEqual(["<b>no</b> such\u202euser", "last"]);
    await row.locator(".legend", { hasText: "2 failed" }).waitFor();
    await confirm(row, "Retry all");
    expect(await reasonsIn(queue)).toEqual([]);
    expect(await queue.stats()).toMatchObject({ ready: 3 });
  });

  test("folds a long list, and Discard all keeps an item that fails while the dialog is open", async () => {
    const queue = queueNamed("invoices");
    await queue.putMany(Array.from({ length: 110 }, () => Buffer.from("1")));
    await Promise.all(Array.from({ length: 110 }, async () => (await queue.take()).deadLetter({ reason: "early" })));
    const row = rowOf("queue", "invoices");
    await row.locator(".legend", { hasText: "110 failed" }).waitFor();
    await row.getByRole("button", { name: "Show 95 more" }).click();
    await row.getByText("1 to 100 of 110").waitFor();
    await confirm(row, "Discard all", async () => {
      await fail(queue, "2", "too late");
      await row.getByText("too late").waitFor();
    });
    expect(await reasonsIn(queue)).toEqual(["too late"]);
  });

  test("pauses, triggers and resumes a schedule, and shows a failed run's error", async () => {
    const schedule = new Schedule(client, `${path}/backup`, { cron: "0 0 1 1 *" });
    const stop = new AbortController();
    const running = schedule.run(() => Promise.reject(new Error("<i>disk</i> full")), { signal: stop.signal });
    const row = rowOf("schedule", "backup");
    try {
      await confirm(row, "Pause");
      await row.getByText("paused since").waitFor();
      expect(await schedule.isPaused()).toBe(true);
      await confirm(row, "Trigger");
      await row.locator(".failure").getByText("<i>disk</i> full").waitFor();
      expect(await schedule.history()).toMatchObject([{ triggered: true, outcome: "failed" }]);
    } finally {
      stop.abort();
      await running;
    }
    await confirm(row, "Trigger");
    await row.getByText("1 triggered run waiting").waitFor();
    await confirm(row, "Resume");
    await row.getByRole("button", { name: "Pause…" }).waitFor();
    expect(await readSchedule(client, `${path}/backup`)).not.toHaveProperty("pausedAt");
  });

  test("shows no next run for a schedule whose processes are gone", async () => {
    const stop = new AbortController();
    await new Schedule(client, `${path}/orphan`, { every: "1s" }).run(() => stop.abort(), { signal: stop.signal });
    const schedule = rowOf("schedule", "orphan").locator(".schedule");
    await eventually(async () => expect(await schedule.innerText()).toMatch(/overdue/));
    expect(await schedule.innerText()).not.toMatch(/next in|due now/);
  });
});
