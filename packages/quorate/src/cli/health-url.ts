import http, { type IncomingMessage } from "node:http";
import https from "node:https";
import querystring from "node:querystring";
import type { HealthCheckOptions } from "@quorate/core/internal";
import type { Command } from "commander";
import { UsageError } from "./exit-status.ts";
import { parseDuration } from "./option-values.ts";

const maxRedirects = 20;
const redirectStatuses: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);

export interface HealthOptions {
  readonly healthUrl?: string;
  readonly healthInterval?: number;
}

/** @param effect what the process does only while it is healthy */
export function addHealthOptions(command: Command, effect: string): Command {
  return command
    .option(
      "--health-url <url>",
      `${effect} only while a GET of this URL returns 2xx within 5 s; follows redirects, and verifies certificates (add a CA with NODE_EXTRA_CA_CERTS); a user and password in the URL are sent as basic authentication, and other users of the machine can see them`,
    )
    .option("--health-interval <duration>", "interval between health checks (default: 5s)", parseDuration);
}

/** @throws UsageError */
export function healthCheckFrom({ healthUrl, healthInterval }: HealthOptions): HealthCheckOptions | undefined {
  return healthUrl === undefined ? undefined : { check: healthCheckOf(healthUrl), intervalMs: healthInterval };
}

/**
 * Returns a check that rejects unless a GET of the URL ends with a 2xx status. No error contains the URL, which may
 * have a password.
 *
 * @throws UsageError
 */
export function healthCheckOf(text: string): (signal: AbortSignal) => Promise<void> {
  // "localhost:8080" parses, with the scheme "localhost".
  const first = URL.canParse(text) ? new URL(text) : undefined;
  if (first === undefined || !/^https?:$/.test(first.protocol))
    throw new UsageError("--health-url must be a URL that starts with http:// or https://");
  const { username, password, origin } = first;
  const credentials = Buffer.from(querystring.unescape(`${username}:${password}`)).toString("base64");
  const auth = username + password === "" ? {} : { authorization: `Basic ${credentials}` };
  return async (signal) => {
    let url = first;
    for (let redirects = 0; redirects <= maxRedirects; redirects++) {
      const { statusCode = 0, headers } = await get(url, url.origin === origin ? auth : {}, signal);
      if (statusCode >= 200 && statusCode < 300) return;
      if (!redirectStatuses.has(statusCode) || headers.location === undefined) throw new Error(`status ${statusCode}`);
      url = new URL(headers.location, url);
    }
    throw new Error(`more than ${maxRedirects} redirects`);
  };
}

/** Resolves with the response's head, and discards its body. Avoids fetch(), which blocks ports such as 6000. */
function get(url: URL, auth: { readonly authorization?: string }, signal: AbortSignal): Promise<IncomingMessage> {
  const target = Object.assign(new URL(url), { username: "", password: "" });
  const headers = { accept: "*/*", "user-agent": "node", ...auth };
  return new Promise((resolve, reject) => {
    // No shared agent: a reused connection would pass even if the server accepts no new ones.
    const request = (url.protocol === "https:" ? https : http).get(target, { agent: false, headers, signal });
    request.on("response", (response) => resolve(response.destroy()));
    // The error for a host with several addresses has no message.
    request.on("error", (cause: NodeJS.ErrnoException) =>
      reject(cause.message === "" ? new Error(`connect ${cause.code}`, { cause }) : cause),
    );
  });
}
