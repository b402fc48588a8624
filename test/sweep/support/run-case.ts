import { isDeepStrictEqual } from "node:util";
import {
  type Acl,
  type Client,
  type ConnectOptions,
  connect,
  creatorAcl,
  digestAcl,
  type Logger,
  openAcl,
  wireDriver,
} from "@quorate/core";
import type { Operation } from "@quorate/protocol";
import { EmbeddedServer } from "@quorate/testing";
import { vi } from "vitest";
import { sleep } from "../../support/sleep.ts";
import { type Fault, type FaultName, type FaultTarget, faults } from "./faults.ts";
import { changesZnodes, LateWrite, type Moment } from "./late-write.ts";
import { isStatedLimit } from "./late-write-limits.ts";
import { describeOperation, Link, type Request } from "./link.ts";
import { Neighbour } from "./neighbour.ts";
import type { Scenario } from "./scenario.ts";
import { describeError, Stage, sourceOf } from "./stage.ts";
import { type VariantName, variants } from "./variants.ts";
import { inVirtualTime, type Program, poll } from "./virtual-time.ts";

export interface Injection {
  readonly name: FaultName;
  /** The number of the request at which the fault starts, from 1. */
  readonly at: number;
}

export interface Case {
  readonly scenario: Scenario;
  readonly variant: VariantName;
  /** Default: no fault. */
  readonly injections?: readonly Injection[];
  /** Runs the synchronous part of each call of the client under test. */
  readonly invoke?: <T>(call: () => T) => T;
}

export interface CaseResult {
  /** The requests of the first round. */
  readonly requests: readonly Operation[];
  readonly violations: readonly string[];
  /** Calls, requests, responses and the client's log. */
  readonly timeline: () => string;
}

const sharedAcl = [digestAcl("client", "secret"), digestAcl("other", "secret")];

/** Runs a scenario on a new server, with one fault, and applies the checks that are the same for all scenarios. */
export async function runCase(spec: Case): Promise<CaseResult> {
  const run = new Run(spec);
  const onRejection = (error: unknown): void => void run.violations.push(`unhandled: ${describeError(error)}`);
  process.on("unhandledRejection", onRejection);
  try {
    await inVirtualTime(run);
  } catch (error) {
    run.violations.push(describeError(error));
  } finally {
    process.off("unhandledRejection", onRejection);
  }
  const moments = (spec.injections ?? []).flatMap(({ name }) => (faults[name] as Fault).moment ?? []);
  const violations = run.violations.filter(
    (violation) => !moments.some((moment) => isStatedLimit(spec.scenario.name, moment, violation)),
  );
  return { requests: run.requests, violations, timeline: () => run.timeline() };
}

function mzxidAt(server: EmbeddedServer, path: string): string | undefined {
  return server.snapshot().znodes.find((znode) => znode.path === path)?.mzxid;
}

class Run implements Program {
  readonly requests: Operation[] = [];
  readonly violations: string[] = [];
  readonly #case: Case;
  readonly #events: { readonly at: number; readonly format: () => string }[] = [];
  readonly #log = (format: () => string): void => {
    if (!this.#isStopped) this.#events.push({ at: performance.now(), format });
  };
  #stage: Stage | undefined;
  #server: EmbeddedServer | undefined;
  #isStopped = false;
  #lastRequestAt = 0;
  #hasLoggedError = false;
  readonly #warnings: string[] = [];
  /** The last zxids of the znodes that must stay as they are, by their paths with the chroot. */
  readonly #intact = new Map<string, string | undefined>();

  constructor(spec: Case) {
    this.#case = spec;
  }

  timeline(): string {
    return this.#events.map(({ at, format }) => `${(at / 1000).toFixed(3).padStart(8)} s  ${format()}`).join("\n");
  }

  describePending(): string {
    return [...(this.#stage?.pending ?? [])].map(sourceOf).join(", ") || "close() or a task of the scenario";
  }

  stop(): void {
    this.#isStopped = true;
    void this.#server?.close();
  }

  async play(): Promise<void> {
    const { scenario, injections = [], invoke = (call) => call() } = this.#case;
    const variant = variants[this.#case.variant];
    const serverOptions = { listen: false, tickTimeMs: 2_000, ...variant.server };
    const server = await EmbeddedServer.start(serverOptions);
    this.#server = server;
    const acl = variant.hasIdentities === true ? sharedAcl : openAcl;
    const identity = (username: string): ConnectOptions =>
      variant.hasIdentities === true
        ? { auth: { scheme: "digest", username, password: "secret" }, acl: scenario.hasAcl === true ? creatorAcl : acl }
        : {};
    const direct = { driver: wireDriver({ transport: server.transport }) };
    if (variant.chroot !== undefined) {
      await using admin = await connect(server.connectString, direct);
      await admin.create(variant.chroot);
    }
    const address = `${server.connectString}${variant.chroot ?? ""}`;
    const other = await connect(address, { ...direct, ...identity("other"), sessionTimeoutMs: 40_000 });
    const isLate = variant.client?.waitForSession === false;
    const link = new Link(isLate ? undefined : server.transport, this.#log);
    const client = await connect(address, {
      driver: wireDriver({ transport: link }),
      logger: this.#logger(),
      ...identity("client"),
      ...variant.client,
    });
    if (isLate) setTimeout(() => (link.route = server.transport), 500);

    const { chroot = "" } = variant;
    const leaves = (path: string): void => {
      if (!this.#intact.has(chroot + path)) this.#intact.set(chroot + path, mzxidAt(server, chroot + path));
    };
    const neighbour = new Neighbour(other, acl, scenario.keeps, leaves);
    const stage = new Stage({
      client,
      other,
      server,
      acl,
      variant,
      scenario,
      invoke,
      log: this.#log,
      violations: this.violations,
      hasLoggedError: () => this.#hasLoggedError,
      leaves,
    });
    this.#stage = stage;
    const expireSession = (): void => {
      stage.forgetHolders();
      if (server.leaks().sessions.includes(link.session.id)) server.expireSession(link.session.id);
    };
    let isFirstRound = true;
    let isClosing = false;
    let revivesClosed = false;
    const lasting = new Set<(request: Request) => void>();
    const target: Omit<FaultTarget, "request" | "during" | "withhold"> = {
      link,
      server,
      serverOptions,
      client,
      expireSession,
      abort: () => stage.abort(),
      abortAndRetry: () => stage.abortAndRetry(),
      onRestored: () => {
        revivesClosed = isClosing;
        this.#intact.clear();
        stage.restored();
      },
    };
    link.onRequest = (request) => {
      const { operation } = request;
      this.#lastRequestAt = performance.now();
      if (variant.hasIdentities === true) this.#checkAcl(operation, acl);
      if (scenario.writesOnlyDuringCalls === true && stage.pending.size === 0 && changesZnodes(operation)) {
        this.violations.push(`${describeOperation(operation)} is sent after its call has settled`);
      }
      for (const action of lasting) action(request);
      if (!isFirstRound) return;
      stage.lateWrite?.beforeRequest(operation);
      if ("path" in operation) neighbour.observe(operation, operation.path.slice(chroot.length));
      const number = this.requests.push(operation);
      const name = injections.find(({ at }) => at === number)?.name;
      if (name === undefined) return;
      this.#log(() => `FAULT ${name}`);
      const fault: Fault = faults[name];
      const during = async (durationMs: number, action: (request: Request) => void): Promise<void> => {
        action(request);
        lasting.add(action);
        await sleep(durationMs);
        lasting.delete(action);
      };
      const withhold = (moment: Moment): LateWrite =>
        (stage.lateWrite = new LateWrite({ operation, moment, link, server, violations: this.violations }));
      stage.addFault(fault, fault.inject({ ...target, request, during, withhold }));
      // A restore would undo the other client's writes too.
      if (fault.effect !== "restore") neighbour.start();
    };

    const isDenied = injections.some(({ name }) => name === "no-auth");
    const mayKeep = (): boolean => isDenied && this.#hasLoggedError;
    const round = scenario.start(stage.scene);
    // A znode whose delete was denied may block the rest of the round.
    const giveUp = setTimeout(() => mayKeep() && stage.abort(), 20_000);
    await stage.play(
      () => round(1),
      () => {
        isClosing = true;
        neighbour.compete();
      },
    );
    clearTimeout(giveUp);
    // Background cleanup belongs to the round.
    await sleep(10);
    await stage.faultsOver();
    // Longer than a reconnect and the backoff of a loop that still runs.
    if (scenario.keeps !== undefined || stage.has("restore")) await sleep(5_000);
    isFirstRound = false;
    await stage.faultsOver();
    await stage.lateWrite?.finish();
    if (link.hasBlockedEventLoop) this.violations.unshift("a retry does not yield to the event loop");
    this.#checkIntact(server);
    await neighbour.close();
    const isClosed = stage.has("close");
    await this.#awaitClean(
      server,
      { ephemeral: mayKeep, persistent: () => isClosed || revivesClosed || mayKeep() },
      // The client logs such a znode only when its cleanup reaches a server, which may be after the fault.
      () => this.#deleteUnproven(server, other, injections),
    );
    const revival = this.#warnings.find((message) => message.includes("has revived"));
    if (revival !== undefined && !stage.has("restore") && stage.lateWrite === undefined)
      this.violations.push(`without a restore: ${revival}`);
    if (this.violations.length > 0) return;

    if (!isClosed) {
      if (server.leaks().ephemerals.length > 0) {
        expireSession();
        await sleep(100);
      }
      await client.whenConnected();
      if (stage.has("read-only")) await poll(() => client.state === "connected" && !client.readOnly);
      this.#log(() => "ROUND 2");
      const restarts = scenario.restartsAfterRestore === true && stage.has("restore");
      const second = restarts ? scenario.start(stage.scene) : round;
      await stage.play(() => second(2));
      await this.#awaitClean(server, { ephemeral: () => false, persistent: mayKeep });
      await sleep(2_000);
      if (!(await poll(() => performance.now() - this.#lastRequestAt >= 2_000))) {
        this.violations.push("the client keeps sending requests");
      }
    }
    await client.close();
    await other.close();
    await server.close();
    await sleep(1 + (isClosed ? (scenario.lingersMs ?? 0) : 0));
    if (vi.getTimerCount() > 0) this.violations.push(`${vi.getTimerCount()} timers remain after close()`);
  }

  #logger(): Logger {
    const at = (level: string) => (message: string) => {
      this.#hasLoggedError ||= level === "error";
      if (level !== "info") this.#warnings.push(message);
      this.#log(() => `${level}: ${message}`);
    };
    return { debug: () => {}, info: at("info"), warn: at("warn"), error: at("error") };
  }

  #checkAcl(operation: { readonly op: string }, acl: readonly Acl[]): void {
    if ("operations" in operation) for (const part of operation.operations as Operation[]) this.#checkAcl(part, acl);
    // A watcher's reports copy the ACL of their nearest ancestor.
    const { path = "" } = operation as { readonly path?: string };
    if (path === "/.history" || path.includes("@instances")) return;
    // A latch's marker has no data, and exists only within a transaction. Every waiter must be able to read it.
    if (path.endsWith("/_quorate_opened_")) return;
    if ("acl" in operation && !isDeepStrictEqual(operation.acl, acl)) {
      this.violations.push(`${describeOperation(operation)} does not have the recipe's ACL`);
    }
  }

  /**
   * A client cannot prove that it created a persistent znode if the response was lost. It then leaves the znode and logs
   * its path, and an operator deletes it.
   */
  async #deleteUnproven(server: EmbeddedServer, operator: Client, injections: readonly Injection[]): Promise<void> {
    const { chroot = "" } = variants[this.#case.variant];
    for (const { name, at } of injections) {
      const request = this.requests[at - 1];
      if ((faults[name] as Fault).losesResponse !== true || request === undefined || !("path" in request)) continue;
      const stored = server.snapshot().znodes.find(({ path }) => path === request.path);
      if (stored === undefined || stored.lifetime.kind === "ephemeral") continue;
      // Another process takes a container over with a plain write, which looks like the lost one.
      const isAmbiguous = request.op === "setData" && stored.lifetime.kind === "container";
      if (!request.op.startsWith("create") && !isAmbiguous) continue;
      const path = stored.path.slice(chroot.length);
      if (this.#warnings.some((message) => message.startsWith(`left ${path} in place`))) await operator.delete(path);
    }
  }

  #checkIntact(server: EmbeddedServer): void {
    for (const [path, mzxid] of this.#intact) {
      if (mzxid === undefined || mzxidAt(server, path) !== mzxid) this.violations.push(`not intact: ${path}`);
    }
  }

  /** Waits until no znode or watch remains, except for the kinds of znodes that are excused. */
  async #awaitClean(
    server: EmbeddedServer,
    excused: Record<"ephemeral" | "persistent", () => boolean>,
    beforeEachCheck?: () => Promise<void>,
  ): Promise<void> {
    const { deletes } = this.#case.scenario;
    const { keepsWatches = false } = variants[this.#case.variant];
    const remains = (): string[] => {
      const { ephemerals, watches } = server.leaks();
      const stored = deletes === undefined || excused.persistent() ? [] : server.snapshot().znodes;
      // Only the deletion would remove a holder's watch on its own znode.
      const watched = watches.filter(({ path }) => !ephemerals.some((kept) => kept.path === path));
      return [
        ...(excused.ephemeral() ? [] : ephemerals).map(({ path }) => `znode ${path}`),
        ...stored.filter(({ path }) => deletes?.test(path)).map(({ path }) => `znode ${path}`),
        ...(keepsWatches ? [] : watched).map(({ path }) => `watch ${path}`),
      ];
    };
    const isClean = await poll(async () => {
      await beforeEachCheck?.();
      return remains().length === 0;
    });
    if (!isClean) this.violations.push(`remains: ${remains().join(", ")}`);
  }
}
