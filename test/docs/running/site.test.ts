import { execFile } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { inflateSync } from "node:zlib";
import { afterAll, beforeAll, expect, test } from "vitest";
import { hasChromium, launchChromium } from "../../command/support/page.ts";
import { toolOptions } from "../../support/process/tool-options.ts";

const site = mkdtempSync(join(tmpdir(), "quorate-site-"));
/** The HTML of each page, by its path. */
const pages = new Map<string, string>();

beforeAll(async () => {
  const env = { ...process.env, NODE_OPTIONS: toolOptions };
  await promisify(execFile)("npm", ["run", "build", "--workspace", "docs", "--", "--out", site], { env });
  for (const name of readdirSync(site, { recursive: true, encoding: "utf8" })) {
    if (name.endsWith(".html")) pages.set(join(site, name), readFileSync(join(site, name), "utf8"));
  }
}, 600_000);

afterAll(() => rmSync(site, { recursive: true, force: true }));

test("every link within the site leads to a file and its anchor", () => {
  const broken = [...pages].flatMap(([path, html]) =>
    [...html.matchAll(/<(?:a|img|link|script)\b[^>]*? (?:href|src)="([^"]*)"/g)].flatMap(([, target = ""]) => {
      const url = new URL(target, pathToFileURL(path));
      if (url.protocol !== "file:") return [];
      const [file, id] = [fileURLToPath(url), decodeURIComponent(url.hash.slice(1))];
      const isFound = id === "" ? existsSync(file) : pages.get(file)?.includes(` id="${id}"`);
      return isFound === true ? [] : `${path}: ${target}`;
    }),
  );
  expect(pages.size).toBeGreaterThan(100);
  expect(broken).toEqual([]);
});

test("the API reference omits internal functions", () => {
  const lock = pages.get(join(site, "modules/_quorate_lock.html"));
  expect(lock).toContain("ExclusiveLockOptions");
  expect(lock).not.toMatch(/contenderof/i);
});

test("the search index has the manual's sections, each with the anchor of its heading", () => {
  const [, data = ""] = readFileSync(join(site, "assets/search.js"), "utf8").split('"');
  const { rows }: { rows: { url: string }[] } = JSON.parse(inflateSync(Buffer.from(data, "base64")).toString());
  const sections = rows.map(({ url }) => url).filter((url) => /^manual\/.*#/.test(url));
  expect(sections).toContain("manual/reference/errors.html#lease_lost");
  const broken = sections.filter((url) => {
    const [file = "", id] = url.split("#");
    return pages.get(join(site, file))?.includes(` id="${id}"`) !== true;
  });
  expect(broken).toEqual([]);
});

test.each([
  ["classes/_quorate_lock.Mutex", "locks"],
  ["classes/_quorate_leader.LeaderLatch", "leader"],
  ["classes/_quorate_config.ConfigWatcher", "config"],
  ["classes/_quorate_registry.ServiceRegistry", "registry"],
  ["classes/_quorate_liveness.EphemeralNode", "liveness"],
  ["interfaces/_quorate_sync.Queue", "queues"],
])("the API page %s links to the manual's page %s", (name, recipe) => {
  expect(pages.get(join(site, `${name}.html`))).toContain(`In the manual: <a href="../manual/recipes/${recipe}.html">`);
});

test.runIf(hasChromium)(
  "a search lists an exact API name first, then the manual's sections with excerpts",
  async () => {
    await using browser = await launchChromium();
    const page = await browser.newPage({ offline: true, viewport: { width: 1280, height: 800 } });
    page.setDefaultTimeout(120_000);
    await page.goto(pathToFileURL(join(site, "manual/recipes/locks.html")).href);
    await page.getByRole("button", { name: "Search" }).click();
    const results = page.locator("#tsd-search-results a");
    const search = async (query: string): Promise<string[]> => {
      await page.locator("#tsd-search-input").fill("");
      await results.first().waitFor({ state: "detached" });
      await page.locator("#tsd-search-input").fill(query);
      await results.first().waitFor();
      const links = await Promise.all((await results.all()).map((link) => link.getAttribute("href")));
      return links.map((link) => link?.replace(/^[./]+/, "") ?? "");
    };

    const reconnect = await search("reconnect");
    expect(reconnect.slice(0, 10)).toEqual(Array(10).fill(expect.stringMatching(/^manual\//)));
    expect(reconnect.join()).not.toMatch(/secureConnectString/i);
    expect(await results.first().locator(".excerpt mark").first().innerText()).toMatch(/^reconnect/i);
    expect((await search("mutex"))[0]).toBe("classes/_quorate_lock.Mutex.html");
    expect((await search("lease.assertHeld()"))[0]).toBe("interfaces/_quorate_core.Lease.html#assertheld");
    expect((await search("mutex.acquire"))[0]).toBe("classes/_quorate_lock.Mutex.html#acquire");
    expect((await search("LEASE_LOST"))[0]).toBe("manual/reference/errors.html#lease_lost");
    expect(await search("encryption")).toContain("manual/recipes/config-rollout.html#encrypted-values");
    expect((await search("graceful shutdown"))[0]).toBe("manual/concepts/shutdown.html");
    const fencing = await search("fencing");
    expect(fencing[0]).toBe("manual/recipes/fencing.html");
    expect(fencing.slice(0, 10)).toEqual(Array(10).fill(expect.stringMatching(/^manual\//)));

    // A result on the current page loads nothing, but must still close the dialog.
    await search("skip work if the lock is taken");
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Enter");
    await page.locator("#tsd-search").waitFor({ state: "hidden" });
    expect(page.url()).toMatch(/locks\.html#skip-work-if-the-lock-is-taken$/);
  },
);

test.runIf(hasChromium)("the README's samples fit a laptop's screen without wrapping", async () => {
  await using browser = await launchChromium();
  const page = await browser.newPage({ offline: true, viewport: { width: 1280, height: 800 } });
  await page.goto(pathToFileURL(join(site, "index.html")).href);
  await page.addStyleTag({ content: ".tsd-typography pre { white-space: pre }" });
  const samples = page.locator("pre:has(code.ts)");
  await samples.first().waitFor();
  expect(await samples.evaluateAll((all) => all.map((pre) => pre.scrollWidth - pre.clientWidth))).toEqual([0, 0]);
});

test.runIf(hasChromium)("without a network, a search finds Mutex and every diagram renders on a phone", async () => {
  await using browser = await launchChromium();
  const page = await browser.newPage({ offline: true, viewport: { width: 390, height: 800 } });
  page.setDefaultTimeout(120_000);
  const failures: string[] = [];
  page.on("pageerror", (error) => failures.push(`${page.url()}: ${error.message}`));
  page.on("request", (request) => /^https?:/.test(request.url()) && failures.push(request.url()));

  await page.goto(pathToFileURL(join(site, "index.html")).href);
  await page.getByRole("button", { name: "Search" }).click();
  const result = page.locator("#tsd-search-results a[href$='lock.Mutex.html']");
  await page.locator("#tsd-search-input").fill("Mutex");
  await result.click();
  await page.getByRole("heading", { level: 1, name: "Class Mutex" }).waitFor();

  const illustrated = [...pages].filter(([, html]) => html.includes('class="mermaid"'));
  expect(illustrated).not.toEqual([]);
  for (const [path] of illustrated) {
    await page.goto(pathToFileURL(path).href);
    // A diagram gets its minimum width only if all diagrams of the page are valid.
    await page.locator(".mermaid svg[style*=min-width]").first().waitFor();
    expect([path, await page.evaluate("document.documentElement.scrollWidth")]).toEqual([path, 390]);
  }
  expect(failures).toEqual([]);
});
