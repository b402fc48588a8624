import { type Client, connect } from "@quorate/core";
import { Group } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { Queue } from "@quorate/sync";
import { FaultProxy } from "@quorate/testing";
import type { Locator, Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, describe, expect, inject, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { hasChromium, type InspectorPage, openInspector } from "./support/page.ts";

const suffixes = ["x2x4z", "k8m2p", "q7w9r"];
const pods = suffixes.map((suffix) => `billing-reconciler-canary-7d9f8c6b5d-${suffix}:1`);

describe.skipIf(!hasChromium)("the appearance of quorate ui in Chromium", () => {
  const stop = new AbortController();
  let client: Client;
  let proxy: FaultProxy;
  let path: string;
  let ui: InspectorPage;
  let page: Page;

  beforeAll(async () => {
    const { connectString, members } = inject("zookeeper");
    client = await connect(connectString);
    path = await ownPath(client);
    await client.create(`${path}/config/limits`, `{"url":"${"long".repeat(50)}"}`, { parents: true });
    const { hostname, port } = new URL(`tcp://${members[0]}`);
    proxy = await FaultProxy.listen({ target: { host: hostname, port: Number(port) } });
    ui = await openInspector(proxy.connectString, ["--allow-changes", "--path", path], { timezoneId: "Asia/Kolkata" });
    page = ui.page;
    for (const id of pods) {
      await new Group(client, `${path}/workers`).join(id);
      new Mutex(client, `${path}/invoices`, { id }).acquire({ signal: stop.signal }).catch(() => undefined);
      for (const name of ["workers", "invoices"]) await row(name).getByText(id).first().waitFor();
    }
  });

  beforeEach(async () => {
    await page.setViewportSize({ width: 1280, height: 800 });
    await ui.open("Now");
  });

  afterAll(async () => {
    stop.abort();
    await ui?.[Symbol.asyncDispose]();
    await proxy?.close();
    await client?.close();
  });

  const row = (name: string): Locator => page.locator("#lock, #group").locator("li", { hasText: `${path}/${name}` });

  /** Calls a function in the page. It is a string, because the tests are compiled without the types of the DOM. */
  function mapElements<Result>(selector: string, source: string): Promise<Result[]> {
    return page.evaluate(`[...document.querySelectorAll(${JSON.stringify(selector)})].map(${source})`);
  }

  test("shortens a pod's name in the middle, and keeps the full name for copying and searching", async () => {
    const drawn = await mapElements<string>(
      "#group .name",
      `(name) => [...name.childNodes].map((part) => part.data ?? (part.offsetWidth < 20 ? "…" : part.textContent)).join("")`,
    );
    expect(drawn.sort()).toEqual(suffixes.map((suffix) => `billing-rec…8c6b5d-${suffix}:1`).sort());
    const copied = await mapElements<string>(
      "#group .name",
      "(name) => (getSelection().selectAllChildren(name), getSelection().toString())",
    );
    expect(copied.sort()).toEqual([...pods].sort());
    expect(await page.evaluate(`getSelection().empty(), find("${pods[0]}")`)).toBe(true);
  });

  test("uses the singular in a tile that counts one", async () => {
    await new Queue(client, `${path}/mail`).put("hello");
    const registry = new ServiceRegistry(client, { basePath: `${path}/services` });
    await using _registration = await registry.register({ name: "orders", address: "127.0.0.1", port: 80 });
    const tile = (hasText: string): Promise<string | null> => page.locator(".tile .number", { hasText }).textContent();
    expect([await tile("1 item"), await tile("1 instance")]).toEqual(["1 item queued", "1 instance"]);
  });

  test("says what the tile and the heading count after the last locks are released", async () => {
    const root = await ownPath(client);
    const leases = await Promise.all(["a", "b"].map((name) => new Mutex(client, `${root}/${name}`).acquire()));
    await using own = await openInspector(inject("zookeeper").connectString, ["--path", root]);
    const counts = (): Promise<string[]> =>
      own.page.locator('.tile:has-text("Locks") .number, #lock h2').allTextContents();
    await eventually(async () => expect(await counts()).toEqual(["2 held", "Locks 2"]));
    await Promise.all(leases.map((lease) => lease.release()));
    await eventually(async () =>
      expect(await counts()).toEqual(["0 held", "Locks 0 in use, 2 just released or removed"]),
    );
  });

  test("names the zone of each time in each view", async () => {
    for (const view of ["Now", "Tree", "Configuration"] as const) {
      await ui.open(view);
      await eventually(async () => {
        const times = await page.locator("main time").allTextContents();
        expect(times.length, view).toBeGreaterThan(0);
        for (const time of times) expect(time, view).toMatch(/\d\d:\d\d:\d\d GMT\+5:30$/);
        return true;
      });
    }
  });

  test("keeps the filter in the URL, for a reload and the back button", async () => {
    const field = page.getByRole("searchbox");
    await field.pressSequentially("/workers");
    expect(new URL(page.url()).hash).toBe("#now?q=%2Fworkers");
    await page.reload();
    await row("workers").waitFor();
    expect([await field.inputValue(), await row("invoices").count()]).toEqual(["/workers", 0]);
    await page.goBack();
    await row("invoices").waitFor();
    expect(await field.inputValue()).toBe("");
  });

  test("opens a shared link to a search, returns to it from a result, and opens a link without a search", async () => {
    const name = "what?q=a&b #1";
    await client.create(`${path}/${name}`, "the data");
    await page.goto("about:blank");
    await page.context().clearCookies();
    await page.goto(`${ui.serving.stdout.trim()}#tree?q=workers`);
    await page.getByRole("region", { name: "Results" }).getByRole("link").first().click();
    await page.getByRole("region", { name: "Children" }).waitFor();
    await page.goBack();
    await page.getByRole("region", { name: "Results" }).waitFor();
    expect(await page.getByRole("searchbox").inputValue()).toBe("workers");
    await page.goto(new URL(`#tree${path}/${encodeURIComponent(name)}`, page.url()).href);
    await page.getByText("the data").waitFor();
  });

  test("gives each holder one colour in the timeline and its legend, also after a reload", async () => {
    for (const id of pods) {
      await using _lease = await new Mutex(client, `${path}/ledger`, { id }).acquire();
      await row("ledger").locator(".holds", { hasText: id }).waitFor();
    }
    await ui.open("Over time");
    await page.getByLabel("Include unchanged").check();
    const legend = async (): Promise<Map<string, string>> => {
      await page.getByRole("region", { name: "Legend" }).getByRole("listitem").nth(2).waitFor();
      const source = "(item) => [item.textContent, getComputedStyle(item.firstChild).backgroundColor]";
      return new Map(await mapElements<[string, string]>(".holders li", source));
    };
    for (const colorScheme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme });
      const colours = await legend();
      expect(new Set(pods.map((id) => colours.get(id))).size).toBe(3);
      const source = "(bar) => [bar.title.split(': ')[0], getComputedStyle(bar).backgroundColor]";
      const bars = await mapElements<[string, string]>(".bar", source);
      expect(bars.length).toBeGreaterThan(1);
      for (const [id, colour] of bars) expect(colour).toBe(colours.get(id));
      await page.reload();
      expect(await legend()).toEqual(colours);
    }
    expect(await page.getByLabel("Include unchanged").isChecked()).toBe(true);
  });

  test("draws an action as a button with a focus ring, and large enough for a finger on a phone", async () => {
    await row("invoices").locator(".holds").focus();
    await page.keyboard.press("Tab");
    const [style] = await mapElements<string[]>(
      "button:focus-visible",
      "(button) => ['borderColor', 'backgroundColor', 'outlineStyle'].map((name) => getComputedStyle(button)[name])",
    );
    const opaque = expect.stringMatching(/^rgb\(/);
    expect(style).toEqual([opaque, opaque, "solid"]);
    await page.setViewportSize({ width: 390, height: 800 });
    expect((await row("invoices").getByRole("button").first().boundingBox())?.height).toBeGreaterThanOrEqual(44);
  });

  test.each([360, 390])("cuts off no waiter and nothing else on a phone that is %i px wide", async (width) => {
    await page.setViewportSize({ width, height: 800 });
    for (const [hash, shown] of [
      ["now", "#lock .waits"],
      ["time?unchanged=1", ".bar"],
      [`tree${path}/config/limits`, ".znode pre"],
      ["config", ".difference"],
    ] as const) {
      await page.goto(new URL(`#${hash}`, page.url()).href);
      await page.locator(shown).first().waitFor();
      const cutOff = await mapElements<string | false>(
        "body *:not(.bar, .bar *, .track)",
        `(one) => (one.getBoundingClientRect().right > innerWidth ||
          (getComputedStyle(one).overflowX !== "visible" && one.scrollWidth > one.clientWidth)) && one.outerHTML`,
      );
      expect(cutOff.filter(Boolean), hash).toEqual([]);
    }
  });

  test("disables each action with a reason while the servers are unreachable, and keeps an edit", async () => {
    const button = (name: string): Locator => page.getByRole("button", { name, exact: true });
    const reason = "Changes are disabled until the connection is restored.";
    async function duringOutage(...names: string[]): Promise<void> {
      for (const name of names) await button(name).and(page.locator(":enabled")).waitFor();
      proxy.mode = "refuse";
      proxy.cut();
      try {
        await page.locator("main.stale").waitFor();
        for (const name of names) {
          expect([await button(name).isDisabled(), await button(name).getAttribute("title")]).toEqual([true, reason]);
        }
        await page.locator("dialog, body:not(:has(dialog)) .outage").getByText(reason).waitFor();
      } finally {
        proxy.mode = "pass";
      }
      for (const name of names) await button(name).and(page.locator(":enabled")).waitFor();
    }
    await row("invoices").getByRole("button").click();
    await duringOutage("Send request");
    await button("Cancel").click();
    await page.getByRole("searchbox").fill("/invoices");
    await duringOutage("Request release…");
    await ui.open("Configuration");
    await button("Edit…").click();
    await page.getByRole("textbox").fill("{}");
    await duringOutage("Save…");
    expect(await page.getByRole("textbox").inputValue()).toBe("{}");
  });

  test("greys out each view and stops the timeline while the servers are unreachable", async () => {
    const holderColour = (): Promise<string[]> =>
      mapElements("#lock .holds", "(chip) => getComputedStyle(chip).backgroundColor");
    await row("invoices").waitFor();
    const [live] = await holderColour();
    proxy.mode = "refuse";
    proxy.cut();
    const warning = page.getByRole("status").filter({ hasText: "may be out of date" });
    await warning.waitFor();
    expect(await holderColour()).not.toContain(live);
    await page.goto(new URL("#time?unchanged=1", page.url()).href);
    expect(await page.locator(".scale > :last-child").getAttribute("datetime")).toBe(
      await warning.locator("time").getAttribute("datetime"),
    );
    for (const [view, heading] of [
      ["Tree", "Data"],
      ["Configuration", "limits"],
    ] as const) {
      await ui.open(view);
      await page.getByRole("region", { name: heading }).getByText("Not available until").waitFor();
    }
    proxy.mode = "pass";
    await page.locator("main:not(.stale) .difference").waitFor();
  });
});
