import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import type { Page } from "playwright-core";
import { describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { hasChromium, type InspectorPage, useInspector } from "./support/page.ts";

describe.skipIf(!hasChromium)("the repair of a configuration in Chromium", () => {
  const latin1 = Buffer.from("city: Zürich", "latin1");
  let client: Client;
  let root: string;
  let ui: InspectorPage;
  let page: Page;
  let count = 0;

  useInspector(async (scene) => {
    ({ client, path: root } = scene);
    await client.create(`${root}/config`, null, { parents: true });
    ui = await scene.open(["--allow-changes", "--path", root]);
    page = ui.page;
    await ui.open("Configuration");
  });

  const press = (name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click();
  const open = (path: string) => ConfigWatcher.open(client, path, { codec: "text", history: 5, default: "" });

  /** Creates a configuration and selects it. Later texts start a history. */
  async function show(first: string | Buffer, ...later: string[]): Promise<string> {
    // A failed test may have left its dialog open.
    await page.keyboard.press("Escape");
    const path = `${root}/config/app-${count++}`;
    await client.create(path, first);
    for (const text of later) {
      await using config = await open(path);
      await config.set(text);
    }
    await page
      .getByRole("navigation", { name: "Configurations" })
      .getByRole("link", { name: path, exact: true })
      .click();
    await page.locator("#config-title", { hasText: path }).waitFor();
    await page.getByRole("list", { name: "Versions" }).getByRole("button").nth(later.length).waitFor();
    return path;
  }

  async function edit(text: string): Promise<void> {
    await press("Edit…");
    await page.getByRole("textbox", { name: /^Text of/ }).fill(text);
  }

  /** Resolves with the text of the error, or of the dialog if the text is accepted. */
  async function save(): Promise<string> {
    await press("Save…");
    return page.locator(".config-editor [role=alert], dialog[open]").innerText();
  }

  async function textOf(path: string): Promise<string> {
    await client.sync(path, { quorum: true });
    return Buffer.from((await client.get(path)).data ?? []).toString();
  }

  test.each([
    ["a:\n  b: 1\n c: 2\n", "", "YAML", "is empty"],
    ["a:\n  b: 1\n c: 2\n", "a\n  b: 1\n  c: 2\n", "YAML", "is not valid yaml"],
    ['{"a":1,}', "a: 1", "JSON", "is not valid json"],
  ])("Save over the broken %j rejects %j, because the menu shows %s", async (stored, typed, format, problem) => {
    await show(stored);
    await edit(typed);
    expect(await page.locator(".config-editor option:checked").textContent()).toBe(`${format} (detected)`);
    expect(await save()).toContain(`Not saved: the text ${problem}`);
  });

  test("Save over an emptied configuration validates in the format of its last text", async () => {
    await show('{"a":1}', "");
    await edit('{"a":2,}');
    expect(await page.locator(".config-editor option:checked").textContent()).toBe("JSON (detected)");
    expect(await save()).toContain("Not saved: the text is not valid json");
  });

  test.each(["", "a: off"])("the rejection of %j does not mention the Format menu", async (typed) => {
    await show("a: 1");
    await edit(typed);
    const message = await save();
    expect(message).toContain("Not saved");
    expect(message).not.toContain("Format menu");
  });

  test("the advice for a deleted configuration says that the history can lack the last write", async () => {
    const path = await show("a: 1", "a: 2");
    await client.set(path, "a: 3");
    await client.delete(path);
    expect(await page.getByText("The znode was deleted").innerText()).toContain("Writes that bypassed the history");
  });

  test("the list and the dialog add the zxid to a version whose number repeats", async () => {
    const path = await show("a: 1", "a: 2");
    await using config = await open(path);
    const [, oldest] = await config.history();
    await client.delete(path);
    const restored = await config.rollback(1);
    const [first, last] = [restored, oldest].map((one) => `0 (zxid 0x${one?.mzxid.toString(16)})`);
    const numbers = page.getByRole("list", { name: "Versions" }).locator("strong");
    await eventually(async () => expect(await numbers.count()).toBe(3));
    expect(await numbers.allTextContents()).toEqual([first, "1", last]);
    await numbers.last().click();
    await press(`Roll back to version ${last}…`);
    expect(await page.getByRole("dialog").innerText()).toContain(`which replaces version ${first}.`);
  });

  test("Save over a version that is not UTF-8 is a conflict, and the text can be saved after Roll back", async () => {
    const path = await show("city: Bonn", "city: Köln");
    await edit("city: Bern");
    await client.set(path, latin1);
    await page.getByText("Version 2 was saved while you were editing").waitFor();
    const [response, message] = await Promise.all([page.waitForResponse("**/change"), save()]);
    expect(response.status()).toBe(409);
    expect(message).toContain("cannot be read as text");
    await ui.confirm("Roll back to version 1…", "Roll back");
    await page.getByText("Version 3 was saved while you were editing").waitFor();
    await press("Save…");
    await press("Save");
    await press("Review again");
    await ui.confirm("Save…", "Save");
    expect(await textOf(path)).toBe("city: Bern");
  });

  test("a current version that is not UTF-8 offers Roll back without a selection", async () => {
    const path = await show("city: Bonn", "city: Köln");
    await client.set(path, latin1);
    await page.getByText("Version 2 cannot be shown").waitFor();
    expect(await page.getByRole("button", { name: "Roll back to version 1…" }).count()).toBe(1);
    await ui.confirm("Roll back to version 1…", "Roll back");
    expect(await textOf(path)).toBe("city: Köln");
  });

  test("a version that is not UTF-8 advises a new write if there is no history", async () => {
    await show(latin1);
    expect(await page.locator("main").innerText()).toContain("quorate config set");
  });
});
