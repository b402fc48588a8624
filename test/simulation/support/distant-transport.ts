import type { Transport } from "@quorate/core";
import { defaultTransport } from "../../../packages/core/src/transport/default-transport.ts";

/** A transport that adds `roundTripMs` to the simulated network's latency, half in each direction. */
export function distantTransport(roundTripMs: number): Transport {
  const transport = defaultTransport();
  const link = (): ((deliver: () => void) => void) => {
    // Timers that are due within one millisecond may fire in any order, but the bytes must stay in order.
    const inFlight: (() => void)[] = [];
    return (deliver) => {
      inFlight.push(deliver);
      setTimeout(() => inFlight.shift()?.(), roundTripMs / 2);
    };
  };
  return {
    resolve: (host) => transport.resolve(host),
    connect: (target, events) => {
      const [send, receive] = [link(), link()];
      const stream = transport.connect(target, {
        open: () => events.open(),
        close: (cause) => receive(() => events.close(cause)),
        data: (chunk) => receive(() => events.data(chunk)),
      });
      return {
        queuedBytes: 0,
        write: (bytes) => send(() => stream.write(bytes)),
        destroy: () => stream.destroy(),
      };
    },
  };
}
