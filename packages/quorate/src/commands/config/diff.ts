import type { KeptVersion } from "@quorate/config";
import { type ConfigFormat, configFormats } from "@quorate/inspector/parts";
import { type Command, Option } from "commander";
import { type StructuredPatchHunk, structuredPatch } from "diff";
import { serverCommand, setConnectedAction } from "../../cli/command.ts";
import { CommandError, ExitStatus, UsageError } from "../../cli/exit-status.ts";
import { inputData } from "../../cli/input.ts";
import { decodeText } from "../../cli/input-text.ts";
import type { Output } from "../../cli/output.ts";
import { safeLine, safeText } from "../../cli/safe-text.ts";
import { requireStat } from "../../cli/stat.ts";
import { findVersion, formatVersionArgument, parseVersionArgument, type VersionArgument } from "./kept-version.ts";
import { openConfig, requireConfigOrHistory, textCodec } from "./store.ts";
import { assertWritable } from "./validation.ts";

interface Options {
  readonly format?: ConfigFormat;
  readonly file?: string;
}

/** One of the two documents. */
interface Side {
  /** For the header of the diff. */
  readonly label: string;
  readonly text: string;
  /** For `--json`. */
  readonly origin: object;
}

/** The time to compute a diff is quadratic in the number of changed lines. */
const maxEditLength = 2_000;
/** Each line is a string in memory, several times over. */
const maxLines = 200_000;

export function diffConfig(): Command {
  const command = serverCommand(
    {
      name: "diff",
      arguments: [
        ["<path>", ""],
        ["[from]", "a version listed by 'config history'; the previous version if omitted", parseVersionArgument],
        ["[to]", "another version; the current one if omitted", parseVersionArgument],
      ],
      summary: "Compare two versions, or the current version with a file",
      details:
        "Prints a unified diff of the documents, which need not parse. As diff does, exits with status 0 if they are equal and 1 if they differ. Exits with status 3 if a version is not in the history. A version is a number, or an mzxid such as 0x1a4. --json prints path, from, to, equal and diff.",
      examples: [
        ["config diff /config/app", "the last change"],
        ["config diff /config/app 3", "from version 3 to the current version"],
        ["config diff /config/app 3 5", "from version 3 to version 5"],
        ["config diff /config/app --file app.yaml", "what 'config set --file' would change"],
      ],
    },
    (own) =>
      own
        .option("-f, --file <file>", "compare with a file; - for stdin")
        .addOption(
          new Option("--format <format>", "fail unless the second text parses in this format").choices(configFormats),
        ),
  );
  return setConnectedAction<[string, VersionArgument?, VersionArgument?], Options>(
    command,
    async (run, [path, from, to], options) => {
      const { client, out, signal } = run;
      const { file, format } = options;
      if (file !== undefined && to !== undefined) throw new UsageError("specify at most one version with --file");
      // Without a second version, the current one is compared.
      await (to === undefined ? requireStat : requireConfigOrHistory)(client, path, signal);
      await using watcher = await openConfig(
        client,
        path,
        {},
        { signal, fallback: "", codec: textCodec({ isLenient: true }) },
      );
      const versions = await watcher.history({ signal });
      const side = (version: VersionArgument | undefined, index: number): Side =>
        version === undefined
          ? versionSide(path, versions[index], "an earlier version")
          : versionSide(path, findVersion(versions, version), `version ${formatVersionArgument(version)}`);
      const [before, after] =
        file === undefined ? [side(from, 1), side(to, 0)] : [side(from, 0), await fileSide(out, file)];
      if (format !== undefined)
        await assertWritable(out, {
          path,
          stored: "",
          text: after.text,
          format,
          fallback: format,
          allowsAmbiguity: true,
        });

      const lines = unifiedDiff(before, after);
      const diff = lines.map((line) => `${line}\n`).join("");
      const equal = lines.length === 0;
      out.result({ path, from: before.origin, to: after.origin, equal, diff }, () => {
        // As with `config get`, a pipe receives the exact text, so that patch(1) can apply it.
        if (out.isTerminal) for (const line of lines) out.line(colored(out, safeText(line)));
        else if (!equal) out.bytes(Buffer.from(diff));
      });
      return equal ? ExitStatus.ok : ExitStatus.no;
    },
  );
}

/** @throws CommandError */
function versionSide(path: string, kept: KeptVersion<string> | undefined, what: string): Side {
  if (kept === undefined) {
    const message = `${what} of ${path} is not in the history; see 'quorate config history'`;
    const cause = Object.assign(new Error(message), { code: "VERSION_NOT_KEPT", path });
    throw new CommandError(message, ExitStatus.noNode, { cause });
  }
  const { version, mzxid, time, author, value, issues } = kept;
  if (value === undefined) {
    throw new CommandError(`version ${version} of ${path} ${issues[0]?.message ?? "is empty"}`, ExitStatus.failed);
  }
  const by = typeof author === "string" ? `, by ${safeLine(author)}` : "";
  return { label: `${safeLine(path)}\tversion ${version}${by}`, text: value, origin: { version, mzxid, time, author } };
}

async function fileSide(out: Output, file: string): Promise<Side> {
  const data = await inputData(out, undefined, { file });
  return { label: safeLine(file), text: decodeText(Buffer.from(data ?? ""), `the file ${file}`), origin: { file } };
}

/** The lines of the diff; none if the documents are equal. If they differ too much, one hunk replaces all lines. */
function unifiedDiff(before: Side, after: Side): readonly string[] {
  if (before.text === after.text) return [];
  for (const { text } of [before, after]) {
    if (text.split("\n", maxLines + 1).length > maxLines)
      throw new UsageError(`cannot compare a configuration of more than ${maxLines} lines`);
  }
  const patch = structuredPatch("", "", before.text, after.text, "", "", { context: 3, maxEditLength });
  const hunks = patch?.hunks ?? [replacement(before.text, after.text)];
  // An empty range names the line before it.
  const range = (start: number, count: number): string => `${count === 0 ? start - 1 : start},${count}`;
  return [
    `--- ${before.label}`,
    `+++ ${after.label}`,
    ...hunks.flatMap(({ oldStart, oldLines, newStart, newLines, lines }) => [
      `@@ -${range(oldStart, oldLines)} +${range(newStart, newLines)} @@`,
      ...lines,
    ]),
  ];
}

function replacement(before: string, after: string): StructuredPatchHunk {
  const [removed, added] = [signedLines("-", before), signedLines("+", after)];
  const count = (lines: readonly string[]): number => lines.filter((line) => !line.startsWith("\\")).length;
  return { oldStart: 1, oldLines: count(removed), newStart: 1, newLines: count(added), lines: [...removed, ...added] };
}

function signedLines(sign: string, text: string): readonly string[] {
  const lines = text.split("\n").map((line) => sign + line);
  return lines.at(-1) === sign ? lines.slice(0, -1) : [...lines, "\\ No newline at end of file"];
}

function colored({ colors }: Output, line: string): string {
  if (line.startsWith("@")) return colors.cyan(line);
  if (line.startsWith("+")) return colors.green(line);
  return line.startsWith("-") ? colors.red(line) : line;
}
