import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { createInspector } from "@quorate/inspector";
import { Group } from "@quorate/liveness";
import { Semaphore } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { hasChromium, launchChromium } from "./support/page.ts";
import { QuorateProcess } from "./support/quorate.ts";

describe.skipIf(!hasChromium)("quorate ui", () => {
  let browser: Browser;
  let server: EmbeddedServer;
  let client: Client;
  let page: Page;
  let serving: QuorateProcess | undefined;

  beforeAll(async () => {
    browser = await launchChromium();
  });
  afterAll(() => browser.close());
  beforeEach(async () => {
    server = await EmbeddedServer.start();
    client = await connect(server.connectString);
    page = await browser.newPage({ viewport: { width: 390, height: 800 } });
  });
  afterEach(async () => {
    await page.close();
    await serving?.[Symbol.asyncDispose]();
    await client.close();
    await server[Symbol.asyncDispose]();
  });

  async function show(path = "/app", chroot = "", ...flags: string[]): Promise<QuorateProcess> {
    serving = new QuorateProcess(["ui", "--no-open", "--path", path, ...flags], {
      connect: server.connectString + chroot,
    });
    await serving.waitForOutput(/^http:.*$/m);
    await page.goto(serving.stdout.trim());
    return serving;
  }
  const expectTexts = (selector: string, texts: readonly unknown[]): Promise<unknown> =>
    eventually(async () => expect(await page.locator(selector).allTextContents()).toEqual(texts));
  const expectTitle = (title: string): Promise<unknown> =>
    eventually(async () => expect(await page.title()).toBe(title));

  /** Creates ephemeral sequential znodes. */
  async function createMany(count: number, prefix: string, dataOf = (_index: number): string => ""): Promise<void> {
    const create = (index: number): Promise<unknown> =>
      client.create(prefix, dataOf(index), { mode: "ephemeral-sequential", parents: true });
    await create(0);
    await Promise.all(Array.from({ length: count - 1 }, (_, index) => create(index + 1)));
  }
  const drainedEntry = (address: string): string =>
    JSON.stringify({ name: "api", id: "a", address, enabled: false, registrationTimeUTC: 1 });

  test("warns while its path does not exist", async () => {
    await show();
    await expectTexts("main > p, h1", [expect.stringContaining("/app does not exist"), "Cannot rule out problems"]);
    await expectTitle("incomplete · /app · Quorate");
    await client.create("/app", null);
    await expectTexts(".unchecked, h1", ["No problems"]);
  });

  test("warns in each view while a znode is unreadable", async () => {
    await client.create("/app/orders", null, { parents: true });
    await client.setAcl("/app/orders", [{ perms: 30, id: { scheme: "world", id: "anyone" } }]);
    await show();
    await expectTexts("h1", ["Cannot rule out problems"]);
    await page.getByRole("link", { name: "Over time" }).click();
    await expectTexts(".unchecked, h1", [expect.stringContaining("such as /app/orders"), "Ownership history"]);
  });

  test("claims no health after the inspector has stopped", async () => {
    const ui = await show("/");
    await expectTexts("h1, .summary", ["No problems", "all healthy"]);
    await ui[Symbol.asyncDispose]();
    await expectTexts("h1, .summary", ["Cannot rule out problems", "health unknown"]);
  });

  test("says in the title that a hidden tab is paused", async () => {
    await show("/");
    await expectTexts("h1", ["No problems"]);
    for (const isHidden of [true, false]) {
      await page.evaluate(`Object.defineProperty(document, "hidden", { value: ${isHidden}, configurable: true });
        document.dispatchEvent(new Event("visibilitychange"))`);
      await expectTitle(isHidden ? "paused · Quorate" : "Quorate");
    }
  });

  test("names the chroot in the header and the title", async () => {
    await client.create("/staging", null);
    await show("/", "/staging");
    await expectTexts("header .path", ["chroot /staging"]);
    await expectTitle("/staging · Quorate");
  });

  test("names the subtree after the chroot in the header and the title", async () => {
    await client.create("/staging/app", null, { parents: true });
    await show("/app", "/staging");
    await expectTexts("header .path", ["chroot /staging", "subtree /app"]);
    await expectTitle("/staging/app · Quorate");
  });

  test("shows a path outside the subtree unchanged in the heading", async () => {
    await client.create("/prod/app", null, { parents: true });
    await show("/prod");
    for (const path of ["/staging/config/app", "/production", "/", "/prod/app"]) {
      await page.evaluate(`location.hash = "#tree${path}"`);
      await expectTexts("h1", [path]);
    }
  });

  test("lists the root of the subtree as a configuration once it has a history", async () => {
    await client.create("/prod/settings", "1", { parents: true });
    await show("/prod/settings", "", "--allow-changes");
    await page.getByRole("navigation", { name: "Views" }).getByText("Configuration").click();
    await page.getByText("No configuration found").waitFor();
    await using config = await ConfigWatcher.open(client, "/prod/settings", { history: 5 });
    await config.set(2);
    await expectTexts("nav[aria-label=Configurations] a", ["/prod/settings"]);
    await expectTexts(".versions strong", ["1", "0"]);
    await page.locator(".versions button").last().click();
    await page.getByRole("button", { name: "Roll back to version 0…" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Roll back" }).click();
    await eventually(() => config.value === 1);
  });

  test("warns if the reports of the subtree's root are unreadable", async () => {
    const reports = "/prod/.history/settings@instances";
    await client.create("/prod/settings", "1", { parents: true });
    await client.create(reports, null, { parents: true });
    await client.setAcl(reports, [{ perms: 30, id: { scheme: "world", id: "anyone" } }]);
    await show("/prod/settings");
    await expectTexts(".unchecked, h1", [expect.stringContaining(`such as ${reports}`), "Cannot rule out problems"]);
  });

  test("lists the root of the subtree after its deletion, because its history can restore it", async () => {
    await using config = await ConfigWatcher.open(client, "/prod/settings", { history: 5, default: 0 });
    await config.set(1);
    await client.delete("/prod/settings");
    await show("/prod/settings");
    await page.getByRole("navigation", { name: "Views" }).getByText("Configuration").click();
    await expectTexts("nav[aria-label=Configurations] li > *", ["/prod/settings", "missing"]);
  });

  /** Gives the page a problem whose advice has one command. */
  async function createDeadLetter(path: string): Promise<void> {
    const queue = new Queue<string>(client, path);
    await queue.put("job");
    await (await queue.take()).deadLetter();
  }

  test("a command has the servers and the chroot of QUORATE_CONNECT, and no password or hash", async () => {
    await createDeadLetter("/staging/jobs");
    const connectString = `${server.connectString}/staging`;
    const acl = "digest:anna:dGhlIGhhc2ggb2YgYSBzZWNyZXQ=:cdrwa";
    serving = new QuorateProcess(["ui", "--no-open", "--default-acl", acl], {
      connect: connectString,
      env: { QUORATE_AUTH: "digest:anna:secret" },
    });
    await serving.waitForOutput(/^http:.*$/m);
    await page.goto(serving.stdout.trim());
    expect(await page.locator(".command code").textContent()).toBe(
      `quorate --connect ${connectString} queue list /jobs`,
    );
  });

  test("a command of a mounted inspector has its client's servers and chroot, and no password", async () => {
    await createDeadLetter("/staging/jobs");
    const connectString = `${server.connectString}/staging`;
    await using own = await connect(connectString, {
      auth: [{ scheme: "digest", username: "anna", password: "secret" }],
    });
    await using web = createServer().listen(0, "127.0.0.1");
    await once(web, "listening");
    await using inspector = await createInspector(own);
    web.on("request", inspector.handle);
    await page.goto(`http://127.0.0.1:${(web.address() as AddressInfo).port}/`);
    const line = await page.locator(".command code").textContent();
    // An open connection would delay the close of the HTTP server.
    await page.close();
    expect(line).toBe(`quorate --connect ${connectString} queue list /jobs`);
  });

  test("lists members that resemble queue items or instances as a group, and has no tiles for unused recipes", async () => {
    const group = new Group(client, "/app/workers");
    await group.join("queue-worker-1700000000000");
    await group.join("api-1", JSON.stringify({ id: "api-1", name: "api" }));
    await show();
    await expectTexts(".tile .number", ["1 server", "2 members"]);
  });

  test("counts text as a configuration, but not a semaphore's limit", async () => {
    for (const limit of [8, 2 ** 24 - 1]) {
      const shared = { path: `/app/config/limit-${limit}`, initial: 1 };
      await new Semaphore(client, "/exports", { limit: shared }).setLimit(limit);
    }
    await client.create("/app/config/retries", "1000");
    await show();
    await expectTexts("#config h3", ["/app/config/retries"]);
    await expectTexts(".tile .number", ["1 server", "1 znode"]);
  });

  test("counts more than 500 participants in the tiles", async () => {
    await createMany(510, "/app/lock/a__READ__");
    await createMany(501, "/app/lock/a__WRIT__");
    await createMany(503, "/app/leader/a-latch-");
    await createMany(503, "/app/api/a", () => drainedEntry("host"));
    await client.create("/app/api/z", drainedEntry("host").replace("false", "true"));
    await createMany(505, "/app/group/a");
    await createMany(506, "/app/queue/taken/entry-100-");
    await createMany(507, "/app/shards/members/member-");
    await show();
    const counts = [/1 server/, /501 waiting/, /502 on standby/, /504.*503 drained/, /505/, /506 claimed/, /507/];
    await expectTexts(
      ".tile",
      counts.map((count): unknown => expect.stringMatching(count)),
    );
    await client.delete("/app/api/z");
    await page.getByRole("heading", { name: "Services without instances" }).waitFor();
  });

  test("counts omitted readers as holders, and says that the filter skips them", async () => {
    await createMany(510, "/app/lock/a__READ__");
    await createMany(1, "/app/lock/a__WRIT__");
    await show();
    expect.soft((await page.locator("#lock").innerText()).match(/and \d+ more/g)).toEqual(["and 504 more"]);
    await page.getByRole("searchbox").fill("absent");
    expect(await page.locator(".nothing").innerText()).toContain("first 500");
    await client.close();
    await expectTexts(".nothing", ["No matches. Search the znodes in Tree"]);
  });

  test("keeps the banner after a reconnect until it has read the tree again", async () => {
    await using candidate = await connect(server.connectString);
    await candidate.create("/app/leader/a-latch-", "anna", { mode: "ephemeral-sequential", parents: true });
    await show();
    await page.locator("#leader").getByText("anna").waitFor();
    // Records what the page shows at the moment when the banner goes.
    await page.evaluate(`new MutationObserver(() => {
      if (document.querySelector(".outage p") !== null) window.banner = document.querySelector(".outage").innerText;
      else if (window.banner) window.shown ??= [window.banner, document.querySelector("main").innerText];
    }).observe(document.body, { childList: true, characterData: true, subtree: true })`);
    server.delay(200);
    server.dropConnections();
    server.expireSession(candidate.session.id);
    await eventually(() => page.evaluate<boolean>("window.shown !== undefined"));
    const [banner, shown] = await page.evaluate<string[]>("window.shown");
    server.delay(0);
    expect(shown).not.toContain("anna");
    expect(shown).toContain("no leader");
    expect(banner).toContain("reading the tree again");
  });

  test("says that the history is inexact after an outage", async () => {
    await show();
    await page.getByRole("link", { name: "Over time" }).click();
    expect(await page.getByText("recorded since").innerText()).toContain("disconnected");
  });

  test("offers no editor for a binary limit with a history", async () => {
    await using config = await ConfigWatcher.open(client, "/app/limit", { history: 5, default: 0 });
    await config.set(1000);
    await client.set("/app/limit", Uint8Array.of(0, 0, 0, 8));
    await show("/app", "", "--allow-changes");
    await page.getByRole("navigation", { name: "Views" }).getByText("Configuration").click();
    await page.locator(".versions button").first().waitFor();
    expect(await page.getByRole("button", { name: "Edit…" }).count()).toBe(0);
  });

  test.for([1, 510])(
    "warns in an open dialog once the other enabled instance leaves, with %i drained",
    async (count) => {
      await createMany(count, "/app/api/drained", () => drainedEntry("host"));
      for (const host of ["a", "z"])
        await client.create(`/app/api/${host}`, drainedEntry(host).replace("false", "true"));
      await show("/app", "", "--allow-changes");
      await page.getByRole("button", { name: "Drain…" }).first().click();
      expect(await page.getByRole("dialog").innerText()).not.toContain("last enabled instance");
      await client.delete("/app/api/z");
      await expectTexts(".tile .number", ["1 server", `${count + 1} instances`]);
      expect(await page.getByRole("dialog").innerText()).toContain("last enabled instance");
    },
  );

  test("names the chroot in a confirmation dialog", async () => {
    await createMany(1, "/staging/api/a", () => drainedEntry("host"));
    await show("/", "/staging", "--allow-changes");
    await page.getByRole("button", { name: "Enable…" }).click();
    expect(await page.getByRole("dialog").innerText()).toContain("chroot /staging");
  });

  test("sorts instances by address", async () => {
    await createMany(3, "/app/api/a", (index) => drainedEntry(`10.0.0.${10 - index}`));
    await show();
    await expectTexts("#service", [expect.stringMatching(/10\.0\.0\.8.*10\.0\.0\.9.*10\.0\.0\.10/)]);
  });
});
