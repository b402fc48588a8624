import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { readFile, rm, writeFile } from "node:fs/promises";
import { promisify } from "node:util";
import { EnsembleError } from "../../errors.ts";
import type { ProxyTarget } from "../../proxy/proxied-connection.ts";
import type { BackendMember } from "../backend.ts";
import { isFree } from "../free-ports.ts";
import { assertCanPause, inUtf8, type ProcessCommand } from "../process/member.ts";
import { waitFor, waitUntilStopped } from "../wait.ts";

const stopTimeoutMs = 10_000;
const killTimeoutMs = 5000;
const portTimeoutMs = 2000;
const logLines = 40;

/**
 * The pid files of this process's running children, by pid. A command line cannot identify a child that is starting: on
 * Linux it is empty during an exec, which can outlast the "spawn" event, and which a wrapper script for Java repeats.
 */
const children = new Map<number | undefined, string>();

/** A member that runs as a detached process. Other processes find it through its pid file. */
export class DetachedMember implements BackendMember {
  readonly #id: number;
  readonly #command: ProcessCommand;
  readonly #pidFile: string;
  readonly #clientPort: number;
  readonly #configPaths: readonly string[];
  #starting: Promise<void> | undefined;

  /** `configPaths` are the paths of the member's zoo.cfg. Any of them in a command line identifies its process. */
  constructor(id: number, command: ProcessCommand, pidFile: string, clientPort: number, configPaths: string[]) {
    this.#id = id;
    this.#command = command;
    this.#pidFile = pidFile;
    this.#clientPort = clientPort;
    this.#configPaths = configPaths;
  }

  async address(): Promise<ProxyTarget> {
    return { host: "127.0.0.1", port: this.#clientPort };
  }

  async isAlive(): Promise<boolean> {
    return (await this.pid()) !== undefined;
  }

  /** Undefined while the member does not run. */
  async pid(): Promise<number | undefined> {
    const pid = Number(await readFile(this.#pidFile, "utf8").catch(() => ""));
    if (children.get(pid) === this.#pidFile) return pid;
    // The system reuses the pids of exited processes.
    const commandLine = pid > 0 ? await commandLineOf(pid) : "";
    return this.#configPaths.some((path) => commandLine.includes(path)) ? pid : undefined;
  }

  start(): Promise<void> {
    this.#starting ??= this.#spawn().finally(() => {
      this.#starting = undefined;
    });
    return this.#starting;
  }

  async #spawn(): Promise<void> {
    if (await this.isAlive()) return;
    await this.#untilPortIsFree();
    const { program, args, logFile } = this.#command;
    const log = openSync(logFile, "a");
    const child = spawn(program, args, {
      detached: true,
      windowsHide: true,
      stdio: ["ignore", log, log],
      env: inUtf8(process.env),
    });
    closeSync(log);
    await once(child, "spawn").catch((cause: Error) => {
      throw new EnsembleError(`member ${this.#id}: ${cause.message}`, { cause });
    });
    children.set(child.pid, this.#pidFile);
    child.once("exit", () => children.delete(child.pid));
    child.unref();
    await writeFile(this.#pidFile, `${child.pid}\n`);
  }

  async stop(): Promise<void> {
    if (!(await this.#end("SIGTERM", stopTimeoutMs))) await this.kill();
  }

  async kill(): Promise<void> {
    if (await this.#end("SIGKILL", killTimeoutMs)) return;
    throw new EnsembleError(`member ${this.#id} is still running ${killTimeoutMs} ms after SIGKILL`, {
      memberId: this.#id,
    });
  }

  async pause(): Promise<void> {
    assertCanPause(this.#id);
    const pid = await this.#signal("SIGSTOP");
    if (pid !== undefined) await waitUntilStopped(pid);
  }

  async resume(): Promise<void> {
    assertCanPause(this.#id);
    await this.#signal("SIGCONT");
  }

  async logs(): Promise<string> {
    const output = await readFile(this.#command.logFile, "utf8").catch(() => "");
    return output.trimEnd().split("\n").slice(-logLines).join("\n");
  }

  /** Java's own error would not name the port. A process that just exited may hold it briefly. @throws TimeoutError */
  async #untilPortIsFree(): Promise<void> {
    const check = async (): Promise<true | undefined> => ((await isFree(this.#clientPort)) ? true : undefined);
    const problem = `port ${this.#clientPort} is still taken by another process`;
    await waitFor(check, () => problem, { timeoutMs: portTimeoutMs });
  }

  /** Sends the signal. @returns whether the process exited within the timeout */
  async #end(signal: NodeJS.Signals, timeoutMs: number): Promise<boolean> {
    await this.#signal(signal);
    const hasEnded = async (): Promise<true | undefined> => ((await this.isAlive()) ? undefined : true);
    const isOver = await waitFor(hasEnded, () => "", { timeoutMs: timeoutMs }).catch(() => false);
    if (isOver) await rm(this.#pidFile, { force: true });
    return isOver;
  }

  /** Sends the signal to the member's process. @returns its pid, or undefined if it is not running */
  async #signal(signal: NodeJS.Signals): Promise<number | undefined> {
    const pid = await this.pid();
    if (pid === undefined) return undefined;
    try {
      process.kill(pid, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
    return pid;
  }
}

/** Empty for a process that does not exist or has ended. */
async function commandLineOf(pid: number): Promise<string> {
  if (process.platform === "linux") return readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "");
  const query = `[Console]::OutputEncoding = [Text.Encoding]::UTF8; (Get-CimInstance Win32_Process -Filter 'ProcessId=${pid}').CommandLine`;
  const [program, args] =
    process.platform === "win32"
      ? ["powershell.exe", ["-NoProfile", "-NonInteractive", "-Command", query]]
      : ["ps", ["-ww", "-o", "command=", "-p", String(pid)]];
  const { stdout } = await promisify(execFile)(program, args, { windowsHide: true }).catch(() => ({ stdout: "" }));
  return stdout;
}
