import type { Operation } from "@quorate/protocol";
import type { EmbeddedServer } from "@quorate/testing";
import { sleep } from "../../support/sleep.ts";
import { describeOperation, isWrite, type Link } from "./link.ts";
import { poll } from "./virtual-time.ts";

/**
 * When the server applies a withheld write. If the round ends before that moment, it is `idle`.
 *
 * - a number: before that request of the next connection, while the client determines the outcome
 * - `retry`: before the client's next write
 * - `in-use`: after the call has returned or has started its callback
 * - `aborted`: after the caller has aborted, and the client has cleaned up
 * - `idle`: after the round has released everything
 */
export type Moment = number | "retry" | "in-use" | "aborted" | "idle";

type Znode = ReturnType<EmbeddedServer["snapshot"]>["znodes"][number];

/** The client deletes a late ephemeral znode within this time. */
const maxLifetimeMs = 10_000;

/** Longer than the background cleanup of a call, and shorter than the client's wait before it polls for late znodes. */
const settleMs = 2_000;

/** A quorum sync is a write that always fails. */
export function changesZnodes(operation: Operation): boolean {
  return isWrite(operation) && !describeOperation(operation).includes("/_sync_");
}

export interface LateWriteOptions {
  readonly operation: Operation;
  readonly moment: Moment;
  readonly link: Link;
  readonly server: EmbeddedServer;
  readonly violations: string[];
}

/** A write that was lost with its connection, and that a paused member applies later. Checks the server's state. */
export class LateWrite {
  /** Whether the caller was told that the outcome is unknown, so that the write may still take effect. */
  isOutcomeUnknown = false;
  readonly #options: LateWriteOptions;
  readonly #session: Link["session"];
  readonly #znodesAtLoss: readonly Znode[];
  /** The ephemeral znodes that the write has created. */
  #created: readonly Znode[] = [];
  /** The requests since the latest handshake. */
  #counted: { readonly session: Link["session"]; requests: number } | undefined;
  #applied: Promise<void> | undefined;
  #deadline: Promise<void> | undefined;
  #held: Promise<void> | undefined;

  constructor(options: LateWriteOptions) {
    this.#options = options;
    this.#session = options.link.session;
    this.#znodesAtLoss = options.server.snapshot().znodes;
  }

  /** Each handshake replaces `link.session`. An older server then closes the connection at the version probe. */
  get #hasReconnected(): boolean {
    const { session, connections } = this.#options.link;
    return session !== this.#session && connections.size > 0;
  }

  /** Call before the server receives a request of the client under test. */
  beforeRequest(operation: Operation): void {
    if (!this.#hasReconnected) return;
    const { moment, link } = this.#options;
    if (this.#counted?.session !== link.session) this.#counted = { session: link.session, requests: 0 };
    if (moment === ++this.#counted.requests || (moment === "retry" && changesZnodes(operation)))
      void this.apply("pending");
  }

  /**
   * Call while the scenario uses a lease or a znode. Once after the write, this holds up the scenario for as long as the
   * client may take to delete late znodes, and checks that the live ones stay.
   */
  async hold(): Promise<void> {
    const isDue = this.#options.moment === "in-use" ? this.#hasReconnected : this.#applied !== undefined;
    if (isDue) await (this.#held ??= this.#checkLiveZnodes());
  }

  async #checkLiveZnodes(): Promise<void> {
    const { violations } = this.#options;
    await this.apply("settled");
    await sleep(settleMs);
    const before = this.#ephemerals();
    await sleep(maxLifetimeMs - settleMs);
    const after = this.#ephemerals();
    for (const znode of before.filter((candidate) => !includes(after, candidate))) {
      // A recipe that recreates a late znode had adopted it.
      const wasLive = !includes(this.#created, znode) || after.some(({ path }) => path === znode.path);
      if (wasLive) violations.push(`a live znode is deleted: ${znode.path}`);
    }
  }

  /** Call after the round. */
  async finish(): Promise<void> {
    await poll(() => this.#hasReconnected);
    await sleep(settleMs);
    await this.apply("settled");
    await this.#deadline;
    this.#checkDeleted(this.#created);
  }

  /** Applies the write, unless that has happened. @param call the state of the call that sent the write */
  apply(call: "pending" | "settled"): Promise<void> {
    return (this.#applied ??= this.#apply(call));
  }

  async #apply(call: "pending" | "settled"): Promise<void> {
    const { operation, link, server } = this.#options;
    const before = server.snapshot().znodes;
    const zxid = await link.sendUnnoticed(operation);
    if (zxid === undefined) return;
    this.#created = this.#ephemerals().filter(({ czxid }) => BigInt(czxid) === zxid);
    if (call === "settled") this.#checkEffects(before);
    if (this.#created.length === 0) return;
    // A pending call may adopt the znode instead of creating a second one.
    this.#deadline = sleep(maxLifetimeMs).then(() =>
      this.#checkDeleted(this.#created.filter((znode) => call === "settled" || this.#hasDuplicate(znode))),
    );
  }

  /** After its call has settled, a write may change no data and delete no newer znode. */
  #checkEffects(before: readonly Znode[]): void {
    const { operation, moment, server, violations } = this.#options;
    const after = server.snapshot().znodes;
    const parts = "operations" in operation ? operation.operations : [operation];
    for (const part of parts) {
      if (!("path" in part) || this.#created.some(({ path }) => path.startsWith(part.path))) continue;
      const [old, current] = [before, after].map((znodes) => znodes.find(({ path }) => path === part.path));
      const isSuccessor = old !== undefined && !includes(this.#znodesAtLoss, old);
      if (this.isOutcomeUnknown && !isSuccessor) continue;
      if (part.op === "delete" && isSuccessor) violations.push(`the late write deletes ${part.path}`);
      if (part.op === "setData" && old?.data !== current?.data)
        violations.push(`the late write overwrites ${part.path}`);
      // An aborted call may leave parents. The scenario's `applied` and `deletes` cover its other znodes.
      if (moment === "aborted" || parts.some((other) => other.op === "delete" && other.path === part.path)) continue;
      // The server deletes an unused container.
      if (part.op.startsWith("create") && current?.lifetime.kind !== "container") {
        violations.push(`the late write creates ${part.path}`);
      }
    }
  }

  #checkDeleted(znodes: readonly Znode[]): void {
    for (const { path } of this.#ephemerals().filter((znode) => includes(znodes, znode))) {
      this.#options.violations.push(`a late znode remains after ${maxLifetimeMs} ms: ${path}`);
    }
  }

  #hasDuplicate({ path }: Znode): boolean {
    return this.#ephemerals().filter((znode) => requestedName(znode.path) === requestedName(path)).length > 1;
  }

  #ephemerals(): Znode[] {
    const { znodes } = this.#options.server.snapshot();
    return znodes.filter(
      ({ lifetime }) => lifetime.kind === "ephemeral" && BigInt(lifetime.sessionId) === this.#session.id,
    );
  }
}

/** A path without its sequence number. */
function requestedName(path: string): string {
  return path.replace(/\d{10}$/, "");
}

function includes(znodes: readonly Znode[], { path, czxid }: Znode): boolean {
  return znodes.some((znode) => znode.path === path && znode.czxid === czxid);
}
