import {
  OpCode,
  type OperationName,
  operationName,
  operations,
  ProtocolError,
  Reader,
  WatcherEvent,
  Xid,
} from "@quorate/protocol";
import type { Call } from "./call.ts";

/** An answer that confirms the session. The answer to a credential does not. */
interface Confirming {
  /** `performance.now()` of the moment when its request was sent. */
  readonly sentAt: number;
  readonly errorCode: number;
}

/** The kinds of frames that a server sends. */
export type Arrival =
  | (Confirming & { readonly kind: "answer"; readonly call: Call; readonly reply: unknown })
  | { readonly kind: "watch"; readonly event: WatcherEvent; readonly zxid: bigint }
  | (Confirming & { readonly kind: "pong" })
  | { readonly kind: "auth"; readonly errorCode: number }
  /** Answers to the relay's own requests. The C client has asked for nothing, and an answer would end the process. */
  | (Confirming & { readonly kind: "rearmed" })
  | { readonly kind: "closed" };

interface Sent {
  readonly xid: number;
  readonly type: number;
  /** `performance.now()` */
  readonly sentAt: number;
  /** Undefined for requests that the session's user did not make. */
  readonly call: Call | undefined;
}

/**
 * Matches answers with requests, on the way between the C client and the server. The C client believes every frame: an answer without a
 * request fails an assertion and ends the process, and one that it cannot decode leaves it with wild pointers. This class finds both before
 * the C client sees them.
 */
export class Traffic {
  /** Requests that the C client has been given and that have not come out of its connection yet. It sends them in this order. */
  readonly #expected: Call[] = [];
  readonly #requests: Sent[] = [];
  /** By xid. The server answers the requests of each xid in order. */
  readonly #own: Readonly<Record<number, Sent[]>> = { [Xid.ping]: [], [Xid.auth]: [], [Xid.setWatches]: [] };
  /** The highest zxid of an answer. */
  lastZxid = 0n;

  /** Whether the C client still has to send requests that it was given. */
  get isBehind(): boolean {
    return this.#expected.length > 0;
  }

  get unansweredSince(): number | undefined {
    let oldest: number | undefined;
    for (const [first] of [this.#requests, ...Object.values(this.#own)]) {
      if (first !== undefined && (oldest === undefined || first.sentAt < oldest)) oldest = first.sentAt;
    }
    return oldest;
  }

  /** The order of the calls must be the order in which the C client gets the requests. */
  expect(call: Call): void {
    this.#expected.push(call);
  }

  /** Forgets a request that the C client has refused after all. */
  forget(call: Call): void {
    const at = this.#expected.lastIndexOf(call);
    if (at !== -1) this.#expected.splice(at, 1);
  }

  /**
   * Notes a frame on its way to the server, the C client's or the relay's own.
   *
   * @throws ProtocolError on a frame that nobody has caused
   */
  sent(frame: Buffer, sentAt: number): void {
    const xid = frame.readInt32BE(0);
    const type = frame.readInt32BE(4);
    const own = this.#own[xid];
    if (own !== undefined) {
      own.push({ xid, type, sentAt, call: undefined });
    } else if (type === OpCode.closeSession) {
      this.#requests.push({ xid, type, sentAt, call: undefined });
    } else {
      const call = this.#expected.shift();
      if (call === undefined) throw new ProtocolError(`a request of type ${type} that nobody has made`);
      this.#requests.push({ xid, type: patched(frame, type, call), sentAt, call });
    }
  }

  /**
   * Reads a frame of the server.
   *
   * @throws ProtocolError on a frame that the C client must not see
   */
  received(frame: Buffer): Arrival {
    const reader = new Reader(frame);
    const xid = reader.int();
    const zxid = reader.long();
    const errorCode = reader.int();
    if (xid === Xid.notification) return { kind: "watch", event: WatcherEvent.read(reader), zxid };
    const queue = this.#own[xid] ?? this.#requests;
    const sent = queue[0];
    if (sent?.xid !== xid) throw new ProtocolError(`an answer with xid ${xid} that nobody asked for`);
    // This comes before any change: a reply that cannot be parsed leaves its request among those without an answer.
    const reply = sent.call !== undefined && errorCode === 0 ? decoded(sent.type, reader) : undefined;
    if (sent.type === OpCode.create && reply !== undefined) Object.assign(reply as object, { zxid });
    queue.shift();
    if (xid === Xid.auth) return { kind: "auth", errorCode };
    const { sentAt, call } = sent;
    if (xid === Xid.ping) return { kind: "pong", sentAt, errorCode };
    if (zxid > this.lastZxid) this.lastZxid = zxid;
    if (xid === Xid.setWatches) return { kind: "rearmed", sentAt, errorCode };
    return call === undefined ? { kind: "closed" } : { kind: "answer", sentAt, errorCode, call, reply };
  }
}

/**
 * Corrects the C client's request where the binding cannot express it. The binding writes null as the text "null", so it was given no bytes:
 * the length behind the path says which of the two it is. It takes only 32 of the 64 bits of a time to live. And it does not know create2,
 * which differs from create only in its number, and whose answer begins like the one that the C client waits for.
 */
function patched(frame: Buffer, type: number, { operation }: Call): number {
  if ("data" in operation && operation.data === null) frame.writeInt32BE(-1, dataLengthAt(frame));
  if (operation.op === "createTtl") frame.writeBigInt64BE(operation.ttl, frame.length - 8);
  if (operation.op !== "create2" || type !== OpCode.create) return type;
  frame.writeInt32BE(OpCode.create2, 4);
  return OpCode.create2;
}

/** The length comes after the header and the path. */
function dataLengthAt(frame: Buffer): number {
  return 12 + frame.readInt32BE(8);
}

function decoded(type: number, reader: Reader): unknown {
  const name: OperationName | undefined = operationName(type);
  if (name === undefined) throw new ProtocolError(`an answer to a request of the unknown type ${type}`);
  return operations[name].reply.read(reader);
}
