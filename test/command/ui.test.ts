import type { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { Queue } from "@quorate/sync";
import type { Page } from "playwright-core";
import { describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { hasChromium, type InspectorPage, useInspector } from "./support/page.ts";

describe.skipIf(!hasChromium)("quorate ui in Chromium", () => {
  let client: Client;
  let path: string;
  let ui: InspectorPage;
  let page: Page;

  useInspector(async (scene) => {
    ({ client, path } = scene);
    await client.create(`${path}/config/limits`, '{"limit":10}', { parents: true });
    ui = await scene.open(["--allow-changes", "--path", path]);
    page = ui.page;
  });

  const limits = async (): Promise<string> =>
    Buffer.from((await client.get(`${path}/config/limits`)).data ?? []).toString();

  test("shows each lock holder without a reload, and escapes HTML in names", async () => {
    await ui.open("Now");
    const started = await page.evaluate("performance.timeOrigin");
    const [first, second] = ["<img src=x onerror=alert(1)>", "boris"].map(
      (id) => new Mutex(client, `${path}/backup`, { id }),
    );
    const row = page.locator("#lock li", { hasText: `${path}/backup` });
    const lease = await first?.acquire();
    const next = second?.acquire();
    await row.locator(".holds", { hasText: "<img src=x onerror=alert(1)>" }).waitFor();
    await row.locator(".waits", { hasText: "boris" }).waitFor();
    await lease?.release();
    await row.locator(".holds", { hasText: "boris" }).waitFor();
    await page.getByRole("heading", { name: /^Sessions/ }).click();
    await page.locator(".sessions li", { hasText: "boris" }).getByText(`${path}/backup`).waitFor();
    await (await next)?.release();

    await ui.open("Over time");
    const changes = page.getByRole("region", { name: "Recent changes" });
    for (const id of ["boris", "<img src=x onerror=alert(1)>"]) await changes.getByText(id).waitFor();
    expect(await page.evaluate("performance.timeOrigin")).toBe(started);
  });

  test("confirms a change first, and supports the keyboard", async () => {
    await ui.open("Configuration");
    await page.getByRole("button", { name: "Edit…" }).press("Enter");
    const text = page.getByRole("textbox", { name: /limits/ });
    await text.fill((await text.inputValue()).replace("10", "20"));
    const write = page.getByRole("button", { name: "Save…" });
    await write.press("Enter");
    const dialog = page.getByRole("dialog", { name: /^Save a new version of/ });
    await dialog.waitFor();
    await page.keyboard.press("Escape");
    await dialog.waitFor({ state: "detached" });
    expect(await limits()).toBe('{"limit":10}');

    await write.press("Enter");
    await dialog.getByRole("button", { name: "Cancel" }).waitFor();
    await page.keyboard.press("Tab");
    await page.keyboard.press("Enter");
    await eventually(async () => expect(await limits()).toBe('{"limit":20}'));
    await page.getByText("1 line added, 1 removed").waitFor();
  });

  test("requests a handover, drains an instance, retries an item and rolls back a configuration", async () => {
    let isAsked = false;
    await using _lease = await new Mutex(client, `${path}/nightly`).acquire({ onRevoke: () => void (isAsked = true) });
    await using registry = new ServiceRegistry(client, { basePath: `${path}/services` });
    await using _registration = await registry.register({ name: "orders", address: "10.0.0.4", port: 8080 });
    await using service = await registry.discover("orders");
    const queue = new Queue<string>(client, `${path}/mail`);
    await queue.put("hello");
    for await (const item of queue.consume()) {
      await item.deadLetter();
      break;
    }

    await ui.open("Now");
    await ui.confirm("Request release…", "Send request");
    await eventually(() => isAsked);
    await ui.page.getByRole("button", { name: "Drain…" }).click();
    const dialog = ui.page.getByRole("dialog");
    expect(await dialog.textContent()).toContain("If its process restarts, it starts enabled.");
    await dialog.getByRole("button", { name: "Drain" }).click();
    await dialog.waitFor({ state: "detached" });
    await eventually(() => service.instances[0]?.enabled === false);
    await ui.confirm("Enable…", "Enable");
    await eventually(() => service.instances[0]?.enabled === true);
    await ui.confirm("Retry…", "Retry");
    expect(await queue.stats()).toMatchObject({ ready: 1, failed: 0 });

    await ui.open("Configuration");
    await page.getByRole("list", { name: "Versions" }).getByRole("button").last().click();
    await ui.confirm("Roll back to version", "Roll back");
    expect(await limits()).toBe('{"limit":10}');
  });

  test("fits every view on a phone screen, and reports when the command has stopped", async () => {
    const long = "a-name-without-an-end-".repeat(20);
    await using _lease = await new Mutex(client, `${path}/${long}`, { id: long }).acquire();
    await page.setViewportSize({ width: 390, height: 844 });
    for (const [view, shown] of [
      ["Now", long],
      ["Over time", "Recent changes"],
      ["Tree", long],
      ["Configuration", "limits"],
    ] as const) {
      await ui.open(view);
      await page.locator("main").getByText(shown).first().waitFor();
      expect(await page.evaluate("document.documentElement.scrollWidth - innerWidth"), view).toBeLessThanOrEqual(0);
    }
    ui.serving.kill("SIGINT");
    expect(await ui.serving.result).toMatchObject({ status: 130 });
    await page.getByRole("status").getByText("may be out of date").waitFor();
  });
});
