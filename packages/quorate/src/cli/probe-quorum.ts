import { type ConnectionOptions, withClient } from "./connection.ts";
import { ExitStatus, statusOfError } from "./exit-status.ts";
import type { Run } from "./run.ts";

/**
 * Decides whether there is a quorum if the servers' reports do not. A plain sync would prove nothing, because a leader
 * responds to it without its followers.
 *
 * @throws the error of invalid options or rejected credentials, which say nothing about the quorum
 */
export async function probeQuorum(
  run: Run,
  options: ConnectionOptions & { readonly timeout: number },
): Promise<"yes" | "no"> {
  try {
    await withClient(run, options, (client) => {
      const syncing = client.sync("/", { quorum: true, signal: run.signal, timeoutMs: options.timeout });
      return run.out.progress("probing for a quorum", syncing);
    });
    return "yes";
  } catch (error) {
    run.signal.throwIfAborted();
    const status = statusOfError(error);
    if (status === ExitStatus.usage || status === ExitStatus.denied) throw error;
    return "no";
  }
}
