import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { describe, expect, inject, test } from "vitest";
import { z } from "zod";
import { eventually } from "../support/eventually.ts";
import { hasChromium, type InspectorPage, openInspector, useInspector } from "./support/page.ts";

describe.skipIf(!hasChromium)("the instances of a configuration in Chromium", () => {
  let client: Client;
  let parent: string;
  let path: string;
  let ui: InspectorPage;

  useInspector(async (scene) => {
    ({ client, path: parent } = scene);
    path = `${parent}/flags`;
    await client.create(path, '{"beta":true}', { parents: true });
    await client.sync(path, { quorum: true });
    ui = await scene.open(["--allow-changes", "--path", parent], { colorScheme: "light" });
  });

  async function expectRows(rows: readonly (readonly string[])[]): Promise<void> {
    const cells = ui.page.getByRole("region", { name: "Instances" }).locator("li > *");
    await eventually(async () => expect(await cells.allTextContents()).toEqual(rows.flat()));
  }

  test("shows a rejection first and as text, until the rollback", async () => {
    const schema = z.record(z.string(), z.boolean());
    await using lenient = await ConfigWatcher.open(client, path, { history: 5, report: { id: "billing-1" } });
    await using _strict = await ConfigWatcher.open(client, path, { schema, report: { id: "orders-<b>1</b>\u202e" } });
    const stuck = JSON.stringify({ format: 1, id: "mail-1", version: -1, mzxid: "0", source: "default" });
    const stuckPath = `${parent}/.history/flags@instances/stuck`;
    await client.create(stuckPath, stuck, { mode: "ephemeral", parents: true });
    const behind = ["mail-1", "behind", "uses the default", ""];
    const id = "orders-<b>1</b>\\u202e";
    await ui.open("Configuration");
    await expectRows([behind, ["billing-1", "applied", "uses version 0", ""], [id, "applied", "uses version 0", ""]]);

    await lenient.set({ beta: "yes", "<i>a</i>\n": 1 });
    const rejected = [id, "rejected", "uses version 0", "beta, <i>a</i>\\u000a"];
    await expectRows([rejected, behind, ["billing-1", "applied", "uses version 1", ""]]);
    await ui.page.getByText("3 instances: 1 rejected, 1 behind, 1 applied").waitFor();
    await ui.page.setViewportSize({ width: 375, height: 800 });
    expect(await ui.page.evaluate("document.documentElement.scrollWidth")).toBeLessThanOrEqual(375);
    await ui.open("Now");
    await ui.page.getByRole("region", { name: "Problems" }).getByText("version 1 rejected by 1 of 3").waitFor();

    await ui.open("Configuration");
    await ui.page.getByRole("list", { name: "Versions" }).getByRole("button").last().click();
    await ui.confirm("Roll back to version 0…", "Roll back");
    await expectRows([behind, ["billing-1", "applied", "uses version 2", ""], [id, "applied", "uses version 2", ""]]);
    await ui.open("Now");
    await ui.page.getByRole("heading", { level: 1, name: /no problems/i }).waitFor();
    await client.delete(stuckPath);
  });

  test("keeps listing a deleted configuration that an instance rejects", async () => {
    await using _watcher = await ConfigWatcher.open(client, path, { report: { id: "orders-1" } });
    await client.delete(path);
    await ui.open("Now");
    await ui.page.getByText("missing znode rejected by 1 of 1 instance").waitFor();
    await ui.page.getByRole("link", { name: "missing znode" }).click();
    await ui.page.getByRole("region", { name: "Instances" }).getByText("missing", { exact: true }).waitFor();
    await client.create(path, "{}");
    await expectRows([["orders-1", "applied", "uses version 0", ""]]);
  });

  test("an inspector whose root is the configuration lists its instances and reports a rejection", async () => {
    const root = `${parent}/settings`;
    await client.create(root, "{}");
    await using _ = await ConfigWatcher.open(client, root, { report: { id: "web-1" } });
    await using own = await openInspector(inject("zookeeper").connectString, ["--path", root]);
    await client.set(root, "{");
    await eventually(async () => expect(await own.page.locator("h1").innerText()).toBe("1 problem"));
    await own.open("Configuration");
    await own.page.getByRole("region", { name: "Instances" }).getByText("web-1").waitFor();
  });
});

describe.skipIf(!hasChromium)("a configuration with 200 instances in Chromium", () => {
  const podName = (index: number): string => `checkout-service-europe-west1-7d9f8b6c5d-x${1000 + index}`;
  const textWith = (limit: unknown): string => JSON.stringify({ limit, ports: [...Array(40).keys()] });
  let client: Client;
  let path: string;
  let ui: InspectorPage;

  useInspector(async (scene) => {
    ({ client } = scene);
    path = `${scene.path}/checkout`;
    await client.create(path, textWith(0), { parents: true });
    await using config = await ConfigWatcher.open(client, path, { codec: "text", history: 10 });
    await config.set(textWith(1));
    const reports = `${scene.path}/.history/checkout@instances`;
    await client.create(reports);
    await Promise.all(
      Array.from({ length: 199 }, (_, index) => {
        const report = { format: 1, id: podName(index), version: 0, mzxid: "1", source: "zookeeper" };
        return client.create(`${reports}/${index}`, JSON.stringify(report), { mode: "ephemeral" });
      }),
    );
    ui = await scene.open(["--allow-changes", "--path", scene.path]);
  });

  async function showAll(width: number): Promise<void> {
    await ui.page.setViewportSize({ width, height: 720 });
    await ui.open("Now");
    await ui.page.getByRole("heading", { level: 1, name: /problem/ }).waitFor();
    await ui.open("Configuration");
    await ui.page.getByRole("button", { name: /^Show \d+ more/ }).click();
  }

  test.for([
    { width: 1280, lines: 1 },
    { width: 375, lines: 2 },
  ])("the table shows a pod's whole name at $width px", async ({ width, lines }) => {
    await showAll(width);
    const name = ui.page.getByText(podName(0));
    expect(await name.locator(".elided").count()).toBe(0);
    expect((await name.boundingBox())?.height).toBeLessThan(lines * 24);
    expect(await ui.page.evaluate("document.documentElement.scrollWidth")).toBeLessThanOrEqual(width);
  });

  test.for([1280, 375])("Save and Roll back bring the summary into view at %i px", async (width) => {
    const expectInView = async (summary: string): Promise<void> => {
      const box = await ui.page.getByText(summary).boundingBox();
      expect.soft(box?.y).toBeGreaterThanOrEqual(0);
      expect.soft(box?.y).toBeLessThan(600);
    };
    const schema = z.object({ limit: z.number() });
    await using _watcher = await ConfigWatcher.open(client, path, { schema, report: { id: podName(199) } });
    await showAll(width);
    await ui.page.getByRole("button", { name: "Edit…" }).click();
    await ui.page.getByRole("textbox", { name: /^Text of/ }).fill(textWith("none"));
    await ui.confirm("Save…", "Save");
    await ui.page.locator("ins", { hasText: '"limit": "none"' }).waitFor();
    await expectInView("200 instances: 1 rejected");

    await ui.page.getByRole("list", { name: "Versions" }).getByRole("button").last().click();
    await ui.confirm("Roll back to version", "Roll back");
    await ui.page.locator("del", { hasText: '"limit": "none"' }).waitFor();
    await expectInView("200 instances: 0 rejected");
  });
});
