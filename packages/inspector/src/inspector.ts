import type { IncomingMessage, ServerResponse } from "node:http";
import type { Client } from "@quorate/core";
import { checkObject } from "@quorate/core/internal";
import { PageServer } from "./http/page-server.ts";
import { Inspection, type InspectionOptions } from "./inspection/inspection.ts";

/**
 * A live web page of the locks, leaders, services and other recipes in an ensemble. It has no authentication of its
 * own: anyone who can reach it sees the tree with the client's permissions, and can change it if `allowChanges` is set.
 */
export interface Inspector extends AsyncDisposable {
  /**
   * A `node:http` request handler. Mount it at any path, protected by your own authentication:
   * `app.use("/zk", login, inspector.handle)`. It routes by the last segment of the URL only.
   */
  readonly handle: (request: IncomingMessage, response: ServerResponse) => void;
  /** Ends all open responses. The client stays open. */
  close(): Promise<void>;
}

export interface InspectorOptions extends InspectionOptions {
  /**
   * Returns the authenticated user's name, which is recorded in a configuration's history. Default:
   * `inspector@<host name>`.
   */
  readonly authorOf?: ((request: IncomingMessage) => string | undefined) | undefined;
}

/**
 * Creates an inspector. The tree loads in the background, and the page shows what has loaded so far.
 *
 * `signal` and `timeoutMs` (default: none) limit the wait for a connection. Aborting the signal later stops the
 * inspection.
 *
 * The inspector keeps the name and stat of every znode in memory, so set `path` for a large tree. It uses one
 * persistent watch, or a watch on each znode if the servers have no persistent watches. With `path`, it also watches
 * that znode's configuration history and reports.
 *
 * To validate edits of YAML and TOML, install `yaml` and `smol-toml`; `quorate ui` includes both. The commands in the
 * page's advice have the client's servers and chroot; add your credentials and TLS options. If your login responds with
 * 401 or 403, the page shows the body, provided that it is one short line without HTML.
 *
 * @example
 * ```ts
 * import { createServer } from "node:http";
 *
 * const inspector = await createInspector(client);
 * createServer(inspector.handle).listen(8080, "127.0.0.1");
 * ```
 *
 * @remarks
 * An empty election or service is recognized only if the inspector has seen it in use, if it has data from
 * `proclaim()`, or by a name such as `leader` or `services/<name>`.
 */
export function createInspector(client: Client, options: InspectorOptions = {}): Promise<Inspector> {
  return openInspector(client, options, []);
}

/**
 * `createInspector()` for `quorate ui`.
 *
 * @param commandOptions the options that follow `--connect` in each command that the page advises
 * @internal
 */
export async function openInspector(
  client: Client,
  options: InspectorOptions,
  commandOptions: readonly string[],
): Promise<Inspector> {
  checkObject(options, { op: "createInspector" });
  const { authorOf, ...others } = options;
  const inspection = await Inspection.open(client, others);
  const server = new PageServer(inspection, options.allowChanges === true, authorOf, commandOptions);
  const close = async (): Promise<void> => {
    server.close();
    await inspection.close();
  };
  return { handle: (request, response) => void server.handle(request, response), close, [Symbol.asyncDispose]: close };
}
