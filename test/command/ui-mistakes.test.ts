import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { hasChromium, type InspectorPage, openInspector } from "./support/page.ts";

describe.skipIf(!hasChromium)("the inspector after a bad write or a server pause, in Chromium", () => {
  const startedMs = Date.now();
  let server: EmbeddedServer;
  let client: Client;
  let ui: InspectorPage;
  let page: Page;
  let count = 0;

  beforeAll(async () => {
    server = await EmbeddedServer.start();
    client = await connect(server.connectString);
    await client.create("/config", null);
    ui = await openInspector(server.connectString, ["--allow-changes"], { viewport: { width: 1280, height: 800 } });
    page = ui.page;
    await ui.open("Configuration");
  });

  afterAll(async () => {
    await ui?.[Symbol.asyncDispose]();
    await client?.close();
    await server?.[Symbol.asyncDispose]();
  });

  const press = (name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click();

  /** Stores the texts as the versions of a new configuration, and opens its editor. */
  async function editAfter(first: string, ...later: string[]): Promise<string> {
    // A failed test may have left its dialog open.
    await page.keyboard.press("Escape");
    const path = `/config/app-${count++}`;
    await client.create(path, first);
    await using config = await ConfigWatcher.open(client, path, { codec: "text", history: 5 });
    for (const text of later) await config.set(text);
    await page.getByRole("navigation", { name: "Configurations" }).getByText(path, { exact: true }).click();
    await page.locator("#config-title", { hasText: path }).waitFor();
    await page.getByRole("list", { name: "Versions" }).getByRole("button").nth(later.length).waitFor();
    await press("Edit…");
    return path;
  }

  /** Resolves with the text of the error, or of the dialog if the text is accepted. */
  async function save(text: string): Promise<string> {
    await page.getByRole("textbox").fill(text);
    await press("Save…");
    return page.locator(".config-editor [role=alert], dialog[open]").innerText();
  }

  test.each([
    ["name = shop\nlimit: 1\n", "properties"],
    ['{"error":"not found"}', "JSON"],
    ["[name: shop\nlimit: 1\n", "JSON"],
    ["name\nlimit: 1\n", "plain text"],
  ])("Save requires a choice of format after %j has replaced YAML as %s", async (bad, format) => {
    const [good, repaired] = ["name: shop\nlimit: 1\n", "name: shop\nlimit: 2\n"];
    const path = await editAfter(good, bad);
    const stored = async (): Promise<string> => Buffer.from((await client.get(path)).data ?? []).toString();
    expect(await page.locator(".config-editor").innerText()).toContain(
      `The current text looks like ${format}, but the previous one like YAML.`,
    );
    await page.getByRole("textbox").fill(repaired);
    expect(await page.getByRole("button", { name: "Save…" }).isDisabled()).toBe(true);
    await page.getByRole("combobox", { name: "Format" }).selectOption("yaml");
    expect(await save("name = shop\nlimit: 2\n")).toContain("Not saved: the text is not valid yaml");
    expect(await stored()).toBe(bad);
    await page.getByRole("textbox").fill(repaired);
    await ui.confirm("Save…", "Save");
    expect(await stored()).toBe(repaired);
  });

  test("Save warns if the chosen format is that of the bad write before a repair", async () => {
    await editAfter("a: 1", '{"error":"not found"}', "a: 2");
    await page.getByRole("combobox", { name: "Format" }).selectOption("json");
    expect(await save('{"a":3}')).toContain("The format changes from YAML to JSON.");
  });

  test("an open editor requires a choice of format after another client writes another format", async () => {
    const path = await editAfter("a: 1", "a: 2");
    await page.getByRole("textbox").fill("a: 3");
    const button = page.getByRole("button", { name: "Save…" });
    expect(await button.isDisabled()).toBe(false);
    await client.set(path, '{"error":"not found"}');
    await page.getByText("Version 2 was saved while you were editing").waitFor();
    expect(await page.locator(".config-editor option:checked").textContent()).toBe("Choose…");
    expect(await button.isDisabled()).toBe(true);
  });

  test("Roll back removes the advice to roll back from an open editor", async () => {
    const path = await editAfter("city: Bonn", "city: Köln");
    await client.set(path, Buffer.from("city: Zürich", "latin1"));
    await page.getByText("Version 2 was saved while you were editing").waitFor();
    expect(await save("city: Bern")).toContain("roll it back first");
    await ui.confirm("Roll back to version 1…", "Roll back");
    await page.getByText("Version 3 was saved while you were editing").waitFor();
    expect(await page.locator(".config-editor").innerText()).not.toContain("roll it back first");
    expect(await page.getByRole("textbox").inputValue()).toBe("city: Bern");
  });

  test("Edit… focuses the start of the text, and a return to the open editor does not", async () => {
    await editAfter("a: 1");
    await page.getByRole("textbox").waitFor();
    await page.keyboard.type("b");
    expect(await page.getByRole("textbox").inputValue()).toBe("ba: 1");
    await ui.open("Now");
    await page.getByRole("heading", { level: 1, name: /problem/ }).waitFor();
    await ui.open("Configuration");
    await page.locator("textarea").waitFor();
    expect(await page.locator("textarea:focus").count()).toBe(0);
  });

  test("the banner dates the data no later than the last response of a frozen server", async () => {
    server.freeze();
    onTestFinished(() => server.thaw());
    const frozenMs = Date.now();
    // The page subscribes again, and so gets an update before the client has detected the freeze.
    await page.evaluate("setTimeout(() => document.dispatchEvent(new Event('visibilitychange')), 500)");
    // The banner can appear one update before the one that has the time of the last response.
    await page.getByText("The inspector is disconnected from ZooKeeper.").waitFor();
    const shownMs = Date.parse((await page.locator(".outage time").getAttribute("datetime")) ?? "");
    expect(shownMs).toBeGreaterThan(startedMs);
    expect(shownMs).toBeLessThanOrEqual(frozenMs);
  });
});
