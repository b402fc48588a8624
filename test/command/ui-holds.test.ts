import { type Client, connect } from "@quorate/core";
import { Group } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { describe, expect, inject, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { hasChromium, type InspectorPage, useInspector } from "./support/page.ts";
import { called } from "./support/quorate.ts";

describe.skipIf(!hasChromium)("the history of quorate ui", () => {
  const { connectString } = inject("zookeeper");
  let client: Client;
  let path: string;
  let ui: InspectorPage;

  useInspector(async (scene) => {
    ({ client, path } = scene);
    // Keeps the client's session visible after its holds have ended.
    await client.create(`${path}/alive`, null, { mode: "ephemeral" });
    ui = await scene.open(["--path", path]);
    await ui.open("Over time");
    await ui.page.getByLabel("Include unchanged").check();
  });

  /** Acquires the lock `name` under that id, and waits until the page shows the hold. */
  async function hold(holder: Client, name: string): Promise<AsyncDisposable> {
    const lease = await new Mutex(holder, `${path}/${name}`, { id: name }).acquire();
    await ui.page.locator(`.bar[title^="${name}:"]`).waitFor();
    return lease;
  }

  /** Expects these words in the list of changes and on the hold's bar. */
  async function expectEnd(name: string, words: string): Promise<void> {
    const row = ui.page.locator(".changes li", { hasText: `${path}/${name}` });
    await eventually(async () => expect(await row.textContent()).toContain(`${name} ${words} after`));
    expect(await ui.page.locator(`.bar[title^="${name}:"]`).getAttribute("title")).toContain(words);
  }

  test("says that it cannot tell unlock --force from a release, and why", async () => {
    await hold(client, "forced");
    const forced = await called(["unlock", `${path}/forced`, "--force", "--yes"], { connect: connectString });
    expect(forced.status).toBe(0);
    await expectEnd("forced", "released it or was forced out");
    await ui.page.getByText(/cannot tell a release from .* do not record which client deletes a znode/).waitFor();
  });

  test("says that it cannot tell whether a session with one znode was lost, and why", async () => {
    await using other = await connect(connectString);
    await hold(other, "alone");
    // As after a crash, the server deletes the znode when the session ends.
    await other.close();
    await expectEnd("alone", "stopped holding it for an unknown reason");
    await ui.page.getByText(/cannot tell a crash from .* do not report the end of a session/).waitFor();
    expect(await ui.page.locator('.bar.lost[title^="alone:"]').count()).toBe(0);
  });

  test("marks a proven loss in red, and does not claim that red marks every loss", async () => {
    await using other = await connect(connectString);
    // The proof needs both parents, and the servers may remove an empty container at any time.
    for (const parent of ["workers", "member"]) await client.create(`${path}/${parent}`, null);
    await new Group(other, `${path}/workers`).join("member");
    await hold(other, "member");
    await other.close();
    await expectEnd("member", "lost its session");
    expect(await ui.page.locator('.bar.lost[title^="member:"]').count()).toBe(1);
    expect(await ui.page.locator(".lost-key").textContent()).toContain("Other holds may have been lost too");
  });
});
