import { sleep } from "../../../../../test/support/sleep.ts";
import { seededRandom } from "../../../../../test/sweep/support/virtual-time.ts";
import { wireDriver } from "../../../src/wire/wire-driver.ts";
import { type Listener, MemoryNetwork } from "./memory-network.ts";
import { open } from "./open-session.ts";
import { ScriptedServer } from "./scripted-server.ts";

export interface Outage {
  /** A balancer chooses one of three members at random for each connection. */
  readonly topology: "standalone" | "three addresses" | "balancer";
  /**
   * - `restart`: all servers close their connections, and refuse new ones for `outageMs`.
   * - `silent`: the client's server stops responding, for `outageMs` if it is standalone and otherwise forever.
   * - `both`: a restart from which one member returns silent. A standalone server is silent instead of refusing.
   */
  readonly fault: "restart" | "silent" | "both";
  /** A paused server accepts connections and responds when it continues. An unreachable one drops the SYN. */
  readonly silence: "paused" | "unreachable";
  readonly outageMs: number;
  /** The time for each handshake after the fault. */
  readonly handshakeMs: number;
  /** A client that sends a request as the fault begins notices silence earlier than an idle one. */
  readonly isBusy?: boolean;
}

/** Runs one session of 10 s through an outage that starts at a random moment between two pings. */
export async function losesSession(outage: Outage, seed: number, driverOf = wireDriver): Promise<boolean> {
  const { topology, fault, silence, outageMs, handshakeMs } = outage;
  const [random, faultRandom] = [seededRandom(1 + seed * 7_919), seededRandom(2 + seed * 104_729)];
  const network = new MemoryNetwork();
  network.names.set("zk.test", topology === "three addresses" ? ["10.0.0.1", "10.0.0.2", "10.0.0.3"] : ["10.0.0.1"]);
  const server = new ScriptedServer(network, { timeOut: 10_000 });
  network.listeners.get = () => server;
  const options = { servers: [{ host: "zk.test", port: 2181 }], sessionTimeoutMs: 10_000, attemptTimeoutMs: 15_000 };
  const { session, events } = open(network, { ...options, random }, driverOf({ transport: network }));
  await sleep(1_700 + Math.floor(faultRandom.float() * 1_600));

  const endsAt = performance.now() + outageMs;
  const remainingMs = (): number => Math.max(0, endsAt - performance.now());
  const silent: Listener = { reachable: silence === "paused" ? "open" : "silent", accept() {} };
  network.listeners.get = (address) => {
    if (topology === "standalone" && fault !== "restart") {
      return remainingMs() > 0 && silence !== "paused" ? silent : server;
    }
    if (fault !== "silent" && remainingMs() > 0) return undefined;
    const isFaulty = topology === "balancer" ? faultRandom.float() < 1 / 3 : address === network.dialled[0];
    return fault !== "restart" && isFaulty ? silent : server;
  };
  server.onHandshake = ({ connection }) => {
    setTimeout(() => connection.openSession(), remainingMs() + handshakeMs);
    return true;
  };
  if (fault === "silent") server.connection.peer.onData = () => {};
  else server.connection.peer.close();
  if (outage.isBusy === true) session.request({ op: "sync", path: "/" }).catch(() => {});

  await sleep((session.acknowledgedAt ?? 0) + 7_500 - performance.now());
  const isLost = events.all("connected").length < 2;
  await session.close({ timeoutMs: 0 });
  return isLost;
}
