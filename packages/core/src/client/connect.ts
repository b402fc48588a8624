import { withDeadlineSignal } from "../async/deadline.ts";
import { type ConnectAttempt, ConnectError, InvalidArgumentError } from "../errors/client-errors.ts";
import { messageOf } from "../runtime/realm.ts";
import { holdRealTime } from "../time/timers.ts";
import { Client } from "./client.ts";
import { parseConnectString } from "./connect-string.ts";
import { type ConnectOptions, resolveOptions } from "./options.ts";

/**
 * Opens a session. With `waitForSession: false` the client comes at once, still without a session: its calls wait for a server.
 *
 * @param servers `host:port,host:port/chroot`; the port defaults to 2181. The client tries the servers in shuffled order.
 * @throws InvalidArgumentError before anything is sent; UnsupportedError for an option that the driver cannot serve
 * @throws ConnectError when no server gave a session within `connectTimeoutMs`, a credential was refused or `signal` aborted; lists every server
 *   tried. Nothing is left behind.
 */
export async function connect(servers: string, options: ConnectOptions = {}): Promise<Client> {
  const target = parseConnectString(servers);
  const resolved = resolveOptions(options);
  const callOptions = { signal: options.signal, timeoutMs: resolved.connectTimeoutMs };
  const opened: { client?: Client } = {};
  const releaseRealTime = resolved.driver.isRealTime === true ? holdRealTime() : () => {};
  try {
    return await withDeadlineSignal(callOptions, { op: "connect", hasDefaultTimeout: true }, async (signal) => {
      const client = new Client(target, resolved);
      opened.client = client;
      void client.closed.then(releaseRealTime);
      if (options.waitForSession !== false) await client.whenConnected({ signal });
      return client;
    });
  } catch (error) {
    if (opened.client === undefined) releaseRealTime();
    // The driver cannot work with an option: there was no attempt.
    if (error instanceof InvalidArgumentError) throw error;
    const attempts = attemptsOf(opened.client, error as Error);
    await opened.client?.close();
    const tried = attempts.map(({ server, cause }) => `${server} (${cause.message})`).join(", ");
    const reason = messageOf(error);
    throw new ConnectError(`no session: ${reason}${tried === "" ? "" : `; tried ${tried}`}`, {
      op: "connect",
      attempts,
      cause: error,
    });
  }
}

/** Adds the attempts that were cut short, for servers without a known failure. */
function attemptsOf(client: Client | undefined, cause: Error): readonly ConnectAttempt[] {
  if (client === undefined) return [];
  const { failedAttempts, allTrying } = client;
  const isKnown = (server: string): boolean => failedAttempts.some((attempt) => attempt.server === server);
  return [...failedAttempts, ...allTrying.filter((server) => !isKnown(server)).map((server) => ({ server, cause }))];
}
