import type { Driver, Transport } from "@quorate/core";
import { ConnectResponse, FrameDecoder, Reader } from "@quorate/protocol";
import { defaultTransport } from "../../../packages/core/src/transport/default-transport.ts";
import { RawConnection } from "../../conformance/support/raw-connection.ts";
import { driverOver } from "../../support/by-driver/driver-over.ts";
import { eventually } from "../../support/eventually.ts";
import type { Proxy } from "../../support/network/proxies.ts";
import type { Servers } from "../../support/servers/servers.ts";

/**
 * Simulates session expiry. Records a client's session passwords, and uses them to close its sessions from another
 * connection.
 */
export class SessionKiller {
  /** The driver to pass to `connect()`. */
  readonly driver: Driver;
  readonly #servers: Servers;
  readonly #passwords = new Map<bigint, Uint8Array>();
  /** For each session, a function that closes the client's current connection. */
  readonly #hangUps = new Map<bigint, () => void>();

  constructor(servers: Servers) {
    this.#servers = servers;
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
   * Resolves when the servers report that the session is gone and the client's connection is closed. The connection is
   * closed explicitly because, about once in a thousand times, a server keeps it open after the session is closed and
   * still responds to its pings.
   */
  async endSession(sessionId: bigint): Promise<void> {
    const passwd = this.#passwords.get(sessionId);
    if (passwd === undefined) throw new Error(`session ${sessionId} was not opened through this driver`);
    // A follower keeps one pending revalidation for each session. If the client resumes there at the same time, one of
    // the two connections never gets a response. The leader responds to both.
    const leader = await eventually(() => this.#servers.leader());
    // Retry, because the client may resume its session before the server has processed the close.
    while (await resumeAndClose(leader.proxy, sessionId, passwd));
    this.#hangUps.get(sessionId)?.();
  }

  #note(frame: Buffer): bigint {
    const { sessionId, passwd, timeOut } = ConnectResponse.read(new Reader(frame));
    if (timeOut > 0 && passwd !== null) this.#passwords.set(sessionId, Buffer.from(passwd));
    return sessionId;
  }
}

/** @returns false if the session no longer exists */
async function resumeAndClose({ connectString }: Proxy, sessionId: bigint, passwd: Uint8Array): Promise<boolean> {
  const connection = new RawConnection(connectString);
  const reply = await connection.hello({ timeOut: 10_000, sessionId, passwd });
  // The server disconnected before responding, because the client resumed its session.
  if (reply === undefined) return true;
  connection.request({ op: "closeSession" });
  while ((await connection.next()).kind !== "closed");
  return reply.response.timeOut > 0;
}
