import { mkdir, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { describe, expect, test } from "vitest";
import { isInstalled } from "../../../scripts/environment/packages.mjs";
import { RunningProcess } from "../../support/process/running-process.ts";
import { codeBlocks, documents } from "../documents.ts";
import { surviveExpiry } from "./expiries.ts";
import { lines, notRun } from "./lines.ts";
import { Stage } from "./stage.ts";

interface Block {
  readonly name: string;
  readonly commands: readonly string[];
}

const blocks: readonly Block[] = documents()
  .filter(({ path }) => /^(README|examples\/README|docs\/.*|packages\/[^/]+\/README)\.md$/.test(path))
  .flatMap((document) => codeBlocks(document, "sh"))
  .map(({ name, code }) => ({
    name,
    commands: code
      .split("\n")
      .map((line) => line.trim())
      .filter(Boolean),
  }));

const isRun = (command: string): boolean => !notRun.some(([line]) => line.test(command));

test("every entry of lines.ts matches a line of the manual", () => {
  const all = blocks.flatMap(({ commands }) => commands);
  expect(Object.keys(lines).filter((line) => !all.includes(line) || !isRun(line))).toEqual([]);
  expect(notRun.filter(([line]) => !all.some((command) => line.test(command)))).toEqual([]);
});

/** The shell that the command is written for. */
const shellOf = (command: string): string => /quorate complete (\w+)/.exec(command)?.[1] ?? "sh";

const shells = new Set(blocks.flatMap(({ commands }) => commands.filter(isRun).map(shellOf)));
test.for([...shells].filter((shell) => !isInstalled(shell)))("the lines for %s run", (shell, { skip }) => {
  skip(`${shell} is not installed`);
});

const runnable = blocks.filter(({ commands }) => commands.some(isRun));

describe.concurrent("runs as typed:", () => {
  // Some blocks have many lines, and each line starts several processes.
  test.for(runnable)("$name", { timeout: 300_000 }, async ({ commands }, { expect: expectHere }) => {
    await using stage = await Stage.open();
    const path = await writePrograms(stage.directory);
    const env: Record<string, string> = {
      PATH: `${path}:${process.env["PATH"]}`,
      HOME: stage.directory,
      EDITOR: "true",
      QUORATE_CONNECT: stage.server.connectString,
    };
    for (const command of commands.filter(isRun)) {
      // The stage sets this variable instead.
      if (command.startsWith("export QUORATE_CONNECT=")) continue;
      const shell = shellOf(command);
      if (!isInstalled(shell)) continue;
      const { before, shows = /^/, endless, inRepository } = lines[command] ?? {};
      const isEndless = endless !== undefined;
      await before?.(stage);
      const cwd = inRepository === true ? resolve(".") : stage.directory;
      // `exec` replaces the shell, so that the signal reaches the command.
      const script = isEndless ? `exec ${command}` : command;
      await using running = new RunningProcess(shell, ["-c", stage.adapted(script)], { cwd, env });
      if (isEndless) {
        await running.waitForOutput(shows);
        await surviveExpiry(endless, stage, running);
        running.kill("SIGINT");
      }
      const { status, stdout, stderr } = await running.result;
      expectHere({ command, status, stderr }).toEqual({
        command,
        status: isEndless ? 130 : 0,
        stderr: expect.not.stringMatching(/error|^quorate: /im),
      });
      expectHere(stdout + (isEndless ? stderr : "")).toMatch(shows);
    }
  });
});

/** Writes the programs that the lines call: `quorate`, and the reader's own scripts. */
async function writePrograms(directory: string): Promise<string> {
  const path = join(directory, "bin");
  await mkdir(path);
  await mkdir(join(directory, ".config/fish/completions"), { recursive: true });
  const executables = {
    "bin/quorate": `exec "${process.execPath}" "${resolve("packages/quorate/bin/quorate.js")}" "$@"`,
    "bin/npx": '"$@"',
    // Tests must not open a browser.
    "bin/xdg-open": "true",
    "bin/open": "true",
    "backup.sh": "echo backed up",
    "send.sh": `mail=$(cat)
if [ "$mail" = '"slow"' ] && mkdir seen 2>/dev/null; then echo blocked; exec sleep 300; fi
echo "sent $mail"`,
  };
  for (const [name, text] of Object.entries(executables)) {
    await writeFile(join(directory, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  }
  for (const [name, text] of [
    ["scheduler.js", "scheduled"],
    ["server.js", "served"],
  ] as const) {
    await writeFile(join(directory, name), `console.log("${text}");\nsetTimeout(() => {}, 300_000);\n`);
  }
  await writeFile(join(directory, "setup.txt"), "# what the service needs\ncreate /app '{}'\n");
  await writeFile(join(directory, "mails.jsonl"), '{"to":"grace"}\n{"to":"mary"}\n');
  return path;
}
