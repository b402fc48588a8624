import type { Driver } from "@quorate/core";
import { OpCode } from "@quorate/protocol";
import { netTransport } from "../../../packages/core/src/transport/net-transport.ts";
import { wireDriver } from "../../../packages/core/src/wire/wire-driver.ts";

/** An op code that no server implements. */
const unknownOpCode = 999;

/**
 * A driver whose servers reject `addWatch`, as those before 3.6 do: it sends the real server an unknown op code
 * instead. The server then closes the connection. Nothing more is sent on it, because a request that the server handles
 * before it closes could arm a watch, which would then emit a resync by chance.
 */
export function oldServerDriver(): Driver {
  return wireDriver({
    transport: {
      ...netTransport,
      connect(target, events) {
        const stream = netTransport.connect(target, events);
        let isRejected = false;
        return {
          get queuedBytes() {
            return stream.queuedBytes;
          },
          write(bytes) {
            if (isRejected) return;
            const rejected = untilAddWatch(bytes);
            isRejected = rejected !== undefined;
            stream.write(rejected ?? bytes);
          },
          destroy: () => stream.destroy(),
        };
      },
    },
  });
}

/**
 * Each write contains whole frames: length, xid, op code and body.
 *
 * @returns the frames up to the first `addWatch`, with its op code replaced; undefined if there is none
 */
function untilAddWatch(bytes: Uint8Array): Uint8Array | undefined {
  const frames = Buffer.from(bytes);
  for (let at = 0; at < frames.length; at += 4 + frames.readInt32BE(at)) {
    if (frames.readInt32BE(at + 8) !== OpCode.addWatch) continue;
    frames.writeInt32BE(unknownOpCode, at + 8);
    return frames.subarray(0, at + 4 + frames.readInt32BE(at));
  }
  return undefined;
}
