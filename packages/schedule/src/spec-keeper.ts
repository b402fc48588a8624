import { createHash } from "node:crypto";
import { type Client, type Session, systemRandom } from "@quorate/core";
import { catchNoAuth, cleanupTimeoutMs, joinPath, pause, settledSignal } from "@quorate/core/internal";
import { type EphemeralNode, keepAlive, retryInSession, sortContenders } from "@quorate/core/recipe";
import { ChangeWatch } from "./change-watch.ts";
import { marker } from "./seniority.ts";
import { isSameSpec, type ScheduleSpec } from "./spec.ts";

/**
 * `run-<digest of the spec>-<random>`. Earlier releases attribute a name of this prefix and length to the schedule.
 * Their inspector would show an ephemeral znode with any other name as the member of a group.
 */
export const specName: RegExp = /^run-[\da-f]{16}-[\da-f]{19}$/;

function prefixOf({ cron, timeZone, every }: ScheduleSpec): string {
  return `run-${createHash("sha256").update(JSON.stringify({ cron, timeZone, every })).digest("hex").slice(0, 16)}-`;
}

/**
 * Shows the spec of one call of `run()` in an ephemeral znode, and decides when that spec replaces the stored one. The
 * wait queue cannot show the spec, because a process leaves it for a moment after each run.
 */
export class SpecKeeper {
  readonly #client: Client;
  readonly #path: string;
  readonly #spec: ScheduleSpec;
  readonly #watch: ChangeWatch;
  #node: EphemeralNode | undefined;
  #changed: AbortSignal | undefined;
  /** The stored spec that no process has, and the server time at which this process first found that. */
  #unused: { readonly spec: ScheduleSpec | undefined; readonly since: number } | undefined;

  constructor(client: Client, path: string, spec: ScheduleSpec) {
    this.#client = client;
    this.#path = path;
    this.#spec = spec;
    this.#watch = new ChangeWatch(path);
  }

  /** Defined if the last `replacesAt()` found another spec in use. Aborts when its processes may have stopped. */
  get changed(): AbortSignal | undefined {
    return this.#changed;
  }

  /** Creates the znode, unless it is already kept. It is recreated in every session until `close()`. */
  async show(id: string, signal: AbortSignal | undefined): Promise<void> {
    if (this.#node !== undefined) return;
    const name = prefixOf(this.#spec) + systemRandom.uuid().replaceAll("-", "").slice(-19);
    const data = JSON.stringify({ id, timetable: this.#spec });
    this.#node = await keepAlive(this.#client, joinPath(this.#path, name), data, { signal });
  }

  /**
   * The server time at which this process's spec replaces the stored one. Undefined if the stored spec stays. The time
   * does not advance with later calls, or a job that is always behind would keep its old spec forever.
   */
  async replacesAt(
    stored: ScheduleSpec | undefined,
    now: number,
    session: Session,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    const isOwn = isSameSpec(stored, this.#spec);
    this.#changed = isOwn || stored === undefined ? undefined : this.#watch.nextChange(session, ["children"]);
    if (isOwn || (stored && (await retryInSession(session, () => isInUse(session, this.#path, stored), signal)))) {
      this.#unused = undefined;
      return undefined;
    }
    this.#changed = undefined;
    if (this.#unused === undefined || !isSameSpec(this.#unused.spec, stored))
      this.#unused = { spec: stored, since: now };
    return this.#unused.since;
  }

  /** Without a connection, the delete continues in the background. */
  async close(): Promise<void> {
    this.#watch.stop();
    if (this.#node !== undefined) await pause(cleanupTimeoutMs(this.#client)(), settledSignal(this.#node.close()));
  }
}

/**
 * Whether a live process has the stored spec. A process of an earlier release shows no spec. It counts too, because it
 * stores its own spec whenever it holds the lease.
 */
async function isInUse(session: Session, path: string, stored: ScheduleSpec): Promise<boolean> {
  const names = await session.children(path);
  const prefix = prefixOf(stored);
  const specs = names.filter((name) => specName.test(name));
  const contenders = sortContenders(names, marker).map(({ name }) => name);
  const [same, others, waiting] = await Promise.all([
    ownersOf(
      session,
      path,
      specs.filter((name) => name.startsWith(prefix)),
    ),
    ownersOf(
      session,
      path,
      specs.filter((name) => !name.startsWith(prefix)),
    ),
    ownersOf(session, path, contenders),
  ]);
  return same.length > 0 || waiting.some((owner) => !others.includes(owner));
}

/** The sessions that own these children. An imported copy is persistent, and belongs to no process. */
async function ownersOf(session: Session, path: string, names: readonly string[]): Promise<(bigint | "unreadable")[]> {
  const stats = await Promise.all(names.map((name) => catchNoAuth(session.exists(joinPath(path, name)))));
  const owners = stats.map((stat) => (stat === "unreadable" ? stat : (stat?.ephemeralOwner ?? 0n)));
  return owners.filter((owner) => owner !== 0n);
}
