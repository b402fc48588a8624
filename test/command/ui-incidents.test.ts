import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import type { Locator, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { hasChromium, type InspectorPage, openInspector } from "./support/page.ts";

describe.skipIf(!hasChromium)("quorate ui during an incident", () => {
  let server: EmbeddedServer;
  let client: Client;
  let ui: InspectorPage;
  let page: Page;

  beforeAll(async () => {
    server = await EmbeddedServer.start();
    client = await connect(server.connectString);
    ui = await openInspector(server.connectString, ["--allow-changes", "--blocked-after", "1s"], {
      permissions: ["clipboard-read", "clipboard-write"],
    });
    ({ page } = ui);
  });

  afterAll(async () => {
    await ui?.[Symbol.asyncDispose]();
    await client?.close();
    await server?.[Symbol.asyncDispose]();
  });

  async function visit(fragment: string): Promise<void> {
    await page.goto(new URL(fragment, page.url()).href);
  }

  async function storeWithHistory(path: string, text: string): Promise<void> {
    await using config = await ConfigWatcher.open(client, path, { codec: "text", history: 5, default: "" });
    await config.set(text);
  }

  test("rolls back a configuration that is not UTF-8, and says why it cannot show that version", async () => {
    await storeWithHistory("/config/latin", "Köln");
    await client.set("/config/latin", Buffer.from("Zürich", "latin1"));
    await visit("#config/config/latin");
    const reason = page.getByText(/^Version 1 cannot be shown: .*UTF-8/);
    await reason.waitFor();
    expect(await page.getByRole("button", { name: "Edit…" }).count()).toBe(0);
    await page.getByRole("list", { name: "Versions" }).getByRole("button").last().click();
    await ui.confirm("Roll back to version 0", "Roll back");
    expect(Buffer.from((await client.get("/config/latin")).data ?? []).toString()).toBe("Köln");
    await page.getByText(/^version 2\b/).waitFor();
    await reason.waitFor();
    expect(await page.getByText("too long").count()).toBe(0);
  });

  test("shows how to restore a deleted configuration that no watcher reports, also after a reload", async () => {
    await storeWithHistory("/config/deleted", "a");
    await visit("#config/config/deleted");
    await page.getByRole("button", { name: "Edit…" }).waitFor();
    await client.delete("/config/deleted");
    const command = page.locator("code", { hasText: "config rollback /config/deleted 0x" });
    await command.waitFor();
    await page.reload();
    await command.waitFor();
    expect(await page.getByRole("button", { name: "Edit…" }).count()).toBe(0);
  });

  test("mentions the Format menu when it rejects a text in the detected format", async () => {
    await client.create("/config/limits", '{"a":1}', { parents: true });
    await visit("#config/config/limits");
    await page.locator("#config-title", { hasText: "limits" }).getByRole("button", { name: "Edit…" }).click();
    await page.getByRole("textbox", { name: /^Text of/ }).fill("no limit");
    await page.getByRole("button", { name: "Save…" }).click();
    expect(await page.getByRole("alert").innerText()).toContain("Format menu");
    page.once("dialog", (dialog) => void dialog.accept());
    await page.getByRole("button", { name: "Cancel" }).click();
  });

  async function blockLock(owner: Client, path: string, waiters: number): Promise<void> {
    await new Mutex(owner, path).acquire();
    for (let index = 0; index < waiters; index++) new Mutex(owner, path).acquire().catch(() => {});
  }

  test("shows the whole command for a blocked mutex with a long path, and copies it", async () => {
    await using owner = await connect(server.connectString);
    await blockLock(owner, `/locks/${"long-".repeat(30)}name`, 1);
    await visit("#now");
    const problems = page.getByRole("region", { name: "Problems" });
    const force = problems.locator("code", { hasText: "--force" });
    await problems.getByRole("button", { name: "Copy" }).nth(1).click();
    await page.getByText("Copied").waitFor();
    expect(await page.evaluate("navigator.clipboard.readText()")).toBe(await force.textContent());
    const hiddenPx = "[...document.querySelectorAll('.command code')].map((one) => one.scrollWidth - one.clientWidth)";
    expect(await page.evaluate(hiddenPx)).toEqual([0, 0]);
    expect(await page.evaluate("document.documentElement.scrollWidth <= innerWidth")).toBe(true);
  });

  test("expands the waiters of a lock", async () => {
    await using owner = await connect(server.connectString);
    await blockLock(owner, "/locks/crowded", 10);
    await visit("#now");
    const row = page.locator("#lock li", { hasText: "/locks/crowded" });
    await row.getByRole("button", { name: "and 4 more" }).click();
    await eventually(async () => expect(await row.locator(".participant.waits").count()).toBe(10));
  });

  async function lead(path: string): Promise<Client> {
    const leader = await connect(server.connectString);
    await new LeaderLatch(leader, path).terms().next();
    await visit("#now");
    await page.locator("#leader li", { hasText: path }).locator(".participant").waitFor();
    return leader;
  }

  test("has a row for a removed election while it counts as a problem", async () => {
    await (await lead("/removed/leader")).close();
    await page.getByRole("heading", { name: "Elections without a leader" }).waitFor();
    await client.delete("/removed", { recursive: true });
    await page.reload();
    await page.getByRole("region", { name: "Problems" }).getByRole("link", { name: "/removed/leader" }).click();
    await page.locator("#leader .linked").getByText("quorate check does not report it").waitFor();
  });

  test("keeps the end of a leadership in the recent changes while locks are busy", async () => {
    await (await lead("/billing/leader")).close();
    await page
      .locator("#leader li", { hasText: "/billing/leader" })
      .locator(".participant")
      .waitFor({ state: "detached" });
    await using owner = await connect(server.connectString);
    await Promise.all(Array.from({ length: 25 }, (_, key) => new Mutex(owner, `/busy/${key}`).acquire()));
    await page.locator(".tile", { hasText: "25 held" }).waitFor();
    await owner.close();
    await ui.open("Over time");
    const changes = page.locator(".changes li");
    await eventually(async () =>
      expect(await changes.filter({ hasText: "/busy/" }).count()).toBeGreaterThanOrEqual(20),
    );
    expect(await changes.filter({ hasText: "/billing/leader" }).count()).toBe(1);
  });

  test("keeps a forced release in the recent changes while another lock is busy", async () => {
    await visit("#time?q=/shop/&unchanged=1");
    const rowsOf = (name: string): Locator => page.locator(".changes li", { hasText: `/shop/${name}` });
    const hold = (name: string): Promise<unknown> =>
      client.create(`/shop/${name}/a-lock-`, name, { mode: "ephemeral-sequential", parents: true });
    await hold("forced");
    await page.locator('.bar[title^="forced:"]').waitFor();
    await client.delete("/shop/forced", { recursive: true });
    await rowsOf("forced").waitFor();
    // Readers hold a lock together, so one step ends many holds.
    const readers = Array.from({ length: 25 }, () =>
      client.create("/shop/busy/a__READ__", "busy", { mode: "ephemeral-sequential", parents: true }),
    );
    await Promise.all(readers);
    await eventually(async () => expect(await page.locator('.bar[title^="busy:"]').count()).toBe(25));
    await client.delete("/shop/busy", { recursive: true });
    await eventually(async () => expect(await page.locator('.bar.lasts[title^="busy:"]').count()).toBe(0));
    expect([await rowsOf("forced").count(), await rowsOf("busy").count()]).toEqual([1, 19]);
  });

  test("Back in the tree restores the expanded list, the position and the focus", async () => {
    await client.create("/big");
    await Promise.all(Array.from({ length: 250 }, (_, index) => client.create(`/big/n${1000 + index}`)));
    await visit("#tree/big");
    await page.getByRole("button", { name: "Show more" }).click();
    const child = page.locator(".children").getByRole("link", { name: "n1230" });
    await child.scrollIntoViewIfNeeded();
    const position = await child.boundingBox();
    await child.click();
    await page.getByText("No children.").waitFor();
    await page.goBack();
    await eventually(async () => expect(await child.boundingBox()).toEqual(position));
    expect(await page.locator(":focus").allTextContents()).toEqual(["n1230"]);
  });

  test("the tree says only that a missing znode does not exist", async () => {
    await visit("#tree/absent");
    await page.getByText("/absent does not exist.", { exact: true }).waitFor();
    expect(await page.getByText(/No children|NO_NODE/).count()).toBe(0);
  });

  test("the tree ignores a slash after the path, and has no advice for programs", async () => {
    await client.create("/slash/child", null, { parents: true });
    await visit("#tree/slash/");
    await page.locator(".children").getByRole("link", { name: "child" }).waitFor();
    await visit("#tree/slash/..");
    expect(await page.locator(".znode .trouble").innerText()).toMatch(/^path .*got "\/slash\/\.\."$/);
  });
});
