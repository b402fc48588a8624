import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { Mutex, Semaphore } from "@quorate/lock";
import { Schedule } from "@quorate/schedule";
import { Queue } from "@quorate/sync";
import type { Locator, Page } from "playwright-core";
import { describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { hasChromium, type InspectorPage, useInspector } from "./support/page.ts";

describe.skipIf(!hasChromium)("quorate ui with 100 problems", () => {
  let client: Client;
  let path: string;
  let ui: InspectorPage;
  let page: Page;

  const queueNamed = (name: string): Queue<string> => new Queue(client, `${path}/queues/${name}`);
  const problems = (): Locator => page.getByRole("region", { name: "Problems" });
  const dialog = (): Locator => page.locator("dialog[open]");
  const press = (within: Locator, name: string): Promise<void> =>
    within.getByRole("button", { name, exact: true }).first().click();
  const times = (count: number, make: (index: number) => Promise<unknown>): Promise<unknown> =>
    Promise.all(Array.from({ length: count }, (_, index) => make(index)));

  async function fail(queue: Queue<string>, value: string, reason: string): Promise<void> {
    await queue.put(value);
    await (await queue.take()).deadLetter({ reason });
  }

  async function filter(text: string): Promise<void> {
    await ui.open("Now");
    await page.getByRole("searchbox").fill(text);
  }

  useInspector(async (scene) => {
    ({ client, path } = scene);
    await times(40, (index) => fail(queueNamed(`mail-${index}`), `to user ${index}`, "mailbox full"));
    await times(20, (index) => queueNamed(`export-${index}`).put("report"));
    for (const index of [7, 8, 9]) await times(index, () => queueNamed(`export-${index}`).put("report"));
    await times(10, (index) => client.create(`${path}/services/api-${index}`, null, { parents: true }));
    await times(10, (index) => client.create(`${path}/leaders/billing-${index}`, null, { parents: true }));
    await times(20, async (index) => {
      await new Mutex(client, `${path}/locks/account-${index}`, { id: `worker-${index}` }).acquire();
      await client.create(`${path}/locks/account-${index}/waiter-lock-`, "waiter", { mode: "ephemeral-sequential" });
    });
    ui = await scene.open(["--allow-changes", "--path", path, "--stalled-after", "1s", "--blocked-after", "1s"]);
    ({ page } = ui);
    await page.getByRole("heading", { level: 1, name: "100 problems" }).waitFor();
  });

  test("groups the problems by kind, the most severe first, below the filter", async () => {
    expect(await problems().getByRole("heading").allInnerTexts()).toEqual([
      "Services without instances 10",
      "Elections without a leader 10",
      "Queues without progress 20",
      "Blocked locks 20",
      "Queues with dead letters 40",
    ]);
    const [field, list] = [await page.getByRole("searchbox").boundingBox(), await problems().boundingBox()];
    expect(field?.y).toBeLessThan(list?.y ?? 0);
    expect(await page.evaluate("document.documentElement.scrollHeight")).toBeLessThan(5_500);
    await filter("worker-17");
    await eventually(async () =>
      expect(await problems().getByRole("link").allInnerTexts()).toEqual([`${path}/locks/account-17`]),
    );
  });

  test("shows the worst three of a group, and the number of problems in the tile and the title", async () => {
    await filter("");
    const stalled = problems().locator(".problem-group", { hasText: "Queues without progress" });
    await eventually(async () =>
      expect(await stalled.getByRole("link").allInnerTexts()).toEqual(
        [9, 8, 7].map((index) => `${path}/queues/export-${index}`),
      ),
    );
    await page.locator(".tile", { hasText: "stalled, 10 waiting, and 59 more problems" }).waitFor();
    expect(await page.title()).toBe(`100 problems · ${path} · Quorate`);
  });

  test("links a problem to its row beyond the first rows, and names the row's buttons", async () => {
    await filter("");
    await problems().getByText("“Request release”").first().waitFor();
    const group = problems().locator(".problem-group", { hasText: "“Retry all” or “Discard all”" });
    await press(group, "Show 37 more");
    await group.getByRole("link", { name: "mail-39" }).click();
    const row = page.locator("#queue li:focus", { hasText: "mail-39" });
    await row.getByRole("button", { name: "Discard all…" }).waitFor();
    expect((await row.boundingBox())?.y).toSatisfy((y: number) => y >= 0 && y < 720);
  });

  test("shows the payload and the reason before a discard, and then focuses the next item", async () => {
    await fail(queueNamed("mail-38"), "to ada", "no such user");
    await filter("mail-38");
    await press(page.locator(".failure", { hasText: "to ada" }), "Discard…");
    expect(await dialog().innerText()).toMatch(/Reason\s+no such user\s+Payload\s+"to ada"/);
    await press(dialog(), "Discard");
    await page.getByText("Discarded the item from").waitFor();
    await page.locator(".failure:focus", { hasText: "to user 38" }).waitFor();
  });

  test("reports that it discarded nothing if the item was retried while the dialog was open", async () => {
    await filter("mail-37");
    await page.getByRole("heading", { name: "Queues 1", exact: true }).waitFor();
    await press(page.locator("#queue"), "Discard…");
    await queueNamed("mail-37").failed.retryAll();
    await press(dialog(), "Discard");
    await dialog().getByText("already retried or discarded").waitFor();
    await press(dialog(), "Cancel");
    await page.locator("#queue :focus").waitFor();
  });

  test("keeps a pause that began while the dialog of Resume was open", async () => {
    const schedule = new Schedule(client, `${path}/backup`, { cron: "0 0 1 1 *" });
    const stop = new AbortController();
    const running = schedule.run(() => {}, { signal: stop.signal });
    try {
      await filter("backup");
      await ui.confirm("Pause…", "Pause");
      await press(page.locator("#schedule"), "Resume…");
      await schedule.resume();
      await schedule.pause();
      await press(dialog(), "Resume");
      await dialog().getByText("paused in the meantime").waitFor();
      expect(await schedule.isPaused()).toBe(true);
      await press(dialog(), "Cancel");
    } finally {
      stop.abort();
      await running;
    }
  });

  test("asks again if a version is written while the rollback's dialog is open", async () => {
    await using config = await ConfigWatcher.open(client, `${path}/config/app`, { history: 5, default: {} });
    for (const size of [1, 2]) await config.set({ size });
    await ui.open("Configuration");
    await page.getByRole("list", { name: "Versions" }).getByRole("button").nth(1).click();
    await page.getByRole("button", { name: /^Roll back to/ }).click();
    await config.set({ size: 3 });
    await page.locator(".versions li").nth(2).waitFor();
    await press(dialog(), "Roll back");
    await dialog().getByText("Not applied").waitFor();
    expect((await config.history())[0]?.value).toEqual({ size: 3 });
    await press(dialog(), "Review again");
    await dialog().locator("del", { hasText: '"size": 3' }).waitFor();
    await press(dialog(), "Roll back");
    await page.getByText("Replaced version 2").waitFor();
    await eventually(() => expect(config.value).toEqual({ size: 1 }));
  });

  test("escapes control and bidirectional characters in text, tooltips and dialogs", async () => {
    const lock = `${path}/odd\u202elock`;
    await using _lease = await new Mutex(client, lock, { id: "a\u202eb\u001b\n" }).acquire();
    const expectEscaped = async (): Promise<void> => {
      await page.getByText("a\\u202eb\\u001b").first().waitFor();
      const html = await page.content();
      expect(["\u202e", "\u001b"].filter((one) => html.includes(one))).toEqual([]);
    };
    await filter("odd");
    await press(page.locator("#lock li", { hasText: "odd\\u202elock" }), "Request release…");
    await dialog().waitFor();
    await expectEscaped();
    await press(dialog(), "Cancel");
    await page.evaluate('location.hash = "#time?unchanged=1"');
    await page.locator(".lanes").waitFor();
    await expectEscaped();
  });

  test("draws two lanes for a semaphore of two permits, while a third contender waits and after a hand-over", async () => {
    const semaphore = new Semaphore(client, `${path}/pool`, { limit: 2 });
    const row = page.locator(".lanes li", { hasText: "/pool" });
    await page.evaluate('location.hash = "#time?unchanged=1"');
    const first = await semaphore.acquire();
    await using _second = await semaphore.acquire();
    await row.locator(".bar").nth(1).waitFor();
    // Curator's contender creates its znode first, and then waits until it is within the limit.
    await client.create(`${path}/pool/leases/third-lease-`, "third", { mode: "ephemeral-sequential" });
    await using _later = await new Mutex(client, `${path}/later`).acquire();
    await page.locator(".lanes li", { hasText: "/later" }).waitFor();
    expect(await row.locator(".track").count()).toBe(2);
    await first.release();
    await page.locator(".changes li", { hasText: "/pool" }).waitFor();
    expect(await row.locator(".track").count()).toBe(2);
  });
});
