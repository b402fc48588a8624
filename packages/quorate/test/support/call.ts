import type { EmbeddedServer } from "@quorate/testing";
import { type MockInstance, onTestFinished, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { commandGroups } from "../../src/cli/command-table.ts";
import { run } from "../../src/cli/program.ts";

/** Progress lines appear after a second, which any step can take on a busy machine. */
const progressLines = /^.* \.\.\.\n/gm;

export interface Called {
  readonly status: number;
  readonly stdout: string;
  /** Without progress lines. */
  readonly stderr: string;
}

/** Runs the command in this process, from source. Only one call can run at a time, because they share stdout. */
export class Call {
  readonly result: Promise<Called>;
  stdout = "";
  stderr = "";

  constructor(args: readonly string[], { connectString }: Pick<EmbeddedServer, "connectString">) {
    vi.stubEnv("QUORATE_CONNECT", connectString);
    const spies = [
      captured(process.stdout, (text) => (this.stdout += text)),
      captured(process.stderr, (text) => (this.stderr += text)),
    ];
    this.result = run(args, { groups: commandGroups })
      .then((status) => ({ status, stdout: this.stdout, stderr: this.stderr.replace(progressLines, "") }))
      .finally(() => {
        for (const spy of spies) spy.mockRestore();
        process.exitCode = undefined;
      });
  }

  /** Resolves once stdout or stderr contains the text. */
  async says(text: string | RegExp): Promise<void> {
    await eventually(() => {
      const all = `${this.stdout}\n${this.stderr}`;
      if (all.search(text) >= 0) return true;
      throw new Error(`${String(text)} did not appear in the output:\n${all}`);
    });
  }

  /** Simulates Ctrl-C without sending a real signal to this process. */
  interrupt(signal: NodeJS.Signals = "SIGINT"): void {
    process.emit(signal);
  }
}

export function call(args: readonly string[], server: Pick<EmbeddedServer, "connectString">): Promise<Called> {
  return new Call(args, server).result;
}

function captured(stream: NodeJS.WriteStream, take: (text: string) => void): MockInstance {
  return vi.spyOn(stream, "write").mockImplementation((part, ...rest) => {
    take(Buffer.from(part as string).toString("utf8"));
    const written = rest.find((one) => typeof one === "function");
    written?.();
    return true;
  });
}

/** Makes stderr look like a terminal until the test ends. */
export function useTerminal(): void {
  const { isTTY } = process.stderr;
  process.stderr.isTTY = true;
  onTestFinished(() => void Object.assign(process.stderr, { isTTY }));
}
