import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import type { Locator } from "playwright-core";
import { describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { hasChromium, type InspectorPage, useInspector } from "./support/page.ts";

describe.skipIf(!hasChromium)("the configuration view in Chromium", () => {
  let client: Client;
  let path: string;
  let ui: InspectorPage;

  useInspector(async (scene) => {
    ({ client } = scene);
    path = `${scene.path}/config`;
    for (const [index, author] of ["anna", "<b>boris</b>"].entries()) {
      const options = { codec: "text", history: 5, default: "", author } as const;
      await using config = await ConfigWatcher.open(client, `${path}/authors`, options);
      await config.set(`limit: ${index}\n`);
    }
    const texts = { yaml: "name: shop\r\nlimit: 1\r\n", json: '{"limit":1}', broken: "limit: [1\n" };
    for (const [name, text] of Object.entries(texts)) await client.create(`${path}/${name}`, text);
    await client.create(`${path}/orders/features/beta`, "false", { parents: true });
    await client.create(`${path}/prod/eu/orders`, "limit: 1", { parents: true });
    await client.sync(path, { quorum: true });
    ui = await scene.open(["--allow-changes", "--path", path]);
    await ui.open("Configuration");
  });

  async function select(name: string): Promise<void> {
    const link = { name: `${path}/${name}` };
    await ui.page.getByRole("navigation", { name: "Configurations" }).getByRole("link", link).click();
    await ui.page.locator("#config-title", { hasText: link.name }).waitFor();
  }

  async function edit(name: string): Promise<Locator> {
    await select(name);
    await ui.page.getByRole("button", { name: "Edit…" }).click();
    return ui.page.getByRole("textbox", { name: /^Text of/ });
  }

  async function textOf(name: string): Promise<string> {
    await client.sync(path, { quorum: true });
    return Buffer.from((await client.get(`${path}/${name}`)).data ?? []).toString();
  }

  const save = (): Promise<void> => ui.page.getByRole("button", { name: "Save…" }).click();

  test("shows each version's author as text", async () => {
    await select("authors");
    const versions = ui.page.getByRole("list", { name: "Versions" }).getByRole("listitem");
    await eventually(async () =>
      expect(await versions.allTextContents()).toEqual([
        expect.stringContaining("<b>boris</b>"),
        expect.stringContaining("anna"),
      ]),
    );
  });

  test("rejects broken YAML with its position, and confirms valid YAML with a diff", async () => {
    const text = await edit("yaml");
    await text.fill("name: shop\nname: 2\n");
    await save();
    await ui.page.getByRole("alert").getByText("not valid yaml: duplicate key at line 2, column 1").waitFor();
    expect(await ui.page.evaluate("document.activeElement.selectionStart")).toBe("name: shop\n".length);
    expect(await ui.page.getByRole("dialog").count()).toBe(0);

    await text.fill("name: shop\nlimit: 2\n");
    await save();
    const dialog = ui.page.getByRole("dialog");
    await dialog.waitFor();
    expect(await dialog.locator("del, ins").allTextContents()).toEqual(["-limit: 1\n", "+limit: 2\n"]);
    expect(await textOf("yaml")).toBe("name: shop\r\nlimit: 1\r\n");
    await dialog.getByRole("button", { name: "Save" }).click();
    await dialog.waitFor({ state: "detached" });
    expect(await textOf("yaml")).toBe("name: shop\r\nlimit: 2\r\n");
  });

  test("reports the position in JSON as it is shown, and writes plain text if that format is chosen", async () => {
    const text = await edit("json");
    await text.fill('{\n  "limit": 1 2\n}');
    await save();
    await ui.page.getByRole("alert").getByText("at line 2, column 14").waitFor();
    await text.fill("no limit");
    await ui.page.getByRole("combobox", { name: "Format" }).selectOption("text");
    await ui.confirm("Save…", "Save");
    expect(await textOf("json")).toBe("no limit");
  });

  test("starts the history of a nested single value only on request", async () => {
    const [name, history] = ["orders/features/beta", `${path}/orders/features/.history`];
    const box = ui.page.getByRole("checkbox", { name: "Keep a history" });
    const versions = ui.page.getByRole("list", { name: "Versions" });
    const dialog = ui.page.getByRole("dialog");
    const saveWarns = async (): Promise<boolean> => {
      await ui.page.getByRole("button", { name: "Save…" }).click();
      const text = await dialog.innerText();
      await dialog.getByRole("button", { name: "Save" }).click();
      await dialog.waitFor({ state: "detached" });
      return text.includes("No history is kept");
    };
    await (await edit(name)).fill("true");
    expect(await saveWarns()).toBe(true);
    expect([await textOf(name), await client.exists(history)]).toEqual(["true", undefined]);

    await versions.getByText("1", { exact: true }).waitFor();
    await (await edit(name)).fill("false");
    await box.check();
    expect(await saveWarns()).toBe(false);
    expect([await textOf(name), await client.children(history)]).toEqual(["false", ["beta"]]);

    await versions.getByText("2", { exact: true }).waitFor();
    await (await edit(name)).waitFor();
    expect(await box.count()).toBe(0);
    await client.delete(history, { recursive: true });
    await box.waitFor();
    await ui.page.getByRole("button", { name: "Cancel" }).click();
  });

  test("starts the history of a nested document without asking", async () => {
    await (await edit("prod/eu/orders")).fill("limit: 2");
    await ui.confirm("Save…", "Save");
    expect(await textOf("prod/eu/orders")).toBe("limit: 2");
    expect(await client.children(`${path}/prod/eu/.history`)).toEqual(["orders"]);
  });

  test("repairs a value that is already broken", async () => {
    await (await edit("broken")).fill("limit: [1]\n");
    await ui.confirm("Save…", "Save");
    expect(await textOf("broken")).toBe("limit: [1]\n");
  });
});
