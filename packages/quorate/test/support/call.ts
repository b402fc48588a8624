import type { EmbeddedServer } from "@quorate/testing";
import { type MockInstance, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { commandGroups } from "../../src/cli/command-table.ts";
import { run } from "../../src/cli/program.ts";

/** Told of what takes longer than a second, which on a busy machine anything may. */
const progressLines = /^.* \.\.\.\n/gm;

export interface Called {
  readonly status: number;
  readonly stdout: string;
  /** But for what was waited for. */
  readonly stderr: string;
}

/** A call of the command within this process, from its sources. One at a time, as there is one stdout. */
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

  /** Resolves once this has come out. */
  async says(text: string | RegExp): Promise<void> {
    await eventually(() => {
      const all = `${this.stdout}\n${this.stderr}`;
      if (all.search(text) >= 0) return true;
      throw new Error(`${String(text)} did not come out, but:\n${all}`);
    });
  }

  /** As Ctrl-C does, without a signal that others in this process would hear of. */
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
