import type { MultiResult, Operation, OperationName, Reply } from "@quorate/protocol";
import { soon } from "../async/promises.ts";
import { newStat } from "../znode/new-stat.ts";
import { parentPath } from "../znode/path.ts";
import { ReadBatch } from "./read-batch.ts";
import type { Route } from "./request-executor.ts";

type Poolable = Operation<"create2" | "delete">;

interface Asked {
  readonly operation: Poolable;
  resolve(reply: object | Promise<object>): void;
  reject(error: unknown): void;
}

/** The most operations in one transaction. */
const most = 128;

/**
 * Sends the creations and deletions that recipes ask for in one go as one transaction: the servers agree on one write instead of hundreds. Lists of
 * children go together too. Each request settles as if it had been sent by itself. A single request is sent by itself.
 */
export class WriteBatcher {
  readonly #route: Route;
  #asked: Asked[] = [];
  readonly #reads: ReadBatch;
  #isGathering = false;

  constructor(route: Route) {
    this.#route = route;
    this.#reads = new ReadBatch((operation) => route.request(operation));
  }

  /** Lets the lists that `ask` asks for leave together, before this returns. */
  gather<T>(ask: () => T): T {
    if (!this.#route.capabilities.has("multi-read")) return ask();
    this.#isGathering = true;
    try {
      return ask();
    } finally {
      this.#isGathering = false;
      this.#reads.send();
    }
  }

  /** Any other request leaves at once, after all earlier ones. */
  request<Name extends OperationName>(operation: Operation<Name>): Promise<Reply<Name>>;
  request(operation: Operation): Promise<object> {
    const isPoolable = operation.op === "create2" || operation.op === "delete";
    if (!isPoolable || !this.#route.capabilities.has("transactions")) {
      this.#send();
      const isGathered = this.#isGathering && operation.op === "getChildren";
      return isGathered ? this.#reads.add(operation) : this.#route.request(operation);
    }
    return new Promise((resolve, reject) => {
      const count = this.#asked.push({ operation, resolve, reject });
      if (count === 1) soon(() => this.#send());
      else if (count === most) this.#send();
    });
  }

  #send(): void {
    const asked = this.#asked;
    if (asked.length === 0) return;
    this.#asked = [];
    for (const group of siblingsApart(asked)) {
      if (group.length === 1) this.#sendEach(group);
      else void this.#sendTogether(group);
    }
  }

  #sendEach(asked: readonly Asked[]): void {
    for (const { operation, resolve, reject } of asked)
      this.#route.request(operation as Operation).then(resolve, reject);
  }

  async #sendTogether(asked: readonly Asked[]): Promise<void> {
    let reply: Reply<"multi"> & { readonly zxid?: bigint };
    try {
      reply = await this.#route.request({ op: "multi", operations: asked.map(({ operation }) => operation) });
    } catch (error) {
      const isUnknown = error instanceof Error && "outcome" in error && error.outcome === "unknown";
      if (isUnknown) for (const { reject } of asked) reject(error);
      // The transaction applied nothing, so each request finds out its fate alone.
      else this.#sendEach(asked);
      return;
    }
    for (const [index, { operation, resolve }] of asked.entries()) {
      resolve(this.#replyTo(operation, reply.results[index] as MultiResult, reply.zxid));
    }
  }

  /** Servers before 3.7.2, 3.8.2 and 3.9.0 tell no stat here. Recipes need only the transaction's number from it. */
  #replyTo(operation: Poolable, result: MultiResult, zxid: bigint | undefined): object | Promise<object> {
    if (operation.op === "delete" || result.op !== "create") return result;
    const { path } = result;
    const { sessionId } = this.#route;
    if (zxid !== undefined && sessionId !== undefined) {
      return { path, stat: newStat(operation, { zxid, time: 0n, sessionId }) };
    }
    return this.#route.request({ op: "exists", path, watch: false }).then(({ stat }) => ({ path, stat }));
  }
}

/** Cuts requests into groups, in their order, so that none creates two siblings: these would have the same czxid, which is a lock's token. */
function siblingsApart(asked: readonly Asked[]): readonly (readonly Asked[])[] {
  if (asked.length === 1) return [asked];
  const starts = [0];
  const parents = new Set<string>();
  for (const [index, { operation }] of asked.entries()) {
    if (operation.op !== "create2") continue;
    const parent = parentPath(operation.path);
    if (parents.has(parent)) {
      starts.push(index);
      parents.clear();
    }
    parents.add(parent);
  }
  return starts.map((start, index) => asked.slice(start, starts[index + 1]));
}
