import { catchNoAuth, historyPathOf, parentPath } from "@quorate/core/internal";
import { type HistoryHazard, historyHazardAt } from "@quorate/inspector/parts";
import type { Command } from "commander";
import type { Connected } from "../../cli/command.ts";
import { commandLine } from "../../cli/command-line.ts";
import { safeLine } from "../../cli/safe-text.ts";

/** What a write's history means for the programs that list the znode's directory. */
export interface HistoryEffect {
  readonly hazard: HistoryHazard | undefined;
  /** Whether the write keeps no history because of the hazard. */
  readonly isSkipped: boolean;
  /** Says that the write started no history, or how to delete the history that it started. */
  readonly report: (written: { readonly version: number }) => void;
}

export async function historyEffect(
  run: Connected,
  command: Command,
  path: string,
  text: string,
): Promise<HistoryEffect> {
  const { client, out, signal } = run;
  const hazard = await historyHazardAt(client, path, text, { signal });
  const hasKeep = command.getOptionValue("keep") !== undefined;
  // Without a hazard, only a note depends on the next request.
  if (hazard === undefined && (out.isJson || out.isQuiet)) return { hazard, isSkipped: false, report: () => {} };
  const directory = parentPath(historyPathOf(path));
  const isFirst = (await catchNoAuth(client.exists(directory, { signal }))) === undefined;
  const isHarmedAlready = hazard?.harmfulPath === directory && !isFirst;
  const isSkipped = hazard?.isAvoided === true && !isHarmedAlready && !hasKeep;
  const report: HistoryEffect["report"] = ({ version }) => {
    // The user has accepted a history in this directory before.
    if (hazard?.owner === "Spring" && !hazard.isAvoided && !hasKeep) return;
    if (isSkipped) {
      if (!out.isJson)
        out.note(`kept no history, because ${hazard.owner} can fail to start with one here; --keep starts one`);
    } else if (hazard !== undefined) {
      const { owner, harmfulPath } = hazard;
      const repair = safeLine(commandLine(command, ["delete", harmfulPath, "--recursive"]));
      out.warn(`the history can keep ${owner} from starting; with ${owner}, use 'quorate set', and run: ${repair}`);
    } else if (isFirst && version !== 0) {
      const advice = "if another program lists its parent, delete .history and use 'quorate set'";
      out.note(`created ${safeLine(directory)}; ${advice}`);
    }
  };
  return { hazard, isSkipped, report };
}
