import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { execPath } from "node:process";
import { text } from "node:stream/consumers";
import { bundled } from "../../support/process/bundled.ts";
import type { ProcessExit } from "../history/history.ts";
import type { LogRecord } from "../history/records.ts";
import type { Settings } from "../worker/settings.ts";
import { JsonLines } from "./json-lines.ts";

const workerFile = await bundled(new URL("../worker/main.ts", import.meta.url));

type Begun = Extract<LogRecord, { kind: "begin" }>;

/** The operating-system process of one contender, and its log. */
export class ContenderProcess {
  readonly settings: Settings;
  readonly #child: ChildProcess;
  readonly #log: JsonLines<LogRecord>;
  readonly #exited: Promise<ProcessExit>;
  #ending: ProcessExit | undefined;

  constructor(settings: Settings) {
    this.settings = settings;
    const child = spawn(execPath, [workerFile, JSON.stringify(settings)], { stdio: ["pipe", "ignore", "pipe"] });
    child.stdin.on("error", () => {});
    this.#child = child;
    this.#log = new JsonLines(settings.logFile);
    this.#exited = Promise.all([once(child, "close"), text(child.stderr)]).then(([[status], stderr]) => {
      this.#ending ??= { kind: "exited", status: status as number | null, stderr };
      return this.#ending;
    });
  }

  get name(): string {
    return this.settings.name;
  }

  /** How the process ended. Undefined while it runs. */
  get ending(): ProcessExit | undefined {
    return this.#ending;
  }

  records(): readonly LogRecord[] {
    return this.#log.records();
  }

  get isStarted(): boolean {
    return this.records().some(({ kind }) => kind === "started");
  }

  /** The newest active hold that matches the predicate. */
  holding(which: (begun: Begun) => boolean): Begun | undefined {
    const records = this.records();
    const over = new Set<number>();
    for (const record of records.toReversed()) {
      if (record.kind === "release") over.add(record.hold);
      else if (record.kind === "begin" && which(record) && !over.has(record.hold)) return record;
    }
    return undefined;
  }

  /** The id of its newest session, even if that session has ended. */
  sessionId(): bigint | undefined {
    const record = this.records().findLast((one) => one.kind === "session" && one.of === "contender");
    return record?.kind === "session" ? BigInt(record.id) : undefined;
  }

  /** Whether the process has noticed that this session ended. */
  knowsEndOf(sessionId: bigint): boolean {
    return this.records().some(
      (record) => record.kind === "session-ended" && record.of === "contender" && BigInt(record.id) === sessionId,
    );
  }

  /** Sends SIGSTOP. The process does not run until `thaw()`. */
  freeze(): void {
    this.#child.kill("SIGSTOP");
  }

  thaw(): void {
    this.#child.kill("SIGCONT");
  }

  /**
   * Sends SIGKILL.
   *
   * @param why the exit reason to record if the process was still running
   */
  async kill(why: "killed" | "hung"): Promise<void> {
    this.#ending ??= { kind: why };
    this.#child.kill("SIGKILL");
    await this.#exited;
  }

  /** Asks the process to finish and waits for its exit. Kills it after `timeoutMs`. */
  async finish(timeoutMs: number): Promise<void> {
    this.#child.stdin?.end();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const timeout = new Promise<undefined>((resolve) => {
      timer = setTimeout(() => resolve(undefined), timeoutMs);
    });
    const ending = await Promise.race([this.#exited, timeout]);
    clearTimeout(timer);
    if (ending === undefined) await this.kill("hung");
  }
}
