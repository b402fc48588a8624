import { ConnectRequest, Reader, type Writer } from "@quorate/protocol";
import type { Session } from "../sessions/session-tracker.ts";
import type { ConnectionHost } from "./connection-host.ts";

export type Handshake =
  | { readonly kind: "open"; readonly session: Session; reply(writer: Writer): void }
  /** The requested session has ended, or its password differs. */
  | { readonly kind: "expired"; reply(writer: Writer): void }
  /** This server cannot serve the client, and hangs up without a word. */
  | { readonly kind: "refused" };

const noPassword = new Uint8Array(16);
/** Bytes of a ConnectRequest besides its password. The flag, which clients from before 3.4 do not send, adds one more. */
const requestBytes = 28;

/**
 * Answers a client's first frame: with a new session, with an old one resumed, or not at all.
 *
 * @throws ProtocolError when the frame is none of this
 */
export function shakeHands(frame: Buffer, host: ConnectionHost, shaken: (handshake: Handshake) => void): void {
  const request = ConnectRequest.read(new Reader(frame));
  const { state, conditions, options, authority } = host;
  const isOldClient = frame.length <= requestBytes + (request.passwd?.length ?? 0);
  const session = state.sessions.all.get(request.sessionId);
  const isRefused =
    !authority.isServing ||
    (conditions.isReadOnly && !request.readOnly) ||
    // The client knows more than this server does.
    (request.lastZxidSeen > state.lastZxid && request.lastZxidSeen > authority.initialZxid) ||
    // A read-only server knows only sessions of its own.
    (conditions.isReadOnly && session?.isLocal === false);
  if (isRefused) return shaken({ kind: "refused" });
  const answered = (granted: Session | undefined): void => {
    const reply = (writer: Writer): void => {
      writer.int(0);
      writer.int(granted?.timeoutMs ?? 0);
      writer.long(granted?.id ?? 0n);
      writer.buffer(granted?.password ?? noPassword);
      if (!isOldClient) writer.boolean(conditions.isReadOnly);
    };
    shaken(granted === undefined ? { kind: "expired", reply } : { kind: "open", session: granted, reply });
  };
  const timeoutMs = Math.min(Math.max(request.timeOut, options.minSessionTimeoutMs), options.maxSessionTimeoutMs);
  if (request.sessionId === 0n) return authority.openSession(timeoutMs, answered);
  // As in 3.8, a client that names a session ends that session's connection, even with a wrong password.
  session?.connection?.drop("moved");
  const { sessionId, passwd } = request;
  authority.resumeSession({ sessionId, password: passwd ?? noPassword, timeoutMs }, answered);
}

const wordLength = 4;

/** Collects a connection's first four bytes: a word for people, or the length of a first frame. */
export class WordProbe {
  #bytes: Buffer = Buffer.alloc(0);

  /** The four bytes as text, with all bytes that have come; undefined until there are four. */
  push(chunk: Uint8Array): { readonly word: string; readonly bytes: Buffer } | undefined {
    if (this.#bytes.length >= wordLength) return { word: "", bytes: Buffer.from(chunk) };
    this.#bytes = Buffer.concat([this.#bytes, chunk]);
    if (this.#bytes.length < wordLength) return undefined;
    return { word: this.#bytes.toString("latin1", 0, wordLength), bytes: this.#bytes };
  }
}
