import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { isInstalled } from "../../scripts/environment/packages.mjs";
import { eventually } from "../support/eventually.ts";
import { platformHas } from "../support/process/platform.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { contendersAt } from "../support/recipes/lock-queue.ts";
import { zookeeperForFile } from "../support/zookeeper.ts";
import { bin, called, QuorateProcess, quorate } from "./support/quorate.ts";

let options: { readonly connect: string; readonly cwd: string };

zookeeperForFile(
  async (zookeeper) => {
    options = { connect: zookeeper.server.connectString, cwd: await zookeeper.temporaryDirectory() };
  },
  { checkLeaks: false },
);

const waiting = "waiting for the command's remaining processes";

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

/** The shell command of a job's worker, without its script. */
const workerOf = ({ argv }: { readonly argv: readonly string[] }): string =>
  `"${process.execPath}" worker.cjs ${argv[2]}`;

/** Deletes the znode of the only holder. */
async function deleteHolder(path: string, servers = options.connect): Promise<void> {
  await using client = await connect(servers);
  await client.delete(`${path}/${(await contendersAt(client, path))[0]}`);
}

test.each([
  ["kill 0", 143],
  ["exit 124", 124],
  ["exit 137", 137],
])("lock lets the worker finish under the lock, regardless of --kill-after, after '%s'", async (end, status) => {
  await using client = await connect(options.connect);
  const job = await createJob();
  const path = `/ended-${status}`;
  const args = ["lock", path, "--kill-after", "1ms", "--", "sh", "-c", `${workerOf(job)} & read line; ${end}`];
  await using running = new QuorateProcess(args, { ...options, isTypedTo: true });
  using worker = await job.started();
  running.type("\n");
  await running.waitForOutput(waiting);
  expect(await contendersAt(client, path)).toHaveLength(1);
  worker.finish();
  expect(await running.result).toMatchObject({ status, stdout: expect.stringContaining("got SIGTERM") });
});

test.skipIf(!platformHas("/proc"))(
  "lock signals and awaits a worker after timeout --foreground has fired",
  async () => {
    const job = await createJob();
    const argv = ["timeout", "--foreground", "300", "sh", "-c", `${workerOf(job)} & read line; kill -ALRM $PPID; wait`];
    await using running = new QuorateProcess(["lock", "/foreground", "--", ...argv], { ...options, isTypedTo: true });
    using worker = await job.started();
    running.type("\n");
    await running.waitForOutput(waiting);
    worker.finish();
    expect(await running.result).toMatchObject({ status: 124, stdout: "got SIGTERM\n" });
  },
);

test("lead keeps its job and its lease after a failed health check, and applies --kill-after after a loss", async () => {
  let status = 200;
  await using http = createHttpServer((_request, response) => response.writeHead(status).end());
  await once(http.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(http.address() as AddressInfo).port}/`;
  const flags = ["--health-url", url, "--health-interval", "20ms", "--kill-after", "1ms"];
  await using client = await connect(options.connect);
  const job = await createJob();
  await using running = new QuorateProcess(["lead", "/unhealthy", ...flags, "--", ...job.argv], options);
  using worker = await job.started();
  status = 503;
  await running.waitForOutput("got SIGTERM");
  // Only a worker that has outlived --kill-after can report this signal.
  running.kill("SIGHUP");
  await running.waitForOutput("got SIGHUP");
  expect(await contendersAt(client, "/unhealthy")).toHaveLength(1);
  await deleteHolder("/unhealthy");
  await worker.exited;
  expect(await running.result).toMatchObject({ status: 129 });
});

test("lock does not wait for a background process if the command exits with 255, as ssh does", async () => {
  const job = await createJob();
  const script = `${workerOf(job)} >/dev/null 2>&1 & exit 255`;
  await using running = new QuorateProcess(["lock", "/ssh", "--", "sh", "-c", script], options);
  using _worker = await job.started();
  expect(await running.result).toMatchObject({ status: 255 });
});

describe.skipIf(!platformHas("/proc"))("a worker in another session", () => {
  const lock = (path: string, script: string): QuorateProcess =>
    new QuorateProcess(["lock", path, "--kill-after", "50ms", "--", "sh", "-c", script], options);

  test("lock signals, names and awaits it after its script has exited", async () => {
    const job = await createJob();
    await using running = lock("/session", `setsid ${workerOf(job)} & wait`);
    using worker = await job.started();
    running.kill("SIGTERM");
    await running.waitForOutput("got SIGTERM");
    await running.waitForOutput(waiting);
    worker.finish();
    const stderr = expect.stringMatching(/also stopping .+ \(pid \d+\).*setsid -f/);
    expect(await running.result).toMatchObject({ status: 143, stderr });
  });

  test("lock does not signal it while its script forwards the signal", async () => {
    const job = await createJob();
    await using running = lock("/forwards", `trap 'kill -USR2 $!; wait' TERM; setsid ${workerOf(job)} & wait`);
    using worker = await job.started();
    running.kill("SIGTERM");
    await running.waitForOutput("got SIGUSR2");
    worker.finish();
    expect((await running.result).stdout).not.toContain("got SIGTERM");
  });

  test("the supervisor kills it if lock is killed after the script has exited", async () => {
    const job = await createJob();
    await using running = lock("/remembered", `setsid ${workerOf(job)} & wait`);
    using worker = await job.started();
    running.kill("SIGTERM");
    await running.waitForOutput(waiting);
    running.kill("SIGKILL");
    await worker.exited;
    expect(await running.result).toMatchObject({ status: "SIGKILL" });
  });

  test("lock awaits it if the supervisor has stopped its script during a pause", async () => {
    const job = await createJob();
    const flags = ["--session-timeout", "6s", "--kill-after", "1h"];
    const script = `setsid ${workerOf(job)} & wait`;
    await using running = new QuorateProcess(["lock", "/paused", ...flags, "--", "sh", "-c", script], options);
    using worker = await job.started();
    running.kill("SIGSTOP");
    await running.waitForOutput("got SIGTERM");
    running.kill("SIGCONT");
    await running.waitForOutput("stopping the command");
    running.kill("SIGHUP");
    await running.waitForOutput("got SIGTERM\ngot SIGTERM");
    worker.finish();
    expect(await running.result).toMatchObject({ status: 129 });
  });

  test("lock kills it after the loss of the lock, even if its own parent has exited earlier", async () => {
    const job = await createJob();
    await using running = lock("/adopted", `setsid sh -c '(${workerOf(job)} &); sleep 300' & wait`);
    using worker = await job.started();
    await deleteHolder("/adopted");
    await worker.exited;
    expect(await running.result).toMatchObject({ status: 123 });
  });

  test("lead kills the server of a nested register after the loss of leadership", async () => {
    const job = await createJob();
    const inner = [process.execPath, bin, "register", "nested", "--", ...job.argv];
    await using running = new QuorateProcess(["lead", "/nested", "--kill-after", "50ms", "--", ...inner], options);
    using worker = await job.started();
    await deleteHolder("/nested");
    await worker.exited;
    expect(await running.result).toMatchObject({ status: 123 });
  });

  test.each(["SIGINT", "SIGHUP"] as const)("lock sends it SIGTERM after %s, which a daemon ignores", async (signal) => {
    await using running = lock(
      `/daemon-${signal}`,
      `setsid sh -c "trap '' INT HUP; echo started; sleep 20; echo survived" & wait`,
    );
    await running.waitForOutput("started");
    running.kill(signal);
    expect(await running.result).toMatchObject({ stdout: "started\n" });
  });

  const asNobody = ["nobody", "-s", "/bin/sh", "-c"];

  test.skipIf(process.getuid?.() !== 0 || spawnSync("su", [...asNobody, "true"]).status !== 0)(
    "lock kills it under su after the loss of the lock",
    async () => {
      const su = ["su", ...asNobody, "trap '' TERM; sleep 300 & echo started; wait"];
      await using running = new QuorateProcess(["lock", "/su", "--kill-after", "50ms", "--", ...su], options);
      await running.waitForOutput("started");
      await deleteHolder("/su");
      // The result waits for stdout, which the worker keeps open.
      expect(await running.result).toMatchObject({ status: 123 });
    },
  );

  test.each([
    ["setsid -f", (worker: string) => `setsid -f ${worker}`],
    ["a launcher that waits for it", (worker: string) => `sh -c 'setsid ${worker} & sleep 1'`],
  ])("lock leaves it running as a daemon if %s has started it", async (_, launch) => {
    const job = await createJob();
    await using running = lock("/daemon", `${launch(workerOf(job))} >/dev/null 2>&1; echo started; sleep 300`);
    using _worker = await job.started();
    await running.waitForOutput("started");
    running.kill("SIGTERM");
    expect(await running.result).toMatchObject({ status: 143, stderr: expect.not.stringContaining("stopping") });
  });
});

test("lock stops its job after the loss of the lock if stderr is a full pipe", async () => {
  const job = await createJob();
  // The lease's deadline, at which the supervisor would stop the job, is after the test's timeout.
  await using server = await EmbeddedServer.start({ maxSessionTimeoutMs: 600_000 });
  const flags = ["--connect", server.connectString, "--session-timeout", "10m", "--kill-after", "50ms"];
  const script = `head -c 1000000 /dev/zero >&2 & ${workerOf(job)} >/dev/null`;
  const argv = [process.execPath, bin, "lock", "/full", ...flags, "--", "sh", "-c", script];
  const pipeline = ["-c", 'exec 3<&0; "$@" 2>&1 </dev/null | (read line <&3; cat >/dev/null)', "sh", ...argv];
  await using running = new RunningProcess("sh", pipeline, { cwd: options.cwd, isTypedTo: true });
  using worker = await job.started();
  await deleteHolder("/full", server.connectString);
  await worker.exited;
  running.type("\n");
  expect(await running.result).toMatchObject({ status: 0 });
});

test("lock runs its job to the end if a preload of Plug'n'Play prints a line in the supervisor", async () => {
  const [preload, printed] = [join(options.cwd, "preload.cjs"), join(options.cwd, "printed")];
  const mark = `require("fs").writeFileSync(${JSON.stringify(printed)}, "")`;
  const code = `process.versions.pnp = "3"; console.log("expired"); if (/supervisor/.test(process.argv[1])) ${mark};`;
  await writeFile(preload, code);
  const job = ["sh", "-c", "until [ -e printed ]; do sleep 0.05; done"];
  const env = { NODE_OPTIONS: `--require ${preload}` };
  expect(await quorate(["lock", "/preload", "--", ...job], { ...options, env })).toMatchObject({ status: 0 });
});

test.skipIf(!platformHas("/proc")).each([
  [
    "is not UTF-8",
    "caf\\351",
    { status: 125, stdout: "", stderr: expect.stringContaining("argument 2 of the command") },
  ],
  ["has a replacement character", "\\357\\277\\275", { status: 0, stdout: "\ufffd" }],
])("lock never changes an argument that %s", async (_, bytes, expected) => {
  const argv = [process.execPath, bin, "lock", "/bytes", "--connect", options.connect, "--", "printf", "%s"];
  await using running = new RunningProcess("sh", ["-c", `exec "$@" "$(printf '${bytes}')"`, "sh", ...argv], options);
  expect(await running.result).toMatchObject(expected);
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
    new RunningProcess("script", ["-qec", `trap : INT QUIT; "${process.execPath}" "${bin}" ${line}`, "/dev/null"], {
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

  test("lock forwards Ctrl-C to timeout, which has left the process group, and kills its worker on a second signal", async () => {
    const job = await createJob();
    await using running = onTerminal(`lock /timeout -- timeout 300 ${workerOf(job)}`);
    using worker = await job.started();
    running.type("\x03");
    await running.waitForOutput("got SIGINT");
    running.type("\x1c");
    await worker.exited;
    expect(await running.result).toMatchObject({ status: 131 });
  });

  test.each(["SIGINT", "SIGTERM"])("lock awaits a worker under timeout after %s", async (signal) => {
    const job = await createJob();
    await writeFile(join(options.cwd, "timeout.sh"), `echo "parent $PPID."; exec timeout 300 ${job.argv.join(" ")}`);
    await using running = onTerminal("lock /timeout-signal -- sh timeout.sh");
    using worker = await job.started();
    if (signal === "SIGINT") running.type("\x03");
    else process.kill(await parentOf(running), signal);
    await running.waitForOutput(waiting);
    worker.finish();
    expect((await running.result).stdout).toContain(`got ${signal}`);
  });

  test("lock forwards Ctrl-C to timeout while its script waits for it", async () => {
    const job = await createJob();
    await using running = onTerminal(`lock /inner-timeout -- sh -c 'trap "exit 7" INT; timeout 300 ${workerOf(job)}'`);
    using worker = await job.started();
    running.type("\x03");
    await running.waitForOutput("got SIGINT");
    worker.finish();
    expect(await running.result).toMatchObject({ status: 7 });
  });

  test("lock waits for the worker of a script that timeout has ended", async () => {
    const job = await createJob();
    await using running = onTerminal(`lock /timed-out -- timeout 300 ${job.argv.join(" ")}`);
    using worker = await job.started();
    // This signal is the timer of `timeout`, which is the script's parent.
    process.kill(await parentOf(running), "SIGALRM");
    await running.waitForOutput(waiting);
    worker.finish();
    expect(await running.result).toMatchObject({ status: 124 });
  });

  test("a nested lock leaves no orphaned worker running after SIGKILL of the outer one", async () => {
    const job = await createJob();
    const inner = `"${process.execPath}" "${bin}" lock /terminal-inner -- sh -c "(${job.argv.join(" ")} &); sleep 300"`;
    await writeFile(join(options.cwd, "outer.sh"), `echo "parent $PPID."; exec ${inner}`);
    await using running = onTerminal("lock /terminal-outer -- sh outer.sh | (cat; echo piped)");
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
    await eventually(() => /kills them.*\/> /s.test(running.stdout) || running.type("\x03"), { intervalMs: 600 });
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
