import type { Driver, Transport } from "@quorate/core";
import { ConnectResponse, FrameDecoder, Reader } from "@quorate/protocol";
import { defaultTransport } from "../../../packages/core/src/transport/default-transport.ts";
import { RawConnection } from "../../conformance/support/raw-connection.ts";
import { driverOver } from "../../support/by-driver/driver-over.ts";
import type { Proxy } from "../../support/proxies.ts";

/** Takes note of a client's session passwords, and can end its sessions at the servers behind its back: what expiry looks like to it. */
export class SessionThief {
  /** The driver for the client: the usual one. */
  readonly driver: Driver;
  readonly #passwords = new Map<bigint, Uint8Array>();
  /** How to hang up on a client, by the session that its open connection serves. */
  readonly #hangUps = new Map<bigint, () => void>();

  constructor() {
    const usual = defaultTransport();
    const transport: Transport = {
      resolve: (host) => usual.resolve(host),
      connect: (target, events) => {
        const decoder = new FrameDecoder();
        let sessionId: bigint | undefined;
        const close = (cause: Error): void => {
          if (sessionId !== undefined && this.#hangUps.get(sessionId) === hangUp) this.#hangUps.delete(sessionId);
          events.close(cause);
        };
        const stream = usual.connect(target, {
          ...events,
          data: (chunk) => {
            if (sessionId === undefined) {
              decoder.push(chunk, (frame) => (sessionId ??= this.#note(frame)));
              if (sessionId !== undefined) this.#hangUps.set(sessionId, hangUp);
            }
            events.data(chunk);
          },
          close,
        });
        const hangUp = (): void => {
          stream.destroy();
          close(new Error("the server closed the connection"));
        };
        return stream;
      },
    };
    this.driver = driverOver(transport);
  }

  /**
   * Resolves when the servers say that the session is gone, and the client has no connection of it any more: of a thousand connections that resume
   * a session while its last one breaks, servers keep about one open when the session is closed, and go on answering its pings.
   */
  async endSession(sessionId: bigint, server: Proxy): Promise<void> {
    const passwd = this.#passwords.get(sessionId);
    if (passwd === undefined) throw new Error(`session ${sessionId} was not opened through this driver`);
    // The client may take its session back before the server has read that it is to be closed.
    while (await resumeAndClose(server, sessionId, passwd));
    this.#hangUps.get(sessionId)?.();
  }

  #note(frame: Buffer): bigint {
    const { sessionId, passwd, timeOut } = ConnectResponse.read(new Reader(frame));
    if (timeOut > 0 && passwd !== null) this.#passwords.set(sessionId, Buffer.from(passwd));
    return sessionId;
  }
}

/** @returns false if there is no such session any more */
async function resumeAndClose({ connectString }: Proxy, sessionId: bigint, passwd: Uint8Array): Promise<boolean> {
  const connection = new RawConnection(connectString);
  const answer = await connection.hello({ timeOut: 10_000, sessionId, passwd });
  // Hung up before it was answered: the client has its session back.
  if (answer === undefined) return true;
  connection.request({ op: "closeSession" });
  while ((await connection.next()).kind !== "closed");
  return answer.response.timeOut > 0;
}
