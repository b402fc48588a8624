import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server } from "node:net";
import { formatServer } from "@quorate/core";

/** A port of this machine that refuses connections until it is disposed of. */
export interface RefusingPort extends AsyncDisposable {
  readonly port: number;
  readonly connectString: string;
}

/** The port is the local end of an open connection, so no server can bind it and nothing listens on it. */
export async function refusingPort(host = "127.0.0.1"): Promise<RefusingPort> {
  const server = await listen(0, host);
  const client = connect((server.address() as AddressInfo).port, host);
  await once(client, "connect");
  const port = client.localPort ?? 0;
  // Linux can pick this port as the source of a connection to it, which then connects to itself. A listener on the same
  // port at another address prevents that.
  const guard = process.platform === "linux" ? await listen(port, "127.0.0.2") : undefined;
  return {
    port,
    connectString: formatServer({ host, port }),
    async [Symbol.asyncDispose]() {
      client.destroy();
      await server[Symbol.asyncDispose]();
      await guard?.[Symbol.asyncDispose]();
    },
  };
}

async function listen(port: number, host: string): Promise<Server> {
  const server = createServer((socket) => void socket.on("error", () => {}).resume());
  await once(server.listen(port, host), "listening");
  return server;
}
