import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { Schedule } from "@quorate/schedule";
import { Queue } from "@quorate/sync";
import { afterEach, beforeEach, describe, expect, inject, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { type Result, RunningProcess } from "../support/process/running-process.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { hasChromium, type InspectorPage, useInspector } from "./support/page.ts";
import { bin, called } from "./support/quorate.ts";

const { connectString } = inject("zookeeper");
const thresholds = ["--stalled-after", "1s", "--blocked-after", "1s"];
/** The operator's terminal names another tree, so a command works only if it has the servers too. */
const elsewhere = `${connectString}/elsewhere`;

const quotedCommand = /'(quorate(?:\\.|[^'\\])*)'/g;

function commandsIn(text: string): string[] {
  return Array.from(text.matchAll(quotedCommand), ([, line = ""]) => line);
}

/** Runs a line in a shell, and confirms any question. */
function run(line: string): Promise<Result> {
  const script = `quorate() { "$NODE" "$BIN" "$@"; }; ${line}`;
  const env = { NODE: process.execPath, BIN: bin, QUORATE_CONNECT: elsewhere };
  return new RunningProcess("/bin/sh", ["-c", script], { env, input: "y\n" }).result;
}

describe.skipIf(!hasChromium)("each command that the page and quorate check advise works as shown", () => {
  let root: string;
  let ui: InspectorPage;
  let client: Client;
  let path: string;
  let count = 0;

  useInspector(async (scene) => {
    root = scene.path;
    await scene.client.create(`${root}/config`, null, { parents: true });
    ui = await scene.open(["--connect", connectString, "--path", root, ...thresholds]);
  });

  beforeEach(async () => {
    client = await connect(connectString);
    // A shell would split or expand this name.
    path = `${root}/anna's $jobs ${count++}`;
    await ui.open("Now");
  });

  afterEach(async () => {
    await client.close();
    await called(["delete", path, "--recursive"], { connect: connectString });
  });

  /** The commands in the advice for a problem at `path`, which the page and `quorate check` must agree on. */
  async function advised(code: string): Promise<string[]> {
    const advice = await eventually(async () => {
      const args = ["check", path, "--json", "--connect", connectString, ...thresholds];
      const { stdout } = await called(args, { connect: elsewhere });
      const { problems } = JSON.parse(stdout) as { problems: { code: string; advice: string }[] };
      return problems.find((problem) => problem.code === code)?.advice;
    });
    const shown = advice.replace(quotedCommand, "$1Copy");
    await ui.page.getByRole("region", { name: "Problems" }).getByText(shown, { exact: true }).waitFor();
    return commandsIn(advice);
  }

  async function outputOf(line = "", status = 0): Promise<string> {
    const result = await run(line);
    expect(result, line).toMatchObject({ status });
    return result.stdout;
  }

  test("unlock asks the holder of a blocked mutex, which releases it", async () => {
    const lease = await new Mutex(client, path).acquire({ onRevoke: () => void lease.release() });
    const waiting = new Mutex(client, path).acquire();
    waiting.catch(() => {});
    const [request] = await advised("lock-blocked");
    await outputOf(request);
    await waiting;
  });

  const locks = {
    mutex: (own: Client) => new Mutex(own, path),
    "read lock": (own: Client) => new ReadWriteLock(own, path).read,
    "write lock": (own: Client) => new ReadWriteLock(own, path).write,
    semaphore: (own: Client) => new Semaphore(own, path, { limit: 2 }),
  };

  test.each([
    ["mutex", 1, "mutex", 0],
    ["write lock", 1, "read lock", 0],
    ["read lock", 2, "write lock", 0],
    ["semaphore", 2, "semaphore", 1],
  ] as const)("unlock --force frees a %s with %i holders", async (held, holders, wanted, spared) => {
    const signals: AbortSignal[] = [];
    for (let index = 0; index < holders; index++) {
      const holder = await connect(connectString);
      onTestFinished(() => holder.close());
      signals.push((await locks[held](holder).acquire()).signal);
    }
    const waiting = locks[wanted](client).acquire();
    waiting.catch(() => {});
    const commands = await advised("lock-blocked");
    expect(commands).toHaveLength(held === "mutex" ? 2 : 1);
    await outputOf(commands.at(-1));
    await waiting;
    await eventually(() => expect(signals.filter(({ aborted }) => !aborted)).toHaveLength(spared));
  });

  test("each of several blocked locks has its command in its own row, and none in the heading", async () => {
    const paths = ["a", "b"].map((name) => `${path}/${name}`);
    for (const at of paths) {
      await new Mutex(client, at).acquire();
      new Mutex(client, at).acquire().catch(() => {});
    }
    const group = ui.page.locator(".problem-group", { hasText: "Blocked locks" });
    for (const at of paths) await group.getByRole("link", { name: at }).waitFor();
    const rows = await group.getByRole("listitem").all();
    expect(await Promise.all(rows.map((row) => row.locator("code").count()))).toEqual([2, 2]);
    expect(await group.locator("code").count()).toBe(4);
  });

  test("the advice for a blocked lock introduces each command, and shows all of it", async () => {
    await new Mutex(client, path).acquire();
    new Mutex(client, path).acquire().catch(() => {});
    await advised("lock-blocked");
    const row = ui.page.locator(".problem-rows li", { hasText: path });
    const hiddenPx = "[...document.querySelectorAll('.command code')].map((one) => one.scrollWidth - one.clientWidth)";
    expect.soft(await ui.page.evaluate(hiddenPx)).toEqual([0, 0]);
    expect(await row.textContent()).toMatch(/To ask it to release the lock, run quorate .* anyway: quorate .* --force/);
  });

  test("queue list shows the dead letters and the claimed items", async () => {
    const queue = new Queue<string>(client, path);
    for (const job of ["dead", "stuck", "waiting"]) await queue.put(job);
    await (await queue.take()).deadLetter();
    await queue.take();
    expect(await outputOf(...(await advised("queue-failed-items")))).toContain("dead");
    expect(await outputOf(...(await advised("queue-stalled")))).toContain("stuck");
  });

  test("queue put and delete turn an unknown znode into a job", async () => {
    const queue = new Queue<string>(client, path);
    await queue.put("first");
    await client.create(`${path}/items/my job`, '"second"');
    for (const line of await advised("queue-unknown-znodes")) await outputOf(line);
    await client.sync(path, { quorum: true });
    expect(await client.exists(`${path}/items/my job`)).toBeUndefined();
    expect([(await queue.take()).value, (await queue.take()).value]).toEqual(["first", "second"]);
  });

  test("schedule shows a failed run, and schedule trigger starts another", async () => {
    let runs = 0;
    const job = (): void => {
      if (++runs === 1) throw new Error("disk full");
    };
    new Schedule(client, path, { cron: "0 0 29 2 *" }).run(job).catch(() => {});
    await eventually(
      async () => (await called(["schedule", "trigger", path], { connect: connectString })).status === 0,
    );
    const [history, trigger] = await advised("schedule-run-failed");
    expect(await outputOf(history)).toContain("failed");
    await outputOf(trigger);
    await eventually(() => runs === 2);
  });

  test("config status names the instance that has rejected a version", async () => {
    await client.create(path, "1");
    await using _ = await ConfigWatcher.open(client, path, { report: { id: "web-1" } });
    await client.set(path, "{");
    const [status] = await advised("config-rejected");
    expect(await outputOf(status, 1)).toContain("web-1");
  });

  test.each([
    [1, "2"],
    [0, "1"],
  ])("config rollback restores the selected version %i of a deleted configuration", async (version, data) => {
    await client.create(path, "1");
    await using watcher = await ConfigWatcher.open(client, path, { history: 5, report: { id: "web-1" } });
    await watcher.set(2);
    await client.delete(path);
    await ui.open("Configuration");
    await ui.page.getByRole("navigation", { name: "Configurations" }).getByRole("link", { name: path }).click();
    const versions = ui.page.getByRole("list", { name: "Versions" }).getByRole("button");
    await versions.nth(1 - version).click();
    await outputOf(await ui.page.getByText("The znode was deleted").locator("code").innerText());
    await client.sync(path, { quorum: true });
    expect(Buffer.from((await client.get(path)).data ?? []).toString()).toBe(data);
  });
});

test("the doctor that quorate check advises names the unreachable server, and its own commands work", async () => {
  await using client = await connect(connectString);
  const path = await ownPath(client);
  await client.create(`${path}/lock/lock-0000000000`, null, { parents: true });
  await using broken = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(broken, "listening");
  const { port } = broken.address() as AddressInfo;
  const servers = `${connectString},127.0.0.1:${port}`;
  const checked = await called(["check", path, "--connect", servers], { connect: elsewhere });
  const [doctor] = commandsIn(checked.stdout);
  // These options keep it to the test's own subtree and ports.
  const { stdout } = await run(`${doctor} --path ${path} --admin-port ${port}`);
  expect(stdout).toContain(`server 127.0.0.1:${port}`);
  for (const line of commandsIn(stdout)) expect(await run(line), line).toMatchObject({ status: 0 });
});
