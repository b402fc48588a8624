import { randomUUID } from "node:crypto";
import { openAcl } from "@quorate/core";
import { CreateMode } from "@quorate/protocol";
import { RawConnection } from "./raw-connection.ts";

/** A test case that uses raw connections. */
export interface WireCase {
  readonly name: string;
  readonly run: (wire: Wire) => Promise<void>;
}

/** A wire case's connections, root path and recorded output. */
export class Wire {
  readonly servers: readonly string[];
  readonly #connections: RawConnection[] = [];
  readonly #lines: string[] = [];
  readonly base: string = `/conformance-${randomUUID()}`;

  constructor(servers: readonly string[]) {
    this.servers = servers;
  }

  readonly record = (line: string): void => {
    this.#lines.push(line.replaceAll(`${this.base}/`, "/").replaceAll(this.base, "/"));
  };

  /** Opens a connection without a handshake. */
  connection(server: string = this.servers[0] as string): RawConnection {
    const connection = new RawConnection(server);
    this.#connections.push(connection);
    return connection;
  }

  /** A connection with a new session. */
  async session(): Promise<RawConnection> {
    const connection = this.connection();
    await connection.hello();
    return connection;
  }

  /** Like `session()`, and also creates the case's root. */
  async sessionWithRoot(): Promise<RawConnection> {
    const connection = await this.session();
    await create(connection, this.base);
    return connection;
  }

  finish(): string {
    for (const connection of this.#connections) connection.close();
    return `${this.#lines
      .join("\n")
      .replaceAll(/[ \t]+$/gm, "")
      .trimEnd()}\n`;
  }
}

/** Creates a znode with the open ACL. */
export async function create(connection: RawConnection, path: string, flags: number = CreateMode.persistent) {
  return connection.call({ op: "create2", path, data: null, acl: openAcl, flags });
}
