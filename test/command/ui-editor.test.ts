import type { Client } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import type { Dialog, Locator, Page, Route } from "playwright-core";
import { describe, expect, inject, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { hasChromium, type InspectorPage, useInspector } from "./support/page.ts";
import { QuorateProcess } from "./support/quorate.ts";

describe.skipIf(!hasChromium)("the editor and the dialogs in Chromium", () => {
  const [stored, typed] = ["pool: 1\n", "pool: 2\n"];
  let client: Client;
  let path: string;
  let ui: InspectorPage;
  let page: Page;

  useInspector(async (scene) => {
    ({ client, path } = scene);
    await client.create(`${path}/config/other`, stored, { parents: true });
    ui = await scene.open(["--allow-changes", "--path", path]);
    page = ui.page;
  });

  const pathOf = (name: string): string => `${path}/config/${name}`;
  const editor = (): Locator => page.getByRole("textbox", { name: /^Text of/ });
  const dialog = (): Locator => page.getByRole("dialog");
  const link = (name: string): Locator =>
    page.getByRole("navigation", { name: "Configurations" }).getByRole("link", { name: pathOf(name) });
  const press = (within: Page | Locator, name: string): Promise<void> =>
    within.getByRole("button", { name, exact: true }).click();

  async function textOf(name: string): Promise<string> {
    return Buffer.from((await client.get(pathOf(name))).data ?? []).toString();
  }

  async function select(name: string): Promise<void> {
    await link(name).click();
    await page.locator("#config-title", { hasText: pathOf(name) }).waitFor();
  }

  /** Creates a configuration, and changes its text without saving. */
  async function edit(name: string): Promise<void> {
    // A failed test may have left its dialog open.
    await page.keyboard.press("Escape");
    await client.create(pathOf(name), stored);
    await ui.open("Configuration");
    await select(name);
    await press(page, "Edit…");
    await editor().fill(typed);
  }

  /** Returns the types of the browser's own dialogs that `act` has opened. */
  async function asked(choice: "accept" | "dismiss", act: () => Promise<unknown>): Promise<string[]> {
    const types: string[] = [];
    const respond = (question: Dialog): Promise<void> => {
      types.push(question.type());
      return question[choice]();
    };
    page.on("dialog", respond);
    await act().finally(() => page.off("dialog", respond));
    return types;
  }

  /** Confirms the open dialog. The inspector applies the change, but the page gets no response. */
  async function loseResponse(verb: string): Promise<void> {
    await page.route("**/change", (route) => route.fetch().then(() => route.abort()), { times: 1 });
    await press(dialog(), verb);
    await dialog().getByText("Outcome unknown").waitFor();
  }

  test("a reload asks first only while there is unsaved text", async () => {
    await edit("reload");
    await ui.open("Now");
    expect(await asked("accept", () => page.reload())).toEqual(["beforeunload"]);
    await edit("saved");
    await ui.confirm("Save…", "Save");
    expect(await asked("accept", () => page.reload())).toEqual([]);
  });

  test("the editor keeps its text and format across views and configurations, outside the browser's storage", async () => {
    await edit("views");
    await page.getByRole("combobox", { name: "Format" }).selectOption("text");
    await ui.open("Tree");
    await editor().waitFor({ state: "detached" });
    await ui.open("Configuration");
    await select("other");
    await page
      .getByRole("listitem")
      .filter({ hasText: pathOf("views") })
      .getByText("unsaved")
      .waitFor();
    await select("views");
    expect(await editor().inputValue()).toBe(typed);
    expect(await page.getByRole("combobox", { name: "Format" }).inputValue()).toBe("text");
    expect(await page.evaluate("localStorage.length + sessionStorage.length")).toBe(0);
  });

  test("Cancel asks before it discards unsaved text", async () => {
    await edit("cancel");
    expect(await asked("dismiss", () => press(page, "Cancel"))).toEqual(["confirm"]);
    expect(await editor().inputValue()).toBe(typed);
    await asked("accept", () => press(page, "Cancel"));
    await press(page, "Edit…");
    expect(await editor().inputValue()).toBe(stored);
    expect(await asked("dismiss", () => press(page, "Cancel"))).toEqual([]);
  });

  test("the editor keeps its text after the znode is deleted, and saves it once the znode is back", async () => {
    await client.create(pathOf("witness"), stored);
    await edit("deleted");
    await client.delete(pathOf("deleted"));
    await client.delete(pathOf("witness"));
    // The list keeps a removed configuration for a while.
    await link("witness").waitFor({ state: "detached" });
    await page.getByText("was deleted or emptied").waitFor();
    expect(await editor().inputValue()).toBe(typed);
    expect(await page.getByRole("button", { name: "Save…" }).isDisabled()).toBe(true);

    await client.create(pathOf("deleted"), "pool: 3\n");
    await page.getByText("was saved while you were editing").waitFor();
    await press(page, "Save…");
    await press(dialog(), "Save");
    await press(dialog(), "Review again");
    await page.getByText("The diff now compares your text with version 0").waitFor();
    await ui.confirm("Save…", "Save");
    await eventually(async () => expect(await textOf("deleted")).toBe(typed));
  });

  test("a failed request for the versions leaves the editor open, and is retried", async () => {
    await edit("failed");
    await page.route("**/versions?*", (route) => route.abort());
    try {
      await client.set(pathOf("failed"), "pool: 3\n");
      await page.locator("main").getByText("the inspector is not responding").waitFor();
      expect(await editor().inputValue()).toBe(typed);
    } finally {
      await page.unroute("**/versions?*");
    }
    await page.getByText("Version 1 was saved while you were editing").waitFor();
  });

  test("the editor keeps text that is typed while a save is in flight", async () => {
    await edit("slow");
    await press(page, "Save…");
    await dialog().waitFor();
    const held: Route[] = [];
    await page.route("**/change", (route) => void held.push(route));
    await press(dialog(), "Save");
    await press(dialog(), "Cancel");
    await editor().fill("pool: 4\n");
    await eventually(() => held.length === 1);
    await held[0]?.continue();
    await page.unroute("**/change");
    await page.getByText(`Saved a new version of ${pathOf("slow")}`).waitFor();
    expect(await editor().inputValue()).toBe("pool: 4\n");
    // The user's own version is not a conflict.
    await page.locator(".config-editor").getByText("pool: 1").waitFor({ state: "detached" });
    await ui.confirm("Save…", "Save");
    expect(await textOf("slow")).toBe("pool: 4\n");
  });

  test("Review again claims no comparison while the request for the versions fails", async () => {
    await edit("blind");
    await page.route("**/versions?*", (route) => route.abort());
    try {
      await client.set(pathOf("blind"), "pool: 3\n");
      await page.locator("main").getByText("the inspector is not responding").waitFor();
      await press(page, "Save…");
      await press(dialog(), "Save");
      await press(dialog(), "Review again");
      expect(await page.locator(".notice p").textContent()).toContain("could not be loaded");
    } finally {
      await page.unroute("**/versions?*");
    }
  });

  test("a second Save after a lost response reports that the text is stored", async () => {
    await edit("lost");
    await press(page, "Save…");
    await loseResponse("Save");
    await press(dialog(), "Save");
    await page.getByText(`${pathOf("lost")} already has this text`).waitFor();
    await editor().waitFor({ state: "detached" });
    expect((await client.get(pathOf("lost"))).stat.version).toBe(1);
  });

  test("a Save of other text after a lost response names the earlier attempt as a possible cause", async () => {
    await edit("more");
    await press(page, "Save…");
    await loseResponse("Save");
    await press(dialog(), "Cancel");
    await page.getByText("Version 1 already has this text").waitFor();
    await editor().fill("pool: 4\n");
    await press(page, "Save…");
    await press(dialog(), "Save");
    await dialog().getByText("Your earlier attempt may have changed it").waitFor();
    await press(dialog(), "Cancel");
  });

  test("a conflict does not name a lost response for an older version as its cause", async () => {
    await edit("older");
    await press(page, "Save…");
    await loseResponse("Save");
    await press(dialog(), "Cancel");
    await page.getByText("Version 1 already has this text").waitFor();
    await asked("accept", () => press(page, "Cancel"));
    await press(page, "Edit…");
    await editor().fill("pool: 4\n");
    await client.set(pathOf("older"), "pool: 3\n");
    await press(page, "Save…");
    await press(dialog(), "Save");
    expect(await dialog().getByRole("alert").textContent()).toContain("has a newer version");
    await press(dialog(), "Cancel");
  });

  test("Review again reports that the change is already made", async () => {
    await page.keyboard.press("Escape");
    await using registry = new ServiceRegistry(client, { basePath: `${path}/services` });
    await using registration = await registry.register({ name: "orders", address: "10.0.0.4", port: 8080 });
    await ui.open("Now");
    await press(page, "Drain…");
    await registration.update({ enabled: false });
    await page.getByText("Enable…").waitFor();
    await press(dialog(), "Drain");
    await press(dialog(), "Review again");
    await page.getByText("Nothing to review: the change is already made").waitFor();
  });

  test("a dialog shows the text of a 403 response", async () => {
    await edit("forbidden");
    await press(page, "Save…");
    await dialog().waitFor();
    await page.route("**/change", (route) => route.fulfill({ status: 403, body: "Admins only.\n" }), { times: 1 });
    await press(dialog(), "Save");
    expect(await dialog().getByRole("alert").textContent()).toBe("Failed: Admins only (status 403)");
    await press(dialog(), "Cancel");
  });

  test("after a restart of quorate ui, the page says to open the new URL, and can then save its text", async () => {
    await edit("restart");
    const status = page.getByRole("status");
    ui.serving.kill("SIGINT");
    await ui.serving.result;
    expect(await status.getByText("not responding").textContent()).toContain("open the newly printed URL");

    const args = ["ui", "--no-open", "--allow-changes", "--path", path, "--port", new URL(page.url()).port];
    await using restarted = new QuorateProcess(args, { connect: inject("zookeeper").connectString });
    await restarted.waitForOutput(/^http:.*$/m);
    await status.getByText("Forbidden: open the URL that quorate ui printed, including its token").waitFor();
    await (await page.context().newPage()).goto(restarted.stdout.trim());
    await page.bringToFront();
    await ui.confirm("Save…", "Save");
    await eventually(async () => expect(await textOf("restart")).toBe(typed));
  });
});
