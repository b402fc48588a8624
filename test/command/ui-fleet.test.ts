import { once } from "node:events";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Group } from "@quorate/liveness";
import { Mutex, ReadWriteLock } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { describe, expect, inject, test } from "vitest";
import { z } from "zod";
import { eventually } from "../support/eventually.ts";
import { hasChromium, type InspectorPage, useInspector } from "./support/page.ts";
import { quorate } from "./support/quorate.ts";

/** Counts the comparisons of the page's sorts. */
const countComparisons = `{
  const { compare } = new Intl.Collator("en", { numeric: true });
  window.comparisons = 0;
  Object.defineProperty(Intl.Collator.prototype, "compare", { value: (a, b) => (comparisons++, compare(a, b)) });
}`;

describe.skipIf(!hasChromium)("a fleet in Chromium", () => {
  let client: Client;
  let path: string;
  let ui: InspectorPage;
  const resign = new AbortController();

  useInspector(async (scene) => {
    ({ client, path } = scene);
    const registry = new ServiceRegistry(client, { basePath: `${path}/services` });
    for (let n = 10; n < 25; n++) {
      const id = `pod-${n}`;
      await registry.register({ name: "orders", id, address: `10.4.1.${n}`, port: 80 });
      await new Group(client, `${path}/groups/orders`).join(id);
      await new ReadWriteLock(client, `${path}/catalog`, { id }).read.acquire();
    }
    await registry.register({ name: "mail", id: "a", address: "10.5.1.10", port: 80 });
    await registry.register({ name: "mail", id: "b", address: "10.5.1.9", port: 80 });
    for (const [index, id] of ["feed-a", "feed-b"].entries()) {
      const latch = new LeaderLatch(client, `${path}/leaders/feed`, { id });
      // Closing the client ends the run with an error.
      latch.run(async (term) => void (await (index === 0 ? once(resign.signal, "abort") : term.ended))).catch(() => {});
      await eventually(async () => expect(await latch.participants()).toHaveLength(index + 1));
    }
    ui = await scene.open(["--allow-changes", "--path", path]);
  });

  const textsOf = (selector: string): Promise<string[]> => ui.page.locator(selector).allTextContents();

  async function expectTexts(selector: string, texts: readonly unknown[]): Promise<void> {
    await eventually(async () => expect(await textsOf(selector)).toEqual(texts));
  }

  async function filter(view: "Now" | "Over time", text: string): Promise<void> {
    await ui.open(view);
    await ui.page.getByRole("heading", { level: 1, name: view === "Now" ? /problem/ : /history/ }).waitFor();
    await ui.page.getByRole("searchbox").fill(text);
  }

  test("the history says when its record starts", async () => {
    await ui.open("Over time");
    await expectTexts("main > p.muted", ["No ownership changes were recorded in this period."]);
    await ui.page.getByText("recorded since").waitFor();
  });

  test("a term's length is an upper bound unless the inspector saw the handover", async () => {
    await ui.open("Now");
    await expectTexts("#leader .holds", [expect.stringMatching(/^feed-a≤ \d/)]);
    resign.abort();
    await expectTexts("#leader .holds", [expect.stringMatching(/^feed-b\d/)]);
    await ui.open("Over time");
    await expectTexts(".changes li", [expect.stringMatching(/feed-a .* after ≤ \d/)]);
  });

  test("the filter shows a process beyond the first ones of a row", async () => {
    await filter("Now", "pod-24");
    for (const section of ["#service", "#group", "#lock"])
      await expectTexts(section, [expect.stringContaining("pod-24")]);
  });

  test("the history's filter selects lanes and recent changes", async () => {
    for (const id of ["invoice", "refund"]) {
      await using _lease = await new Mutex(client, `${path}/${id}`, { id: `${id}-pod` }).acquire();
      await filter("Now", id);
      await expectTexts("#lock .holds .name", [`${id}-pod`]);
    }
    await filter("Over time", "refund-pod");
    await expectTexts(".lanes h2", [`${path}/refund`]);
    await expectTexts(".changes .path", [`${path}/refund`]);
  });

  test("a service's instances are sorted by address", async () => {
    await filter("Now", "services/mail");
    await expectTexts("#service .participant .name", ["10.5.1.9:80", "10.5.1.10:80"]);
  });

  test("draining warns only for the last enabled instance", async () => {
    await filter("Now", "services/mail");
    const dialog = ui.page.getByRole("dialog");
    for (const enabled of [2, 1]) {
      await expectTexts("#service .holds", Array(enabled).fill(expect.any(String)));
      await ui.page.getByRole("button", { name: "Drain…" }).first().click();
      const text = await dialog.innerText();
      await dialog.getByRole("button", { name: "Drain" }).click();
      await dialog.waitFor({ state: "detached" });
      expect(text.includes("last enabled instance")).toBe(enabled === 1);
    }
  });

  test("a configuration's editor stays open while another is added, and after its own deletion until Cancel", async () => {
    const [added, edited] = [`${path}/config/a`, `${path}/config/b`];
    await client.create(edited, "{}", { parents: true });
    await ui.open("Configuration");
    await ui.page.getByRole("button", { name: "Edit…" }).click();
    await ui.page.getByRole("textbox").fill("[1]");
    await client.create(added, "{}");
    await expectTexts(".children .path", [added, edited]);
    expect(await ui.page.getByRole("textbox").inputValue()).toBe("[1]");
    await client.delete(edited);
    await ui.page.getByText("was deleted or emptied").waitFor();
    expect(await ui.page.getByRole("textbox").inputValue()).toBe("[1]");
    ui.page.once("dialog", (question) => void question.accept());
    await ui.page.getByRole("button", { name: "Cancel" }).click();
    await expectTexts("#config-title .path", [added]);
  });

  test("a configuration comes first while an instance rejects it", async () => {
    const flags = `${path}/config/flags`;
    await client.create(flags, "1", { parents: true });
    await using _watcher = await ConfigWatcher.open(client, flags, { schema: z.number(), report: { id: "pod" } });
    await filter("Now", "");
    await expectTexts("#config li:last-child h3", [flags]);
    await client.set(flags, "true");
    await expectTexts("#config li:first-child h3", [flags]);
    await client.set(flags, "2");
    await expectTexts("#config li:last-child h3", [flags]);
  });

  test("a deleted configuration advises a command that restores it, and offers no change", async () => {
    const limits = `${path}/config/limits`;
    await client.create(limits, "1", { parents: true });
    await using watcher = await ConfigWatcher.open(client, limits, { history: 5, report: { id: "pod" } });
    await watcher.set(2);
    await client.delete(limits);
    await filter("Now", "");
    await ui.page.getByRole("link", { name: "missing znode" }).click();
    await ui.page.getByRole("list", { name: "Versions" }).getByRole("button").last().click();
    await ui.page.getByText(/Restore version 0 from the history with quorate --connect \S+ config rollback /).waitFor();
    expect(await ui.page.getByRole("button", { name: /Roll back|Edit/ }).count()).toBe(0);
    await quorate(["config", "rollback", limits, "0"], { connect: inject("zookeeper").connectString });
    await eventually(() => expect(watcher.value).toBe(1));
    await ui.page.getByRole("button", { name: "Edit…" }).waitFor();
  });

  test("removing many locks takes a linear number of comparisons", async () => {
    const count = 300;
    await ui.page.addInitScript(countComparisons);
    await ui.page.reload();
    await filter("Now", "/by-key/");
    await using batch = await connect(inject("zookeeper").connectString);
    await batch.create(`${path}/by-key`, null, { parents: true });
    await Promise.all(Array.from({ length: count }, (_, key) => new Mutex(batch, `${path}/by-key/${key}`).acquire()));
    await expectTexts("#lock-title", [`Locks ${count}`]);
    expect(await ui.page.evaluate("comparisons")).toBeGreaterThan(0);
    await ui.page.evaluate("comparisons = 0");
    await batch.close();
    await ui.page.locator("#lock").waitFor({ state: "detached" });
    expect(await ui.page.evaluate("comparisons")).toBeLessThan(30 * count);
  });
});
