import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { Queue } from "@quorate/sync";
import { afterEach, describe, expect, inject, test } from "vitest";
import { hasChromium, type InspectorPage, useInspector } from "./support/page.ts";
import { called } from "./support/quorate.ts";

describe.skipIf(!hasChromium)("changes in Chromium", () => {
  const options = { connect: inject("zookeeper").connectString };
  let client: Client;
  let path: string;
  let ui: InspectorPage;

  useInspector(async (scene) => {
    ({ client, path } = scene);
    await client.create(`${path}/config`, null, { parents: true });
    ui = await scene.open(["--allow-changes", "--path", path]);
    ui.page.on("dialog", (question) => void question.accept());
  });

  afterEach(() => ui.page.keyboard.press("Escape"));

  const click = (name: string): Promise<void> => ui.page.getByRole("button", { name }).first().click();

  async function textOf(at: string): Promise<string> {
    await client.sync(at, { quorum: true });
    return Buffer.from((await client.get(at)).data ?? []).toString();
  }

  /** Stores each text as a version, and shows the configuration. */
  async function show(name: string, ...texts: readonly string[]): Promise<string> {
    const at = `${path}/config/${name}`;
    await using config = await ConfigWatcher.open(client, at, { codec: "text", history: 5, default: "" });
    for (const text of texts) await config.set(text);
    await ui.open("Configuration");
    await ui.page.getByRole("navigation", { name: "Configurations" }).getByRole("link", { name: at }).click();
    await ui.page.locator("#config-title", { hasText: at }).waitFor();
    const versions = ui.page.getByRole("list", { name: "Versions" });
    await versions.getByText(String(texts.length - 1), { exact: true }).waitFor();
    return at;
  }

  async function save(text: string): Promise<void> {
    await click("Edit…");
    await ui.page.getByRole("textbox", { name: /^Text of/ }).fill(text);
    await click("Save…");
  }

  async function askForRollback(): Promise<void> {
    await ui.page.getByRole("list", { name: "Versions" }).getByRole("button").last().click();
    await click("Roll back to version 0…");
  }

  /** Confirms the open dialog after another operator has acted. Returns its error, or "" if the change succeeds. */
  async function confirmAfter(verb: string, other?: () => Promise<unknown>): Promise<string> {
    const dialog = ui.page.getByRole("dialog");
    await dialog.waitFor();
    await other?.();
    const response = ui.page.waitForResponse(/\/change$/);
    await dialog.getByRole("button", { name: verb, exact: true }).click();
    return (await response).ok() ? "" : dialog.getByRole("alert").innerText();
  }

  const notApplied = (reason: string): string => `Not applied, because the state has changed: ${reason}`;

  test("Roll back restores YAML that was replaced with JSON", async () => {
    const at = await show("undone", "pool: 10\n", '{"pool": 99}');
    await askForRollback();
    expect([await confirmAfter("Roll back"), await textOf(at)]).toEqual(["", "pool: 10\n"]);
  });

  test.each(["plain", "named.yaml"])("Save rejects TOML for the YAML configuration %s", async (name) => {
    const at = await show(name, "pool: 10\n");
    await save("pool = 99");
    const result = ui.page.getByRole("alert").or(ui.page.getByRole("dialog"));
    expect(await result.innerText()).toContain("the text is toml, but the configuration is yaml");
    expect(await textOf(at)).toBe("pool: 10\n");
  });

  const newer = "the configuration has a newer version than the one that was shown";
  const deleted = "the configuration was deleted in the meantime";

  test.each([
    ["Save", "set", newer],
    ["Save", "delete", deleted],
    ["Roll back", "set", newer],
    ["Roll back", "delete", deleted],
  ])("%s says in plain words that another operator's %s came first", async (verb, other, reason) => {
    const at = await show(`${other}-${verb.replace(" ", "-")}`, "pool: 1", "pool: 2");
    await (verb === "Save" ? save("pool: 3") : askForRollback());
    const act = (): Promise<unknown> => (other === "set" ? client.set(at, "pool: 4") : client.delete(at));
    expect(await confirmAfter(verb, act)).toBe(notApplied(reason));
  });

  test.each([
    ["converted", "pool: 1\n", '{"pool": 4}'],
    ["disambiguated", "tls: no\n", "tls: false\n"],
  ])(
    "Save reports a conflict, and not invalid text, if another operator has %s the YAML",
    async (name, text, other) => {
      const at = await show(name, text);
      await save(`${text}size: 3\n`);
      expect(await confirmAfter("Save", () => client.set(at, other))).toBe(notApplied(newer));
    },
  );

  const gone = "the item was already retried or discarded";
  const allGone = "the queue has 0 of the 2 failed items that were shown; the others were already retried or discarded";

  test.each([
    ["Retry", gone],
    ["Discard", gone],
    ["Retry all", allGone],
    ["Discard all", allGone],
  ])("%s says in plain words that another operator has retried the items", async (verb, reason) => {
    const at = `${path}/${verb.replace(" ", "-")}-queue`;
    const queue = new Queue<number>(client, at);
    for (const job of [1, 2]) {
      await queue.put(job);
      await (await queue.take()).deadLetter();
    }
    await ui.open("Now");
    await ui.page.getByRole("button", { name: "Retry…" }).nth(1).waitFor();
    await click(`${verb}…`);
    const error = await confirmAfter(verb, () => queue.failed.retryAll());
    await ui.page.keyboard.press("Escape");
    await ui.page.getByRole("button", { name: "Retry…" }).first().waitFor({ state: "detached" });
    expect(error).toBe(notApplied(reason));
  });

  test.each([
    ["drained", "the instance was already drained"],
    ["stopped", "the instance is no longer registered"],
  ])("Drain says in plain words that another operator has %s the instance", async (name, reason) => {
    await using registry = new ServiceRegistry(client, { basePath: `${path}/services` });
    await registry.register({ name, id: "one", address: "10.0.0.4", port: 80 });
    await ui.open("Now");
    await click("Drain…");
    const drain = ["services", name, "--base", `${path}/services`, "--drain", "one", "--force"];
    const act = (): Promise<unknown> => (name === "drained" ? called(drain, options) : registry.close());
    expect(await confirmAfter("Drain", act)).toBe(notApplied(reason));
  });
});
