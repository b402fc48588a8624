import { type ChildProcess, spawn } from "node:child_process";

/**
 * Removes what an ensemble has left. Only its source text reaches the watchdog, so it must not refer to anything outside
 * itself, and loads modules with `load`. It must not be `async` or name an inner function either: some compilers add a
 * helper for these.
 */
export type CleanUp<State> = (load: NodeJS.Require, state: State) => Promise<void>;

/**
 * A process that cleans up if the owner of an ensemble ends without closing it. The owner cannot do that itself: after
 * SIGKILL it runs no code, and vitest ends its workers without an `exit` event. However the owning process or thread
 * ends, its end of the watchdog's stdin closes.
 */
export class Watchdog<State> {
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;

  constructor(cleanUp: CleanUp<State>, state: State) {
    // In a CommonJS bundle, `import.meta.url` is undefined. The watchdog then finds packages from the working directory.
    const script = `
      const url = ${JSON.stringify(import.meta.url)};
      const load = url === undefined ? require : require("node:module").createRequire(url);
      let state;
      require("node:readline").createInterface({ input: process.stdin })
        .on("line", (line) => (state = JSON.parse(line)))
        .on("close", () => (${cleanUp.toString()})(load, state).finally(() => process.exit()));`;
    this.#child = spawn(process.execPath, ["-e", script], {
      // In the owner's process group, Ctrl-C would end the watchdog too.
      detached: true,
      windowsHide: true,
      stdio: ["pipe", "ignore", "ignore"],
      // The owner's options may load its test runner, or wait for a debugger.
      env: { ...process.env, NODE_OPTIONS: "", ELECTRON_RUN_AS_NODE: "1" },
    });
    // The ensemble works without its watchdog.
    this.#exited = new Promise((resolve) => this.#child.on("exit", resolve).on("error", resolve));
    this.#child.stdin?.on("error", () => {});
    this.update(state);
  }

  /** Replaces the state, which must survive JSON. */
  update(state: State): void {
    this.#child.stdin?.write(`${JSON.stringify(state)}\n`);
  }

  /** Ends the watchdog without a cleanup. */
  async dismiss(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exited;
  }
}
