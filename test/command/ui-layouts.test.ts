import type { Client } from "@quorate/core";
import { Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { AtomicCounter, Barrier, CountDownLatch, DoubleBarrier, WorkerId } from "@quorate/sync";
import type { Locator } from "playwright-core";
import { describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { hasChromium, type InspectorPage, useInspector } from "./support/page.ts";

describe.skipIf(!hasChromium)("the rows of quorate ui in Chromium", () => {
  let client: Client;
  let path: string;
  let ui: InspectorPage;

  useInspector(async (scene) => {
    ({ client, path } = scene);
    ui = await scene.open(["--path", path]);
  });

  const rowOf = (kind: string, name: string): Locator =>
    ui.page.locator(`#${kind} .rows > li`, {
      has: ui.page.getByRole("link", { name: `${path}/${name}`, exact: true }),
    });

  /** Starts a call that waits until the client closes. */
  const leaveWaiting = (call: Promise<unknown>): void => void call.catch(() => {});

  test("distinguishes readers from writers, among holders and waiters", async () => {
    const lockOf = (id: string): ReadWriteLock => new ReadWriteLock(client, `${path}/catalog`, { id });
    const row = rowOf("lock", "catalog");
    const reading = await lockOf("anna").read.acquire();
    const writing = lockOf("boris").write.acquire();
    await row.locator(".holds", { hasText: /anna.*reader/ }).waitFor();
    await row.locator(".waits", { hasText: /boris.*writer/ }).waitFor();
    const next = lockOf("clara").read.acquire();
    await row.locator(".waits", { hasText: /clara.*reader/ }).waitFor();
    await reading.release();
    await row.locator(".holds", { hasText: /boris.*writer/ }).waitFor();
    await (await writing).release();
    await (await next).release();
  });

  test("shows a semaphore's limit, or that it is unknown", async () => {
    await new Semaphore(client, `${path}/exports`, { limit: 3 }).acquire({ permits: 2 });
    await rowOf("lock", "exports").getByText("2 of 3 permits").waitFor();
    await client.create(`${path}/curator/leases/lease-`, "10.0.0.1", { mode: "ephemeral-sequential", parents: true });
    await rowOf("lock", "curator").getByText("1 permit, limit unknown").waitFor();
  });

  test("shows a barrier, and a double barrier with its members' ids", async () => {
    await new Barrier(client, `${path}/maintenance`).set();
    await rowOf("barrier", "maintenance").getByText("set", { exact: true }).waitFor();

    const member = (id: string): DoubleBarrier => new DoubleBarrier(client, `${path}/round`, { members: 2, id });
    const row = rowOf("double-barrier", "round");
    const anna = member("anna");
    const entering = anna.enter();
    await row.getByText("1 of 2 arrived").waitFor();
    await row.locator(".waits", { hasText: "anna" }).waitFor();
    await Promise.all([entering, member("boris").enter()]);
    await row.getByText("2 inside").waitFor();
    leaveWaiting(anna.leave());
    await row.getByText("1 inside, 1 leaving").waitFor();
    expect(await ui.page.locator("#group").count()).toBe(0);
  });

  test("shows a latch's remaining count, a counter's exact value and the leased worker ids", async () => {
    const latch = new CountDownLatch(client, `${path}/start`, { count: 2 });
    await latch.countDown({ id: "database" });
    await rowOf("latch", "start")
      .filter({ hasText: /closed.*1 of 2 remaining.*database/ })
      .waitFor();
    await latch.countDown({ id: "cache" });
    await rowOf("latch", "start").getByText("open", { exact: true }).waitFor();

    await new AtomicCounter(client, `${path}/builds`).set(2n ** 63n - 1n);
    await rowOf("counter", "builds").getByText("9223372036854775807").waitFor();

    await WorkerId.acquire(client, `${path}/ids`, { count: 1 });
    leaveWaiting(WorkerId.acquire(client, `${path}/ids`, { count: 1 }));
    await rowOf("worker-ids", "ids")
      .filter({ hasText: /1 id leased.*id 0.*waiting/ })
      .waitFor();
    expect(await ui.page.locator("#group").count()).toBe(0);
  });

  test("shows each instance's id and state, and its metadata as bounded text", async () => {
    const registry = new ServiceRegistry(client, { basePath: `${path}/services` });
    const common = { name: "orders", address: "10.0.0.4" };
    await registry.register({ ...common, id: "blue", port: 80, payload: { zone: "<b>eu</b>" } });
    await registry.register({ ...common, id: "green", port: 81, enabled: false, payload: "x".repeat(100_000) });
    const instances = rowOf("service", "services/orders").locator("li");
    await instances.filter({ hasText: /:80.*enabled.*id blue.*\{"zone":"<b>eu<\/b>"\}/ }).waitFor();
    await instances.filter({ hasText: /:81.*drained.*id green.*(?<!x)x{500}\.\.\.$/ }).waitFor();
  });

  test("lists contended and old locks first in a truncated list, and moves no row under the pointer", async () => {
    const mutex = (name: string): Mutex => new Mutex(client, `${path}/sorted/${name}`);
    const shown = async (): Promise<string[]> =>
      (await ui.page.locator("#lock h3 a").allTextContents()).flatMap((text) => text.split("/sorted/")[1] ?? []);
    await mutex("y-old").acquire();
    await rowOf("lock", "sorted/y-old").waitFor();
    await Promise.all(Array.from({ length: 30 }, (_, index) => mutex(`a-${index}`).acquire()));
    await mutex("z-contended").acquire();
    leaveWaiting(mutex("z-contended").acquire());
    await eventually(async () => expect((await shown()).slice(0, 2)).toEqual(["z-contended", "y-old"]));
    await ui.page
      .locator("#lock")
      .getByRole("button", { name: /^Show \d+ more/ })
      .waitFor();

    await rowOf("lock", "sorted/y-old").hover();
    leaveWaiting(mutex("y-old").acquire());
    await rowOf("lock", "sorted/y-old").locator(".waits").waitFor();
    expect((await shown()).slice(0, 2)).toEqual(["z-contended", "y-old"]);
    await ui.page.mouse.move(0, 0);
    await eventually(async () => expect((await shown()).slice(0, 2)).toEqual(["y-old", "z-contended"]));
  });

  test("fits these rows on a phone screen", async () => {
    await ui.page.setViewportSize({ width: 390, height: 844 });
    expect(await ui.page.evaluate("document.documentElement.scrollWidth - innerWidth")).toBeLessThanOrEqual(0);
  });
});
