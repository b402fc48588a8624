import { formatServer, type ServerAddress } from "../driver/driver.ts";
import { type ConnectString } from "./connect-string.ts";

/** The servers that a client may use. */
export class Servers {
  /** The servers from the connect string, `setServers()` or the SRV records. */
  given: readonly ServerAddress[];
  /** The DNS name of a `dns-srv://` address. Undefined after `setServers()`. */
  service: string | undefined;
  /** The members that the `followEnsemble` option has discovered. */
  learned: readonly ServerAddress[] = [];

  constructor({ servers, service }: ConnectString) {
    this.given = servers;
    this.service = service;
  }

  get all(): readonly ServerAddress[] {
    return [...new Map([...this.given, ...this.learned].map((server) => [formatServer(server), server])).values()];
  }

  has(server: ServerAddress): boolean {
    return this.all.some(({ host, port }) => host === server.host && port === server.port);
  }
}
