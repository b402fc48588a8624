import { type Client, connect } from "@quorate/core";
import { Shards } from "@quorate/shards";
import { Queue } from "@quorate/sync";
import type { Page } from "playwright-core";
import { beforeAll, describe, expect, inject, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { sleep } from "../support/sleep.ts";
import { hasChromium, type InspectorPage, useInspector } from "./support/page.ts";

describe.skipIf(!hasChromium)("dead letters and shard owners in quorate ui", () => {
  let client: Client;
  let path: string;
  let queue: Queue<string>;
  let ui: InspectorPage;
  let page: Page;

  const order = (number: number): string => `order-${String(number).padStart(3, "0")}`;
  const filter = (text: string): Promise<void> => page.getByRole("searchbox").fill(text);
  const press = (name: string): Promise<void> => page.locator("#queue").getByRole("button", { name }).click();
  const expectOrders = (...numbers: number[]): Promise<unknown> =>
    eventually(async () =>
      expect(await page.locator("#queue .failure code").allInnerTexts()).toEqual(numbers.map((n) => `"${order(n)}"`)),
    );
  const downFrom = (first: number, length: number): number[] => Array.from({ length }, (_, index) => first - index);

  useInspector(async (scene) => {
    ({ client, path } = scene);
    queue = new Queue<string>(client, `${path}/orders`);
    await queue.putMany(downFrom(150, 150).toReversed().map(order));
    for (let number = 1; number <= 150; number++) await (await queue.take()).deadLetter({ reason: `card ${number}.` });
    ui = await scene.open(["--allow-changes", "--path", path], { viewport: { width: 1280, height: 800 } });
    ({ page } = ui);
  });

  test("Older and Newer page through all dead letters, 100 at a time", async () => {
    await expectOrders(...downFrom(150, 5));
    // Older would skip the rows that are not shown yet.
    expect(await page.getByRole("button", { name: "Older" }).count()).toBe(0);
    await press("Show 95 more");
    await press("Older");
    await expectOrders(...downFrom(50, 50));
    await page.getByText("101 to 150 of 150").waitFor();
    await press("Newer");
    await expectOrders(...downFrom(150, 100));
  });

  test("Enter on Older and on Newer keeps the focus at the last and the first page", async () => {
    for (const [name, range] of [
      ["Older", "101 to 150 of 150"],
      ["Newer", "1 to 100 of 150"],
    ] as const) {
      await page.getByRole("button", { name }).press("Enter");
      await page.getByText(range).waitFor();
      expect(await page.locator("button:focus:enabled").allInnerTexts()).toEqual([name]);
      expect(await page.getByRole("button", { name }).isDisabled()).toBe(true);
    }
  });

  test("one request finds the queues and the pages that match a filter", async () => {
    const routes = new Set<string>();
    page.on("request", (request) => {
      const { pathname, searchParams } = new URL(request.url());
      if (searchParams.get("text") === "card") routes.add(pathname);
    });
    await filter("card");
    await press("Show 95 more");
    await press("Older");
    await expectOrders(...downFrom(50, 50));
    expect([...routes]).toHaveLength(1);
  });

  test("the filter lists only the matching dead letters, and offers no action on the hidden ones", async () => {
    await filter("order-120");
    await expectOrders(120);
    expect(await page.locator("#queue button").allInnerTexts()).toEqual(["Retry…", "Discard…"]);
  });

  test("the filter finds a dead letter older than the newest 100 by its payload, and Retry moves it back", async () => {
    await filter("ORDER-011");
    await expectOrders(11);
    await page.locator(".failure").getByText("card 11.").waitFor();
    await ui.confirm("Retry…", "Retry");
    await expectOrders();
    await client.sync(path, { quorum: true });
    expect(await queue.stats()).toMatchObject({ ready: 1, failed: 149 });
  });

  test("the filter finds a dead letter older than the newest 100 by its job id, and Discard deletes it", async () => {
    const [oldest] = await queue.failed.list();
    await filter(oldest?.jobId ?? "");
    await expectOrders(1);
    await ui.confirm("Discard…", "Discard");
    await expectOrders();
    await client.sync(path, { quorum: true });
    expect((await queue.failed.list())[0]?.reason).toBe("card 2.");
  });

  test("a new dead letter does not turn the page after the last page was emptied", async () => {
    await filter("");
    await press("Show 95 more");
    await press("Older");
    await page.getByText(/^101 to/).waitFor();
    const all = await queue.failed.list();
    await Promise.all(all.slice(0, -100).map(({ id }) => queue.failed.delete(id)));
    await expectOrders(...downFrom(150, 100));
    // An earlier test has moved this item back into the queue.
    await (await queue.take()).deadLetter();
    await page.getByText("1 to 100 of 101").waitFor();
    await page.locator("#queue [aria-busy=false]").waitFor();
    await expectOrders(11, ...downFrom(150, 99));
  });

  describe("with long payloads", () => {
    const reasons = (): Promise<string[]> => page.locator("#queue .failure > p:nth-child(2)").allInnerTexts();

    beforeAll(async () => {
      const invoices = new Queue<object>(client, `${path}/invoices`);
      for (const [length, invoice, reason] of [
        [330, "INV-7731", "declined"],
        [5_000, "INV-9000", "upload failed"],
      ] as const) {
        await invoices.put({ note: "x".repeat(length), order: invoice });
        await (await invoices.take()).deadLetter({ reason });
      }
    });

    test("the filter finds a dead letter by a part of its payload that the page does not show", async () => {
      await filter("INV-7731");
      await eventually(async () => expect(await reasons()).toEqual(["declined"]));
    });

    test("the filter `failed` matches only the dead letters that contain the word", async () => {
      await filter("failed");
      await eventually(async () => expect(await reasons()).toEqual(["upload failed"]));
    });

    test("the filter names the queues whose payloads it has not fully searched, also if it has matches", async () => {
      for (const text of ["INV-9000", "INV-7731"]) {
        await filter(text);
        await eventually(async () =>
          expect(await page.locator(".unsearched").allInnerTexts()).toEqual([
            expect.stringContaining(`Not fully searched: 1 dead letter in ${path}/invoices.`),
          ]),
        );
      }
    });

    test("the filter says that it is searching, and waits for a search that outlasts a refresh", async () => {
      await page.route(/dead-letters\?/, (route) => sleep(3_500).then(() => route.continue()));
      onTestFinished(() => page.unrouteAll({ behavior: "ignoreErrors" }));
      await filter("inv-773");
      await page.getByText("searching the dead letters").waitFor();
      await eventually(async () => expect(await reasons()).toEqual(["declined"]));
      await page.getByText("searching the dead letters").waitFor({ state: "detached" });
    });

    test("the filter reports a failed search of the dead letters instead of no matches", async () => {
      await page.route(/dead-letters\?/, (route) => route.fulfill({ status: 502 }));
      onTestFinished(() => page.unrouteAll());
      await filter("absent");
      await eventually(async () =>
        expect(await page.locator(".unsearched, .nothing").allInnerTexts()).toEqual([
          "Cannot search the dead letters: the inspector responded with status 502",
        ]),
      );
    });
  });

  test('a filter without matches links to the same search in "Tree"', async () => {
    await client.create(`${path}/a&b`, "shared value");
    await filter("a&b");
    const link = page.locator(".nothing").getByRole("link");
    await eventually(async () => expect(await link.count()).toBe(1));
    await link.click();
    await page.getByRole("link", { name: `${path}/a&b` }).waitFor();
    await ui.open("Now");
  });

  test("marks the old session, and lists each shard once, if two members have the same id", async () => {
    await using other = await connect(inject("zookeeper").connectString);
    const stop = new AbortController();
    const runs = [client, other].map((member) =>
      new Shards(member, `${path}/shards`, { count: 12, id: "worker" }).run(
        ({ signal }) => new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve())),
        { signal: stop.signal },
      ),
    );
    try {
      // Only the newest member with an id gets shards.
      await filter("worker");
      await eventually(async () =>
        expect(await page.locator(".shards .age").allInnerTexts()).toEqual(["old session, 0 shards", "12 shards"]),
      );
    } finally {
      stop.abort();
      await Promise.all(runs);
    }
  });
});
