import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Client, connect } from "@quorate/core";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { afterAll, beforeAll, inject } from "vitest";
import { ownPath } from "../../support/servers/own-path.ts";
import { QuorateProcess } from "./quorate.ts";

/** In order of preference. The headless shell needs a third of the CPU time, because it builds no window for a page. */
const browsers = ["chromium-headless-shell", "chromium", "google-chrome"];
const directories = (process.env["PATH"] ?? "").split(":");

/** Installed by scripts/test-environment.mjs, where possible. */
const executablePath = browsers
  .flatMap((name) => directories.map((directory) => join(directory, name)))
  .find((path) => existsSync(path));

export const hasChromium: boolean = executablePath !== undefined;

export function launchChromium(): Promise<Browser> {
  return chromium.launch({ executablePath: executablePath ?? "" });
}

/** A `quorate ui` process, and its page in Chromium. */
export interface InspectorPage extends AsyncDisposable {
  readonly page: Page;
  readonly serving: QuorateProcess;
  /** Navigates by clicking the page's link. */
  open(view: "Now" | "Over time" | "Tree" | "Configuration"): Promise<void>;
  /** Clicks the first button with that name, confirms the dialog with `verb`, and waits until it closes. */
  confirm(button: string, verb: string): Promise<void>;
}

/** Runs `quorate ui` with `args`, and resolves when its page shows the tree. */
export async function openInspector(
  connectString: string,
  args: readonly string[],
  options: BrowserContextOptions = {},
): Promise<InspectorPage> {
  const browser = await launchChromium();
  const serving = new QuorateProcess(["ui", "--no-open", ...args], { connect: connectString });
  const close = async (): Promise<void> => {
    await browser.close();
    await serving[Symbol.asyncDispose]();
  };
  let page: Page;
  try {
    page = await (await browser.newContext(options)).newPage();
    page.setDefaultTimeout(45_000);
    await serving.waitForOutput(/^http:.*$/m);
    await page.goto(serving.stdout.trim());
    await page.getByRole("heading", { level: 1, name: /problem/ }).waitFor();
  } catch (error) {
    await close();
    throw error;
  }
  return {
    page,
    serving,
    open: (view) => page.getByRole("link", { name: view, exact: true }).click(),
    async confirm(button, verb) {
      await page.getByRole("button", { name: button }).first().click();
      const dialog = page.getByRole("dialog");
      await dialog.getByRole("button", { name: verb }).click();
      await dialog.waitFor({ state: "detached" }).catch(async (cause: unknown) => {
        const alerts = await dialog.getByRole("alert").allTextContents();
        throw new Error(`the dialog stayed open: ${alerts.join(" ")}\n${serving.stderr}`, { cause });
      });
    },
    [Symbol.asyncDispose]: close,
  };
}

interface InspectorScene {
  readonly client: Client;
  /** The suite's own subtree on the shared ensemble. */
  readonly path: string;
  /** Opens the page, which stays open for the whole suite. */
  readonly open: (args: readonly string[], options?: BrowserContextOptions) => Promise<InspectorPage>;
}

/** Provides a client of the shared ensemble and a page to the tests of a suite. */
export function useInspector(arrange: (scene: InspectorScene) => Promise<void>): void {
  let client: Client | undefined;
  let ui: InspectorPage | undefined;
  beforeAll(async () => {
    const { connectString } = inject("zookeeper");
    client = await connect(connectString);
    const open: InspectorScene["open"] = async (args, options) => {
      ui = await openInspector(connectString, args, options);
      return ui;
    };
    await arrange({ client, path: await ownPath(client), open });
  });
  afterAll(async () => {
    await ui?.[Symbol.asyncDispose]();
    await client?.close();
  });
}
