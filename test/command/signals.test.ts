import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { connect } from "@quorate/core";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { isInstalled } from "../../scripts/environment/packages.mjs";
import { eventually } from "../support/eventually.ts";
import { platformHas } from "../support/process/platform.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { contendersAt } from "../support/recipes/lock-queue.ts";
import { zookeeperForFile } from "../support/zookeeper.ts";
import { bin, called, QuorateProcess } from "./support/quorate.ts";

let options: { readonly connect: string; readonly cwd: string };

zookeeperForFile(
  async (zookeeper) => {
    options = { connect: zookeeper.server.connectString, cwd: await zookeeper.temporaryDirectory() };
  },
  { checkLeaks: false },
);

const waiting = "waiting for the rest of the command's process group";

beforeAll(async () => {
  const worker = `for (const name of ["SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT", "SIGUSR2"]) process.on(name, () => console.log("got", name));
    require("net").connect(Number(process.argv[2]), "127.0.0.1").resume();`;
  await writeFile(join(options.cwd, "worker.cjs"), worker);
  const script = `trap 'exit 7' TERM INT QUIT USR2; echo "parent $PPID."; "${process.execPath}" worker.cjs $1 & wait`;
  await writeFile(join(options.cwd, "job.sh"), script);
});

/** A script that exits with 7 on a signal. Its worker ignores signals, and runs as long as its connection is open. */
async function createJob() {
  const listener = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void listener.close());
  await once(listener, "listening");
  const connection = once(listener, "connection") as Promise<[Socket]>;
  return {
    argv: ["sh", "job.sh", String((listener.address() as AddressInfo).port)],
    async started() {
      const [socket] = await connection;
      const finish = (): void => void socket.end();
      return { finish, exited: once(socket.resume(), "close"), [Symbol.dispose]: finish };
    },
  };
}

test.each([
  ["lock /term", "SIGTERM", 7],
  ["lock /quit", "SIGQUIT", 7],
  ["lock /usr2", "SIGUSR2", 7],
  ["lead /lead", "SIGTERM", 7],
  ["schedule /schedule --every 1s", "SIGTERM", 143],
  ["queue work /queue", "SIGTERM", 143],
  ["register orders", "SIGTERM", 7],
  ["dev --port 0", "SIGTERM", 7],
] as const)("%s waits for the worker of a script after %s", async (line, signal, status) => {
  if (line.startsWith("queue")) await called(["queue", "put", "/queue", "{}"], options);
  const job = await createJob();
  await using running = new QuorateProcess([...line.split(" "), "--", ...job.argv], options);
  using worker = await job.started();
  running.kill(signal);
  await running.waitForOutput(`got ${signal}`);
  await running.waitForOutput(waiting);
  const path = /^(?:lock|lead) (.*)/.exec(line)?.[1];
  if (path !== undefined) {
    await using client = await connect(options.connect);
    expect(await contendersAt(client, path)).toHaveLength(1);
  }
  worker.finish();
  expect(await running.result).toMatchObject({ status });
  expect(running.stderr.split(waiting)).toHaveLength(2);
});

test("lock kills the remaining worker on a second signal", async () => {
  const job = await createJob();
  await using running = new QuorateProcess(["lock", "/twice", "--", ...job.argv], options);
  using worker = await job.started();
  running.kill("SIGTERM");
  await running.waitForOutput(waiting);
  running.kill("SIGQUIT");
  await worker.exited;
  expect(await running.result).toMatchObject({ status: 131 });
});

test("lock kills the remaining worker if the lock is lost during the wait", async () => {
  await using client = await connect(options.connect);
  const job = await createJob();
  await using running = new QuorateProcess(["lock", "/lost", "--kill-after", "50ms", "--", ...job.argv], options);
  using worker = await job.started();
  running.kill("SIGTERM");
  await running.waitForOutput(waiting);
  await client.delete(`/lost/${(await contendersAt(client, "/lost"))[0]}`);
  await worker.exited;
  expect(await running.result).toMatchObject({ status: 143, stderr: expect.stringContaining("stopping the command") });
});

test("lock does not wait for a background process if the command exits by itself", async () => {
  const job = await createJob();
  const script = `${job.argv.join(" ")} >/dev/null 2>&1 &`;
  await using running = new QuorateProcess(["lock", "/itself", "--", "sh", "-c", script], options);
  using _worker = await job.started();
  expect(await running.result).toMatchObject({ status: 0 });
});

/** Waits for the pid of `quorate`, which the script of `createJob()` prints. */
async function parentOf(running: RunningProcess): Promise<number> {
  return Number(await eventually(() => /parent (\d+)\./.exec(running.stdout)?.[1]));
}

test.each(["lock /killed", "lead /killed-leader", "schedule /killed-schedule --every 1s", "queue work /killed-queue"])(
  "%s leaves no worker running after SIGKILL",
  async (line) => {
    if (line.startsWith("queue")) await called(["queue", "put", "/killed-queue", "{}"], options);
    const job = await createJob();
    await using running = new QuorateProcess([...line.split(" "), "--", ...job.argv], options);
    using worker = await job.started();
    running.kill("SIGKILL");
    await worker.exited;
    expect(await running.result).toMatchObject({ status: "SIGKILL" });
  },
);

test.skipIf(!platformHas("/proc"))("lock leaves no job running if it is killed while the job starts", async () => {
  const job = ["sh", "-c", "kill -KILL $PPID; exec sleep 300"];
  await using running = new QuorateProcess(["lock", "/early", "--", ...job], options);
  // The result waits for stdout, which the job keeps open.
  expect(await running.result).toMatchObject({ status: "SIGKILL" });
});

test("a nested lock leaves no worker running after SIGKILL of the outer one", async () => {
  const job = await createJob();
  const inner = [process.execPath, bin, "lock", "/inner", "--", ...job.argv];
  await using running = new QuorateProcess(["lock", "/outer", "--", ...inner], options);
  using worker = await job.started();
  running.kill("SIGKILL");
  await worker.exited;
  expect(await running.result).toMatchObject({ status: "SIGKILL" });
});

test("the job of lock gets SIGTERM and then SIGKILL if lock is stopped past its deadline", async () => {
  const job = await createJob();
  const flags = ["--session-timeout", "6s", "--kill-after", "2s"];
  await using running = new QuorateProcess(["lock", "/stopped", ...flags, "--", ...job.argv], options);
  using worker = await job.started();
  running.kill("SIGSTOP");
  await worker.exited;
  running.kill("SIGCONT");
  expect(await running.result).toMatchObject({ status: 123, stdout: expect.stringContaining("got SIGTERM") });
});

test("lock stops the worker before the release if a signal has ended only the script", async () => {
  await using client = await connect(options.connect);
  const job = await createJob();
  const script = `echo "script $$."; ${job.argv.join(" ")}; true`;
  const args = ["lock", "/orphan", "--kill-after", "1h", "--", "sh", "-c", script];
  await using running = new QuorateProcess(args, options);
  using worker = await job.started();
  process.kill(Number(await eventually(() => /script (\d+)\./.exec(running.stdout)?.[1])), "SIGKILL");
  await running.waitForOutput("got SIGTERM");
  expect(await contendersAt(client, "/orphan")).toHaveLength(1);
  worker.finish();
  expect(await running.result).toMatchObject({ status: 137 });
});

test("lock kills a worker that ignores SIGTERM after a signal has ended only the script", async () => {
  const job = ["sh", "-c", "trap '' TERM; sleep 300 & kill -KILL $$"];
  await using running = new QuorateProcess(["lock", "/stubborn", "--kill-after", "50ms", "--", ...job], options);
  // The result waits for stdout, which the worker keeps open.
  expect(await running.result).toMatchObject({ status: 137 });
});

test.skipIf(!platformHas("/proc"))("lock signals and awaits a worker in another process group", async () => {
  const job = await createJob();
  const script = `timeout 300 "${process.execPath}" worker.cjs ${job.argv[2]}; true`;
  await using running = new QuorateProcess(["lock", "/group", "--", "sh", "-c", script], options);
  using worker = await job.started();
  running.kill("SIGTERM");
  await running.waitForOutput("got SIGTERM");
  await running.waitForOutput(waiting);
  worker.finish();
  expect(await running.result).toMatchObject({ status: 143 });
});

const asInit = ["--pid", "--kill-child", "--mount-proc"];

test.skipIf(spawnSync("unshare", [...asInit, "true"]).status !== 0)(
  "lock does not wait for zombies as PID 1",
  async () => {
    const job = await createJob();
    const argv = [process.execPath, bin, "lock", "/init", "--connect", options.connect, "--", ...job.argv];
    await using running = new RunningProcess("unshare", [...asInit, ...argv], options);
    using worker = await job.started();
    spawnSync("pkill", ["-TERM", "-P", String(running.pid)]);
    await running.waitForOutput(waiting);
    worker.finish();
    expect(await running.result).toMatchObject({ status: 7 });
  },
);

describe.skipIf(!isInstalled("script") || !platformHas("/proc"))("on a terminal", () => {
  const onTerminal = (line: string): RunningProcess =>
    new RunningProcess("script", ["-qec", `trap : INT; "${process.execPath}" "${bin}" ${line}`, "/dev/null"], {
      cwd: options.cwd,
      env: { QUORATE_CONNECT: options.connect, SHELL: "/bin/sh" },
      isTypedTo: true,
    });

  test.each(["SIGINT", "SIGTERM"])("lock waits for the worker after %s, but not for its pipeline", async (signal) => {
    const job = await createJob();
    await using running = onTerminal(`lock /${signal} -- ${job.argv.join(" ")} | (trap '' INT; cat; echo piped)`);
    using worker = await job.started();
    const pid = await parentOf(running);
    if (signal === "SIGINT") running.type("\x03");
    else process.kill(pid, signal);
    await running.waitForOutput(`got ${signal}`);
    await running.waitForOutput(waiting);
    worker.finish();
    expect((await running.result).stdout).toContain("piped");
  });

  test("lock does not signal a worker whose script forwards a signal itself", async () => {
    const job = await createJob();
    const script = `trap 'kill -USR2 $!; wait' TERM; echo "parent $PPID."; "${process.execPath}" worker.cjs $1 & wait`;
    await writeFile(join(options.cwd, "forwarding.sh"), script);
    await using running = onTerminal(`lock /forwarding -- ${job.argv.with(1, "forwarding.sh").join(" ")}`);
    using worker = await job.started();
    process.kill(await parentOf(running), "SIGTERM");
    await running.waitForOutput("got SIGUSR2");
    worker.finish();
    expect((await running.result).stdout).not.toContain("got SIGTERM");
  });

  test("lock leaves no worker running after SIGKILL, and spares its pipeline", async () => {
    const job = await createJob();
    await using running = onTerminal(`lock /terminal-killed -- ${job.argv.join(" ")} | (cat; echo piped)`);
    using worker = await job.started();
    process.kill(await parentOf(running), "SIGKILL");
    await worker.exited;
    expect((await running.result).stdout).toContain("piped");
  });

  /** Runs `lock` in an interactive shell, and suspends it with Ctrl-Z. */
  async function suspendLock(line: string) {
    const job = await createJob();
    const running = new RunningProcess("script", ["-qec", "sh -i", "/dev/null"], {
      cwd: options.cwd,
      env: { QUORATE_CONNECT: options.connect, SHELL: "/bin/sh" },
      isTypedTo: true,
    });
    onTestFinished(() => running[Symbol.asyncDispose]());
    running.type(`"${process.execPath}" "${bin}" lock ${line} -- ${job.argv.join(" ")}\n`);
    const worker = await job.started();
    onTestFinished(worker.finish);
    const pid = await parentOf(running);
    const isStopped = async (): Promise<boolean> => (await readFile(`/proc/${pid}/stat`, "utf8")).includes(") T ");
    running.type("\x1a");
    await running.waitForOutput("Stopped");
    return { running, worker, isStopped };
  }

  test("lock continues its job after Ctrl-Z and fg, and stops it on Ctrl-C", async () => {
    const { running, worker, isStopped } = await suspendLock("/resumed");
    running.type('fg; echo "status $?."\n');
    await eventually(async () => !(await isStopped()));
    running.type("\x03");
    await running.waitForOutput("got SIGINT");
    await running.waitForOutput(waiting);
    worker.finish();
    await running.waitForOutput("status 7.");
    expect(running.stdout).not.toContain("got SIGTERM");
  });

  test("the job of lock handles SIGTERM and is killed before fg if Ctrl-Z outlasts the lease", async () => {
    const { running, worker } = await suspendLock("/suspended --session-timeout 6s --kill-after 2s");
    await worker.exited;
    running.type('fg; echo "status $?."\n');
    await running.waitForOutput("status 123.");
    expect(running.stdout).toContain("got SIGTERM");
  });

  test("shell kills the remaining worker on a second Ctrl-C, and continues", async () => {
    const job = await createJob();
    await using running = onTerminal("shell --no-history");
    await running.waitForOutput("/> ");
    running.type(`lock /shell -- ${job.argv.join(" ")}\n`);
    using worker = await job.started();
    running.type("\x03");
    await running.waitForOutput(waiting);
    // An early repeat counts as the first Ctrl-C.
    await eventually(() => /kills it.*\/> /s.test(running.stdout) || running.type("\x03"), { intervalMs: 600 });
    await worker.exited;
    running.type("quit\n");
    expect(await running.result).toMatchObject({ status: 0 });
  });
});

test.each(["SIGTERM", "SIGQUIT"] as const)(
  "a shell script stops after %s, even if its job exits with 0",
  async (signal) => {
    const job = `sh -c 'trap "exit 0" TERM QUIT; ulimit -c 0; echo started; while :; do sleep 0.05; done'`;
    await using running = new QuorateProcess(["shell"], { ...options, input: `lock /script -- ${job}\npwd\n` });
    await running.waitForOutput("started");
    running.kill(signal);
    expect(await running.result).toMatchObject({ status: signal === "SIGTERM" ? 143 : 131, stdout: "started\n" });
  },
);

test("lock opens no debugger on SIGUSR1", async () => {
  const job = await createJob();
  const env = { NODE_OPTIONS: "--inspect-port=0" };
  await using running = new QuorateProcess(["lock", "/usr1", "--", ...job.argv], { ...options, env });
  using worker = await job.started();
  running.kill("SIGUSR1");
  worker.finish();
  expect(await running.result).toMatchObject({ status: 0, stderr: expect.not.stringContaining("Debugger") });
});
