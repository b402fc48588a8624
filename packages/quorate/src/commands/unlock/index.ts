import type { Command } from "commander";
import { serverCommand, setConnectedAction } from "../../cli/command.ts";
import { parseDuration } from "../../cli/option-values.ts";
import type { UnlockOptions } from "./unlock.ts";

/** Long enough for a holder that releases the lock as soon as it is asked. */
const defaultWaitMs = 2000;

export function unlock(): Command {
  const command = serverCommand(
    {
      name: "unlock",
      arguments: [["<path>", "the lock"]],
      summary: "Ask a lock's holder to release it, or delete the holder's znode",
      details:
        "Shows the holder and asks for confirmation. The holder of a mutex may ignore the request; read-write locks and semaphores need --force. Acts only on the holders that it has shown, never on a successor. Exits with status 1 if there is no holder or the answer is no, 3 if the path does not exist, 4 if the holder has changed, 7 if it still holds the lock after --timeout, and 9 if that is unknown. After status 7, the request remains. Without --holder, --force deletes all holders.",
      examples: [
        ["unlock /locks/backup", "request a release, and wait 2 s for it; otherwise status 7"],
        ["unlock /locks/backup --yes --timeout 1m", "do not ask, and wait longer"],
        ["unlock /locks/backup --force", "the holder loses the lock, but may still be working"],
        ["unlock /limits/exports --force --holder worker-2", "only the permits of one holder"],
      ],
    },
    (own) =>
      own
        .option("--force", "delete the holder's znode instead of requesting a release")
        .option("--holder <name>", "only the holders with this id, host, session or fencing token")
        .option("-t, --timeout <duration>", "how long to wait for the release", parseDuration, defaultWaitMs)
        .option("-y, --yes", "do not ask for confirmation"),
  );
  return setConnectedAction<[string], UnlockOptions>(command, async (run, [path], options) =>
    (await import("./unlock.ts")).unlockHolders(run, path, options),
  );
}
