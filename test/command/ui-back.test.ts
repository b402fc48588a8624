import { type Client, connect } from "@quorate/core";
import { Group } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import type { Locator, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { hasChromium, type InspectorPage, openInspector } from "./support/page.ts";

const numbers = (count: number): number[] => Array.from({ length: count }, (_, index) => 100 + index);

describe.skipIf(!hasChromium)("navigation in quorate ui", () => {
  let server: EmbeddedServer;
  let client: Client;
  let ui: InspectorPage;
  let page: Page;

  beforeAll(async () => {
    server = await EmbeddedServer.start();
    client = await connect(server.connectString);
    await client.create("/many");
    await Promise.all(numbers(190).map((n) => client.create(`/many/hit${n}`)));
    await Promise.all(numbers(70).map((n) => new Mutex(client, `/locks/l${n}`).acquire()));
    for (const name of ["a", "b"])
      await Promise.all(numbers(8).map((n) => new Group(client, `/groups/${name}`).join(`${name}${n}`)));
    ui = await openInspector(server.connectString, [], { viewport: { width: 1280, height: 800 } });
    page = ui.page;
  });

  afterAll(async () => {
    await ui?.[Symbol.asyncDispose]();
    await client?.close();
    await server?.[Symbol.asyncDispose]();
  });

  const visit = (hash: string): Promise<unknown> => page.goto(new URL(hash, page.url()).href);
  const topOf = async (link: Locator): Promise<number> => (await link.boundingBox())?.y ?? Number.NaN;
  const nextFrames = (): Promise<unknown> =>
    page.evaluate("new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))");

  /** Scrolls in steps, so that the browser renders each row on the way, as it does for a user. */
  async function wheelTo(link: Locator): Promise<void> {
    await link.waitFor();
    await nextFrames();
    while ((await topOf(link)) > 770) {
      await page.evaluate("void (window.scrolled = new Promise((resolve) => (onscrollend = resolve)))");
      await page.mouse.wheel(0, 500);
      await page.evaluate("scrolled.then(() => {})");
    }
  }

  /** Opens the link and goes back. Resolves with the number of pixels that the link has moved on the screen. */
  async function shiftAfterBack(link: Locator, meanwhile?: () => Promise<unknown>): Promise<number> {
    await wheelTo(link);
    const top = await topOf(link);
    // Unlike `link.click()`, this never scrolls.
    await page.mouse.click(((await link.boundingBox())?.x ?? 0) + 8, top + 8);
    await page.getByRole("region", { name: "Children" }).waitFor();
    await meanwhile?.();
    await page.goBack();
    await link.and(page.locator(":focus")).waitFor();
    await nextFrames();
    return Math.abs((await topOf(link)) - top);
  }

  test("Back shows a distant search result at the same height", async () => {
    await visit("#tree?q=hit");
    expect(await shiftAfterBack(page.locator(".children a").nth(150))).toBeLessThan(1);
  });

  test('Back to "Now" restores the expanded lists, the focus and the height, although a row was added', async () => {
    await visit("#now");
    await page.locator("#lock").getByRole("button", { name: "Show 60 more" }).click();
    await page.locator("#group li", { hasText: "/groups/b" }).getByRole("button", { name: "and 2 more" }).click();
    await page.locator(".sessions summary").click();
    await page.evaluate("scrollTo(0, 0)");
    const member = page.locator("#group").getByRole("link", { name: "b107" });
    const addRow = async (): Promise<void> => {
      await new Mutex(client, "/locks/added").acquire();
      await ui.open("Now");
      await page.getByRole("heading", { name: "Locks 71" }).waitFor();
      await page.goBack();
      await page.getByRole("region", { name: "Children" }).waitFor();
    };
    expect(await shiftAfterBack(member, addRow)).toBeLessThan(1);
    expect(await page.locator("#lock .rows > li").count()).toBe(71);
    expect(await page.locator("#group button").allTextContents()).toEqual(["and 2 more"]);
    expect(await page.locator(".sessions[open]").count()).toBe(1);
  });

  test('Back to "Over time" restores the expanded list, the focus and the height', async () => {
    await visit("#time?unchanged=1");
    await page.locator(".lanes > .more").click();
    expect(await shiftAfterBack(page.locator(".lanes").getByRole("link", { name: "/locks/l160" }))).toBeLessThan(1);
  });

  test("Back to a link to a row returns to the link that was followed from there", async () => {
    await visit("#tree");
    await visit("#now/locks/l100?row=lock");
    await page.locator(".linked:focus").waitFor();
    expect(await shiftAfterBack(page.locator("#group").getByRole("link", { name: "/groups/b" }))).toBeLessThan(1);
  });

  test("following a link with the keyboard draws no focus ring around the page", async () => {
    await visit("#now");
    await page.locator("#group").getByRole("link", { name: "/groups/a" }).press("Enter");
    await page.getByRole("region", { name: "Children" }).waitFor();
    expect(await page.evaluate("getComputedStyle(document.querySelector('main')).outlineStyle")).toBe("none");
  });

  test('Back to "Now" restores the page of dead letters', async () => {
    const queue = new Queue(client, "/mail", { codec: "bytes" });
    for (const n of numbers(101)) {
      await queue.put(Buffer.from("mail"));
      await (await queue.take()).deadLetter({ reason: `reason ${n}` });
    }
    await visit("#now");
    const row = page.locator("#queue");
    await row.getByText("reason 200").waitFor();
    await row.getByRole("button", { name: "Show 95 more" }).click();
    await row.getByRole("button", { name: /older/i }).click();
    await row.getByText("reason 100").waitFor();
    await page.evaluate("scrollTo(0, 0)");
    expect(await shiftAfterBack(row.getByRole("link", { name: "/mail", exact: true }))).toBeLessThan(1);
    expect(await row.getByText("reason 100").count()).toBe(1);
  });

  test("a reload ignores a history entry that an earlier release has written", async () => {
    await visit("#tree/many");
    await page.evaluate("history.replaceState({ pages: 1, scrollY: 0 }, '')");
    await page.reload();
    await page.getByRole("link", { name: "hit100" }).waitFor();
  });
});
