import { connect } from "@quorate/core";
import { expect, test } from "vitest";
import { hasChromium, openInspector } from "../command/support/page.ts";
import { withoutQuorum } from "../faults/support/without-quorum.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";

test.skipIf(!hasChromium)("quorate ui is out of date and disables changes until a lost quorum returns", async () => {
  await using ensemble = await startEnsemble();
  await using client = await connect(ensemble.connectString);
  await client.create("/config/app", "pool: 10", { parents: true });
  await using ui = await openInspector(ensemble.connectString, ["--allow-changes"]);
  const { page } = ui;
  const warning = page.getByRole("status").filter({ hasText: "may be out of date" });
  const edit = page.getByRole("button", { name: "Edit…" });
  await ui.open("Configuration");
  await page.getByRole("navigation", { name: "Configurations" }).getByRole("link", { name: "/config/app" }).click();
  await page.getByText("pool: 10").waitFor();
  await edit.and(page.locator(":enabled")).waitFor();

  await withoutQuorum(ensemble, async () => {
    await warning.getByText("The inspector is disconnected from ZooKeeper.").waitFor();
    await edit.and(page.locator(":disabled")).waitFor();
    expect(await page.getByText("pool: 10").isVisible()).toBe(true);
  });

  await using writer = await connect(ensemble.connectString);
  await writer.set("/config/app", "pool: 20");
  await page.getByText("pool: 20").waitFor();
  await warning.waitFor({ state: "detached" });
  await edit.and(page.locator(":enabled")).waitFor();
});
