import { isDeepStrictEqual } from "node:util";
import {
  type Acl,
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
import { type Fault, type FaultName, faults } from "./faults.ts";
import { describeOperation, Link, type Request } from "./link.ts";
import type { Scenario } from "./scenario.ts";
import { describeError, Stage, sourceOf } from "./stage.ts";
import { type VariantName, variants } from "./variants.ts";
import { inVirtualTime, type Program, poll, sleep } from "./virtual-time.ts";

export interface Case {
  readonly scenario: Scenario;
  readonly variant: VariantName;
  /** The fault, and the number of the request at which it starts, from 1. Default: no fault. */
  readonly fault?: { readonly name: FaultName; readonly at: number };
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
  return { requests: run.requests, violations: run.violations, timeline: () => run.timeline() };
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
    const { scenario, fault, invoke = (call) => call() } = this.#case;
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
    });
    this.#stage = stage;
    const expireSession = (): void => {
      stage.forgetHolders();
      if (server.leaks().sessions.includes(link.sessionId)) server.expireSession(link.sessionId);
    };
    let isFirstRound = true;
    let lasting: ((request: Request) => void) | undefined;
    link.onRequest = (request) => {
      this.#lastRequestAt = performance.now();
      if (variant.hasIdentities === true) this.#checkAcl(request.operation, acl);
      lasting?.(request);
      if (!isFirstRound || this.requests.push(request.operation) !== fault?.at) return;
      this.#log(() => `FAULT ${fault.name}`);
      const injected: Fault = faults[fault.name];
      const during = async (durationMs: number, action: (request: Request) => void): Promise<void> => {
        action(request);
        lasting = action;
        await sleep(durationMs);
        lasting = undefined;
      };
      const abort = (): void => stage.abort();
      const over = injected.inject({ request, link, server, serverOptions, client, abort, expireSession, during });
      stage.injected = { fault: injected, over };
    };

    const mayKeep = (): boolean => fault?.name === "no-auth" && this.#hasLoggedError;
    const round = scenario.start(stage.scene);
    // A znode whose delete was denied may block the rest of the round.
    const giveUp = setTimeout(() => mayKeep() && stage.abort(), 20_000);
    await stage.play(() => round(1));
    clearTimeout(giveUp);
    // Background cleanup belongs to the round.
    await sleep(10);
    isFirstRound = false;
    await stage.injected?.over;
    const effect = stage.injected?.fault.effect;
    await this.#awaitClean(server, {
      ephemeral: mayKeep,
      persistent: () => effect === "close" || mayKeep(),
    });
    if (this.violations.length > 0) return;

    if (effect !== "close") {
      if (server.leaks().ephemerals.length > 0) {
        expireSession();
        await sleep(100);
      }
      await client.whenConnected();
      if (effect === "read-only") await poll(() => client.state === "connected" && !client.readOnly);
      this.#log(() => "ROUND 2");
      stage.injected = undefined;
      await stage.play(() => round(2));
      await this.#awaitClean(server, { ephemeral: () => false, persistent: mayKeep });
      await sleep(2_000);
      if (!(await poll(() => performance.now() - this.#lastRequestAt >= 2_000))) {
        this.violations.push("the client keeps sending requests");
      }
    }
    await client.close();
    await other.close();
    await server.close();
    // A queue removes its unused marker after 200 ms, on a timer that does not keep the process alive.
    await sleep(effect === "close" ? 201 : 1);
    if (vi.getTimerCount() > 0) this.violations.push(`${vi.getTimerCount()} timers remain after close()`);
  }

  #logger(): Logger {
    const at = (level: string) => (message: string) => {
      this.#hasLoggedError ||= level === "error";
      this.#log(() => `${level}: ${message}`);
    };
    return { debug: () => {}, info: at("info"), warn: at("warn"), error: at("error") };
  }

  #checkAcl(operation: { readonly op: string }, acl: readonly Acl[]): void {
    if ("operations" in operation) for (const part of operation.operations as Operation[]) this.#checkAcl(part, acl);
    if ("acl" in operation && !isDeepStrictEqual(operation.acl, acl)) {
      this.violations.push(`${describeOperation(operation)} does not have the recipe's ACL`);
    }
  }

  /** Waits until no znode or watch remains, except for the kinds of znodes that are excused. */
  async #awaitClean(server: EmbeddedServer, excused: Record<"ephemeral" | "persistent", () => boolean>): Promise<void> {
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
    if (!(await poll(() => remains().length === 0))) this.violations.push(`remains: ${remains().join(", ")}`);
  }
}
