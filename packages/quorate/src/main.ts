import { endWithoutReader, readerGone } from "./cli/broken-pipe.ts";
import { commandGroups } from "./cli/command-table.ts";
import { ExitStatus } from "./cli/exit-status.ts";
import { run } from "./cli/program.ts";

endWithoutReader();
const status = await run(process.argv.slice(2), { groups: commandGroups });
// The answer is lost, whatever it was.
process.exitCode = readerGone.reason === ExitStatus.failed ? ExitStatus.failed : status;
