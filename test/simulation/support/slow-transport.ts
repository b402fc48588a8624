import type { Transport } from "@quorate/core";
import { defaultTransport } from "../../../packages/core/src/transport/default-transport.ts";

/** A transport that delivers `bytesPerMs` to the servers, like a busy server that reads slowly. */
export function slowTransport(bytesPerMs: number): Transport {
  const transport = defaultTransport();
  return {
    resolve: (host) => transport.resolve(host),
    connect: (target, events) => {
      const stream = transport.connect(target, events);
      let freeAt = 0;
      // Timers that are due within one millisecond may fire in any order, but the bytes must stay in order.
      const unsent: Uint8Array[] = [];
      return {
        queuedBytes: 0,
        write: (bytes) => {
          // Delivers the bytes in chunks, so that the server processes the requests one by one.
          for (let at = 0; at < bytes.length; at += bytesPerMs * 10) {
            const part = bytes.slice(at, at + bytesPerMs * 10);
            freeAt = Math.max(freeAt, performance.now()) + part.length / bytesPerMs;
            unsent.push(part);
            setTimeout(() => stream.write(unsent.shift() as Uint8Array), freeAt - performance.now());
          }
        },
        destroy: () => stream.destroy(),
      };
    },
  };
}
