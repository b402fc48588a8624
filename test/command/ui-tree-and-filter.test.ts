import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import type { Locator, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { hasChromium, type InspectorPage, openInspector } from "./support/page.ts";

describe.skipIf(!hasChromium)("quorate ui", () => {
  const path = "/app";
  let server: EmbeddedServer;
  let client: Client;
  let ui: InspectorPage;
  let page: Page;

  beforeAll(async () => {
    server = await EmbeddedServer.start();
    client = await connect(server.connectString);
    await client.create(path);
    ui = await openInspector(server.connectString, ["--path", path]);
    ({ page } = ui);
  });

  afterAll(async () => {
    await ui?.[Symbol.asyncDispose]();
    await client?.close();
    await server?.[Symbol.asyncDispose]();
  });

  afterEach(() => page.unrouteAll({ behavior: "ignoreErrors" }));

  async function visit(fragment: string): Promise<void> {
    await page.goto(new URL(fragment, page.url()).href);
    await page.reload();
  }

  const expectTexts = (elements: Locator, texts: readonly unknown[]): Promise<unknown> =>
    eventually(async () => expect(await elements.allTextContents()).toEqual(texts));

  describe("the tree", () => {
    const listed = (): Locator => page.locator(".children a");
    const more = (): Locator => page.getByRole("button", { name: "Show more" });
    const nextPages = /\/tree\?.*after=/;

    /** Creates a znode with children, and resolves when the page shows the first 200. */
    async function openParent(name: string, count: number): Promise<string> {
      const parent = `${path}/${name}`;
      await client.create(parent);
      await Promise.all(Array.from({ length: count }, (_, index) => client.create(`${parent}/n${1000 + index}`)));
      await visit(`#tree${parent}`);
      await expectChildren(parent, 200);
      await more().waitFor();
      return parent;
    }

    async function expectChildren(parent: string, count?: number): Promise<void> {
      await expectTexts(listed(), (await client.children(parent)).toSorted().slice(0, count));
    }

    test("keeps updating all of 650 children after Show more", async () => {
      const parent = await openParent("live", 650);
      for (const count of [400, 600, 650]) {
        await more().click();
        await expectChildren(parent, count);
      }
      for (const name of ["a", "n1300a", "z"]) await client.create(`${parent}/${name}`);
      for (const name of ["n1001", "n1500"]) await client.delete(`${parent}/${name}`);
      await expectChildren(parent);
      expect(await more().count()).toBe(0);
    });

    test.each([
      ["created", (parent: string) => client.create(`${parent}/a`)],
      ["deleted", (parent: string) => client.delete(`${parent}/n1000`)],
    ])("lists each child once if one is %s just before Show more", async (name, change) => {
      const parent = await openParent(name, 250);
      await change(parent);
      await more().click();
      await expectChildren(parent);
    });

    test("lists each child once after a double click on Show more", async () => {
      const parent = await openParent("double", 450);
      let respond = (): void => {};
      const clicked = new Promise<void>((resolve) => (respond = resolve));
      await page.route(nextPages, (route) => clicked.then(() => route.continue()));
      await more().dblclick();
      respond();
      await expectChildren(parent, 400);
      await more().click();
      await expectChildren(parent);
    });

    test("shows a failed request for more children on the screen, and retries it", async () => {
      const parent = await openParent("failing", 250);
      await page.route(nextPages, (route) => route.fulfill({ status: 502 }));
      await more().click();
      const failure = page.getByRole("region", { name: "Children" }).getByText("status 502");
      await eventually(async () => {
        expect(await failure.count()).toBe(1);
        const top = (await failure.boundingBox())?.y;
        expect(top).toBeGreaterThanOrEqual(0);
        expect(top).toBeLessThan(page.viewportSize()?.height ?? 0);
        return true;
      });
      await page.unroute(nextPages);
      await expectChildren(parent);
      expect(await failure.count()).toBe(0);
    });

    test("keeps the children on the screen while their refresh fails", async () => {
      const parent = await openParent("kept", 250);
      await more().click();
      await expectChildren(parent);
      await page.route(/\/tree\?/, (route) => route.fulfill({ status: 502 }));
      await page.getByRole("region", { name: "Children" }).getByText("status 502").waitFor();
      expect(await listed().count()).toBe(250);
    });

    test("updates the results of a search", async () => {
      await client.create(`${path}/needle-1`);
      await visit("#tree?q=needle");
      await expectTexts(listed(), [`${path}/needle-1`]);
      await client.create(`${path}/needle-2`);
      await client.delete(`${path}/needle-1`);
      await expectTexts(listed(), [`${path}/needle-2`]);
    });

    test("shows the results of a search that takes longer than the refresh interval", async () => {
      await client.create(`${path}/slow`);
      await page.route(/\/search\?/, (route) => void setTimeout(() => void route.continue().catch(() => {}), 4_500));
      await visit("#tree?q=slow");
      await expectTexts(listed(), [`${path}/slow`]);
    });

    test("finds a znode by its full path, or by the end of its path", async () => {
      for (const name of ["eu/orders/below", "us/orders"])
        await client.create(`${path}/${name}`, "", { parents: true });
      await visit("#tree");
      for (const [text, found] of [
        [`${path}/eu/orders`, "eu/orders"],
        ["US/ord", "us/orders"],
        [`${path}/eu/orders/`, "eu/orders"],
      ] as const) {
        await page.getByRole("searchbox").fill(text);
        await expectTexts(listed(), [`${path}/${found}`]);
      }
    });
  });

  describe("the filter", () => {
    test("stays when the header's links switch between Now and Over time, and is not a search of the tree", async () => {
      await visit("#now");
      await page.getByRole("searchbox").fill("a&b #1");
      for (const [view, text] of [
        ["Over time", "a&b #1"],
        ["Now", "a&b #1"],
        ["Tree", ""],
      ] as const) {
        await ui.open(view);
        await expectTexts(page.locator("header [aria-current]"), [view]);
        expect(await page.getByRole("searchbox").inputValue()).toBe(text);
      }
    });

    test("finds the queue of a ready item after a failed request", async () => {
      await new Queue<string>(client, `${path}/mail`).put("hello");
      const [item] = await client.children(`${path}/mail/items`);
      await visit("#now");
      await page.route(/\/search\?/, (route) => route.fulfill({ status: 502 }), { times: 1 });
      await page.getByRole("searchbox").fill(`${item}`);
      await expectTexts(page.locator("#queue h3"), [`${path}/mail`]);
    });

    test("selects the sessions, whose count is the number of their rows", async () => {
      const { connectString } = server;
      await using anna = await connect(connectString);
      await using boris = await connect(connectString);
      await using _billing = await new Mutex(anna, `${path}/locks/billing`, { id: "anna" }).acquire();
      await using _backup = await new Mutex(boris, `${path}/locks/backup`, { id: "boris" }).acquire();
      await client.create(`${path}/config/app`, "{}", { parents: true });
      // A report is an ephemeral znode, but its watcher holds nothing.
      await using _config = await ConfigWatcher.open(client, `${path}/config/app`, { report: true });
      const instance = {
        name: "api",
        id: "static",
        address: "10.0.0.1",
        port: 80,
        serviceType: "STATIC",
        registrationTimeUTC: 1,
      };
      await client.create(`${path}/services/api/static`, JSON.stringify(instance), { parents: true });
      await visit("#now");
      await page.locator("#service").waitFor();
      await page.getByRole("heading", { name: /^Sessions/ }).click();
      async function expectSessions(...names: readonly string[]): Promise<void> {
        await expectTexts(page.locator(".sessions h3 .name"), names);
        await expectTexts(page.locator(".sessions h2"), names.length === 0 ? [] : [`Sessions ${names.length}`]);
      }
      await expectSessions("anna", "boris");
      await expectTexts(page.locator(".sessions > p"), ["Not listed: 1 other session with ephemeral znodes."]);
      for (const [text, ...names] of [["boris", "boris"], ["absent"], ["billing", "anna"]] as const) {
        await page.getByRole("searchbox").fill(text);
        await expectSessions(...names);
      }
      await page.getByLabel("Problems only").check();
      await expectSessions();
    });
  });
});
