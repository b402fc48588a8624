import { type Client, connect, type Lease } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { type SettledResult, settledResult } from "./recorders.ts";
import type { Routes } from "./routes.ts";

/** The error codes that are expected while servers and connections fail. */
const expected = new Set(["CONNECTION_LOSS", "TIMEOUT", "LEASE_LOST", "BAD_VERSION"]);

/** The state that the storm's clients share. */
export interface Storm {
  isOver: boolean;
  readonly holders: Set<Lease>;
  /** The counter versions that successful writes returned. */
  readonly versions: Set<number>;
  /** Descriptions of the invariant violations found. */
  readonly violations: string[];
}

/** A client that continuously increments, reads and locks, and counts its results. */
export class StormClient {
  readonly routes: Routes;
  readonly client: Client;
  readonly sessions = new Set<bigint>();
  readonly #storm: Storm;
  increments = 0;
  /** Increments that may or may not have been applied. */
  unknown = 0;
  holds = 0;
  reads = 0;
  isHolding = false;

  private constructor(routes: Routes, client: Client, storm: Storm) {
    this.routes = routes;
    this.client = client;
    this.#storm = storm;
  }

  static async open(routes: Routes, storm: Storm): Promise<StormClient> {
    return new StormClient(routes, await connect(routes.connectString, { sessionTimeoutMs: 4_000 }), storm);
  }

  /** Resolves after the storm is over and all calls have settled. */
  async run(): Promise<void> {
    await Promise.all([this.#repeat(() => this.#count()), this.#repeat(() => this.#lock()), this.#watchReads()]);
  }

  async #repeat(step: () => Promise<void>): Promise<void> {
    while (!this.#storm.isOver) {
      this.sessions.add(this.client.session.id);
      await step();
      // Yield to timers and sockets, even if the step failed immediately.
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  async #count(): Promise<void> {
    const read = await this.#expecting(this.client.get("/storm/counter"));
    if ("error" in read) return;
    const { data, stat } = read.value;
    const next = String(Number(Buffer.from(data ?? [])) + 1);
    const written = await this.#expecting(this.client.set("/storm/counter", next, { version: stat.version }));
    if ("value" in written) this.#counted(written.value.version);
    else if (written.error.outcome === "unknown") this.unknown++;
  }

  #counted(version: number): void {
    this.increments++;
    const { versions, violations } = this.#storm;
    if (versions.has(version)) violations.push(`two writes returned version ${version}`);
    versions.add(version);
  }

  async #lock(): Promise<void> {
    const acquired = await this.#expecting(new Mutex(this.client, "/storm/lock").acquire({ timeoutMs: 30_000 }));
    if ("error" in acquired) return;
    const lease = acquired.value;
    for (const other of this.#storm.holders) {
      if (isHeld(other) && isHeld(lease)) this.#storm.violations.push("two holders");
    }
    this.#storm.holders.add(lease);
    this.isHolding = true;
    // The write is bound to the session, so it may fail when the session ends.
    if ("value" in (await this.#expecting(this.#note(lease), "SESSION_EXPIRED"))) this.holds++;
    // While suspended, keep the lock for as long as the lease is valid.
    while (this.client.state === "suspended" && isHeld(lease)) await new Promise((resolve) => setTimeout(resolve, 10));
    this.#storm.holders.delete(lease);
    this.isHolding = false;
    const released = await settledResult(lease.release());
    if ("error" in released) this.#storm.violations.push(`release: ${released.error.message}`);
  }

  async #note(lease: Lease): Promise<void> {
    const entry = ["/storm/log/n-", String(lease.fencingToken), { mode: "persistent-sequential" }] as const;
    if (this.client.capabilities.has("transactions")) {
      await lease
        .transaction()
        .create(...entry)
        .commit();
    } else {
      // Write through the session that owns the lock's znode. If the lease is still held, that is the current session.
      const { session } = this.client;
      lease.assertHeld();
      await session.create(...entry);
    }
  }

  /** Checks that a session's reads never go back in time, whichever members serve them. */
  async #watchReads(): Promise<void> {
    let session: bigint | undefined;
    let newest = 0n;
    await this.#repeat(async () => {
      const before = this.client.session.id;
      const read = await this.#expecting(this.client.get("/storm/counter"));
      if ("error" in read || this.client.session.id !== before) return;
      const { mzxid } = read.value.stat;
      if (session === before && mzxid < newest) this.#storm.violations.push("a read went back in time");
      session = before;
      newest = mzxid;
      this.reads++;
    });
  }

  async #expecting<T>(promise: Promise<T>, also?: string): Promise<SettledResult<T>> {
    const end = await settledResult(promise);
    if ("error" in end && end.error.code !== also && !expected.has(end.error.code ?? "")) {
      this.#storm.violations.push(String(end.error.stack));
    }
    return end;
  }
}

function isHeld(lease: Lease): boolean {
  try {
    lease.assertHeld();
    return true;
  } catch {
    return false;
  }
}
