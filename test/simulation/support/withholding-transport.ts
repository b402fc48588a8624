import type { Transport } from "@quorate/core";
import { FrameDecoder, operationName } from "@quorate/protocol";
import { defaultTransport } from "../../../packages/core/src/transport/default-transport.ts";

/** The client never uses this xid, and does not receive its response. */
const lateXid = 0x7fff_fff0;

function withLength(frame: Buffer): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(4), frame]);
  bytes.writeInt32BE(frame.length);
  return bytes;
}

/** A simulated transport that loses a request with its connection, and can apply it later, as a paused member does. */
export function withholdingTransport() {
  const network = defaultTransport();
  const requests: string[] = [];
  let pending: { readonly op: string; resolve(applyLate: () => void): void } | undefined;
  let current: ReturnType<Transport["connect"]> | undefined;
  const transport: Transport = {
    resolve: (host) => network.resolve(host),
    connect(target, events) {
      const [incoming, outgoing] = [new FrameDecoder(), new FrameDecoder()];
      const receive = (frame: Buffer): void => {
        if (frame.readInt32BE(0) !== lateXid) events.data(withLength(frame));
      };
      const stream = network.connect(target, { ...events, data: (chunk) => incoming.push(chunk, receive) });
      current = stream;
      let isLost = false;
      const send = (frame: Buffer): void => {
        if (isLost) return;
        const bytes = withLength(frame);
        const op = frame.readInt32BE(0) > 0 ? operationName(frame.readInt32BE(4)) : undefined;
        if (op !== undefined) requests.push(op);
        if (pending === undefined || op !== pending.op || frame.includes("_sync_")) return stream.write(bytes);
        isLost = true;
        bytes.writeInt32BE(lateXid, 4);
        pending.resolve(() => current?.write(bytes));
        pending = undefined;
        setTimeout(() => events.close(new Error("no response")), 20);
      };
      return { queuedBytes: 0, write: (chunk) => outgoing.push(chunk, send), destroy: () => stream.destroy() };
    },
  };
  /** Loses the next request of this kind, except a quorum sync, and resolves with a function that applies it. */
  const withhold = (op: string) => new Promise<() => void>((resolve) => (pending = { op, resolve }));
  return { transport, requests, withhold };
}
