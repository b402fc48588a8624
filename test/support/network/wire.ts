import type { WireOp } from "@quorate/testing";
import { defaultTransport } from "../../../packages/core/src/transport/default-transport.ts";
import { openProxy, type Proxy } from "./proxies.ts";

/** Sends a four-letter word to a real or simulated server. Rejects if there is no response. */
export function ask(server: string, word: string): Promise<string> {
  const { host, port } = addressOf(server);
  return new Promise((resolve, reject) => {
    let response = "";
    const stream = defaultTransport().connect(
      { host, address: host, port, tls: undefined },
      {
        open: () => stream.write(Buffer.from(word)),
        data(chunk) {
          response += Buffer.from(chunk).toString();
        },
        close: (cause) =>
          response === "" ? reject(new Error(`no response to ${word}`, { cause })) : resolve(response),
      },
    );
  });
}

/** Opens a proxy to one server for one test, so that its faults and counters affect no other test. */
export function proxyTo(server: string | undefined): Promise<Proxy> {
  if (server === undefined) throw new Error("there is no such server");
  return openProxy(addressOf(server));
}

/** Counts the round trips of `run`, and its requests by type. */
export async function traffic(
  proxy: Proxy,
  run: () => Promise<unknown>,
): Promise<{ readonly roundTrips: number; readonly requests: Readonly<Partial<Record<WireOp | "unknown", number>>> }> {
  const before = proxy.stats();
  await run();
  const after = proxy.stats();
  const requests: Partial<Record<WireOp | "unknown", number>> = {};
  for (const [name, count = 0] of Object.entries(after.requestsByOp)) {
    const op = name as WireOp | "unknown";
    const during = count - (before.requestsByOp[op] ?? 0);
    if (during > 0 && op !== "ping") requests[op] = during;
  }
  return { roundTrips: after.roundTrips - before.roundTrips, requests };
}

/** The host and port of one `host:port`. */
export function addressOf(server: string): { readonly host: string; readonly port: number } {
  const colon = server.lastIndexOf(":");
  return { host: server.slice(0, colon), port: Number(server.slice(colon + 1)) };
}
