import { UnsupportedError } from "@quorate/core";
import { fetch as undiciFetch } from "undici";

const workaround = "discover() the service and send requests inside its run(), to the URL from resolve(instance)";

/**
 * Rejects runtimes whose `fetch` ignores the `dispatcher` option. There, a request to `orders.service` would be
 * resolved through DNS.
 *
 * @throws UnsupportedError
 */
export function checkRuntime(op: string): void {
  const { bun, deno } = process.versions;
  if (bun !== undefined) {
    throw new UnsupportedError(`fetch and undici ignore dispatchers on Bun: ${workaround}`, { op });
  }
  if (deno !== undefined && globalThis.fetch !== (undiciFetch as unknown)) {
    throw new UnsupportedError(
      `Deno's own fetch ignores dispatchers: set globalThis.fetch to undici's fetch first, or ${workaround}`,
      { op },
    );
  }
}
