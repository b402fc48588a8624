import type { Auth, Client, ConnectOptions, ServerAddress } from "@quorate/core";
import type { CommonOptions, Run } from "./command.ts";
import { type Connecting, enclosingShell } from "./enclosing-shell.ts";
import { CommandError, ExitStatus, UsageError } from "./exit-status.ts";
import type { Output } from "./output.ts";
import { renewableTlsOf, type TlsFileOptions } from "./tls-files.ts";

/** The options of every command that talks to servers. */
export interface ConnectionOptions extends CommonOptions, TlsFileOptions {
  readonly connect: string;
  readonly sessionTimeout?: number;
  readonly connectTimeout?: number;
  readonly authFile?: string;
}

/** @throws UsageError if a file cannot be read or makes no sense */
export async function connectOptionsOf(options: ConnectionOptions): Promise<ConnectOptions> {
  const tls = await renewableTlsOf(options);
  const auth = await identitiesOf(options);
  return {
    ...(options.sessionTimeout === undefined ? {} : { sessionTimeoutMs: options.sessionTimeout }),
    ...(options.connectTimeout === undefined ? {} : { connectTimeoutMs: options.connectTimeout }),
    ...(tls === undefined ? {} : { tls }),
    ...(auth.length === 0 ? {} : { auth }),
  };
}

/** Connects. The caller has to close the client. */
export async function connected(
  { out, signal }: Connecting,
  options: ConnectionOptions,
  extra: ConnectOptions = {},
): Promise<Client> {
  const { connect } = await import("@quorate/core");
  const connecting = connect(options.connect, { ...(await connectOptionsOf(options)), ...extra, signal });
  return out.progress(`connecting to ${options.connect}`, connecting);
}

/**
 * Connects, and closes the client afterwards in any case, which releases everything that the session still holds. In a shell it uses the
 * shell's client, which stays open.
 *
 * @param extra if given, the action gets a client of its own, in a shell too
 */
export async function withClient<T>(
  run: Run,
  options: ConnectionOptions,
  body: (client: Client) => Promise<T>,
  extra?: ConnectOptions,
): Promise<T> {
  const { out } = run;
  const shell = extra === undefined ? enclosingShell.getStore() : undefined;
  const client = await (shell === undefined ? connected(run, options, extra) : shell.connected(run));
  const over = new AbortController();
  void tellOutages(out, client, options.connect, over.signal);
  try {
    const result = await body(client);
    // If the session is lost, an action that follows something just ends, without an error.
    if (shell !== undefined) client.session.signal.throwIfAborted();
    return result;
  } catch (error) {
    const { code, path } = error as { readonly code?: unknown; readonly path?: unknown };
    // A shell closes its client when the session is lost. So the loss is the error to report.
    if (shell !== undefined && code === "CLOSED") client.session.signal.throwIfAborted();
    // Only the root of a chroot can be missing.
    if (code !== "NO_NODE" || path !== "/") throw error;
    const text = `the path in --connect ${options.connect} does not exist there`;
    throw new CommandError(text, ExitStatus.noNode, { cause: error });
  } finally {
    if (shell === undefined) await out.progress("ending the session", client.close());
    over.abort();
  }
}

/** Reports outages. Without that, a command that goes on until somebody ends it looks the same when nothing happens and when no server answers. */
async function tellOutages(out: Output, client: Client, servers: string, signal: AbortSignal): Promise<void> {
  let end: (() => void) | undefined;
  for await (const state of client.states({ signal })) {
    if (state === "connected" || state === "closed") {
      end?.();
      end = undefined;
    } else if (end === undefined) {
      const outage = new Promise<void>((resolve) => {
        end = resolve;
      });
      void out.progress(`no answer from ${servers}, still trying`, outage);
    }
  }
  end?.();
}

async function identitiesOf({ authFile }: ConnectionOptions): Promise<Auth[]> {
  const text = process.env["QUORATE_AUTH"];
  const fromEnvironment = text === undefined ? [] : parseIdentities(text, "QUORATE_AUTH");
  if (authFile === undefined) return fromEnvironment;
  const { readNamedText } = await import("./input-text.ts");
  return [...fromEnvironment, ...parseIdentities(await readNamedText(authFile, "the identity file"), authFile)];
}

/** Each server of a connect string, for commands that talk to all of them. */
export async function namedServers(connectString: string): Promise<readonly ServerAddress[]> {
  const { parseConnectString, serversOfService } = await import("@quorate/core");
  const { servers, service } = parseConnectString(connectString);
  return service === undefined ? servers : serversOfService(service);
}

/**
 * Reads identities, one on each line: `digest:user:password`, `sasl:user:password`, or another scheme with its credential. Empty lines and
 * lines that begin with # do not count.
 *
 * @param source the place where the text is from, for messages, which never show the text itself
 * @throws UsageError
 */
export function parseIdentities(text: string, source: string): Auth[] {
  const lines = text
    .split(/\r\n|\r|\n/)
    .map((line) => line.trimStart())
    .filter((line) => line !== "" && !line.startsWith("#"));
  return lines.map((line, index): Auth => {
    const [, scheme = "", rest = ""] = /^([^:\s]+):(.+)$/.exec(line) ?? [];
    const where = `${source}, identity ${index + 1}`;
    if (scheme === "") throw new UsageError(`${where}: it has to be scheme:credential`);
    if (scheme !== "digest" && scheme !== "sasl") return { scheme, credential: rest };
    const [, username = "", password = ""] = /^([^:]+):(.+)$/.exec(rest) ?? [];
    if (username === "") throw new UsageError(`${where}: it has to be ${scheme}:user:password`);
    return scheme === "sasl" ? { scheme, username, password } : { scheme, username, password };
  });
}
