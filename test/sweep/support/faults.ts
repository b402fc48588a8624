import type { Client } from "@quorate/core";
import { ErrorCode, type Operation } from "@quorate/protocol";
import type { EmbeddedServer, EmbeddedServerOptions } from "@quorate/testing";
import { MemoryTransport } from "../../../packages/testing/src/embedded/connection/memory-transport.ts";
import { resolveServerOptions } from "../../../packages/testing/src/embedded/options.ts";
import { ServerCore } from "../../../packages/testing/src/embedded/server-core.ts";
import { sleep } from "../../support/sleep.ts";
import { changesZnodes, type LateWrite, type Moment } from "./late-write.ts";
import { isWrite, type Link, type Request } from "./link.ts";

export interface FaultTarget {
  readonly request: Request;
  readonly link: Link;
  readonly server: EmbeddedServer;
  readonly serverOptions: EmbeddedServerOptions;
  readonly client: Client;
  /** Aborts the signal of every call. */
  readonly abort: () => void;
  /** Aborts the pending calls, and makes each of them again as soon as it has rejected. */
  readonly abortAndRetry: () => void;
  /** Reports that a restore has undone acknowledged writes. */
  readonly onRestored: () => void;
  readonly expireSession: () => void;
  /** Keeps a copy of this request, which the server applies at that moment. */
  readonly withhold: (moment: Moment) => LateWrite;
  /** Applies `action` to this request, and to all requests of the next `durationMs`. */
  readonly during: (durationMs: number, action: (request: Request) => void) => Promise<void>;
}

/** The errors that a fault allows follow from its effect: see contract.ts. */
export type Effect =
  | "disconnect"
  | "expiry"
  | "throttling"
  | "overload"
  | "denial"
  | "abort"
  | "close"
  | "read-only"
  | "full-buffer"
  | "restore";

export interface Fault {
  readonly effect: Effect;
  /** Whether the client cannot reach the ensemble while the fault lasts. Holders keep their leases for that long. */
  readonly isPartition?: boolean;
  /** Whether the server applies the request, and the client does not learn the result. */
  readonly losesResponse?: boolean;
  /** When the server applies the lost request after all. */
  readonly moment?: Moment;
  /** Default: every request. */
  readonly appliesTo?: (operation: Operation) => boolean;
  /** Resolves when the fault is over. */
  readonly inject: (target: FaultTarget) => Promise<void>;
}

/** Longer than the default retries, the operation timeout and the session timeout. */
const longMs = 15_000;

/** The server checks no ACL for these requests. */
const withoutAcl = new Set(["sync", "removeWatches", "checkWatches", "getEphemerals", "whoAmI"]);

function losing(loss: "drop" | "dropResponse", effect: "disconnect" | "expiry"): Fault {
  return {
    effect,
    losesResponse: loss === "dropResponse",
    async inject({ request, link, expireSession }) {
      request[loss]();
      // Earlier requests get their responses first.
      await sleep(1);
      link.disconnect();
      if (effect === "expiry") expireSession();
    },
  };
}

function throttling(effect: Effect, durationMs: number): Fault {
  return { effect, inject: ({ during }) => during(durationMs, (request) => request.reject(ErrorCode.THROTTLED_OP)) };
}

/** The network goes silent, so only the client's own deadline can end its leases in time. */
async function partition({ request, link, server }: FaultTarget, loss: "drop" | "dropResponse"): Promise<void> {
  request[loss]();
  link.route = undefined;
  await sleep(longMs);
  link.disconnect();
  link.route = server.transport;
}

/** The caller gives up during a partition, and cannot know whether its write was applied. */
function abandoning(loss: "drop" | "dropResponse"): Fault {
  return {
    effect: "expiry",
    isPartition: true,
    losesResponse: loss === "dropResponse",
    appliesTo: isWrite,
    inject(target) {
      setTimeout(target.abort, 500);
      return partition(target, loss);
    },
  };
}

/** A paused member receives the write, and applies it after the session has moved to another member. */
function withholding(moment: Moment): Fault {
  return {
    effect: "disconnect",
    losesResponse: true,
    moment,
    appliesTo: changesZnodes,
    async inject({ request, link, client, abort, withhold }) {
      request.drop();
      await sleep(1);
      const write = withhold(moment);
      if (moment === "aborted") abort();
      link.disconnect();
      if (moment !== "aborted") return;
      await sleep(2_000);
      await client.whenConnected();
      await write.apply("settled");
    },
  };
}

/** Before request 1, the write is not late. The reads of a view can delay the check of its outcome until request 12. */
const requestNumbers = [2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12] as const;

const withheldUntilRequest = Object.fromEntries(
  requestNumbers.map((number) => [`withheld-until-request-${number}`, withholding(number)]),
) as Record<`withheld-until-request-${(typeof requestNumbers)[number]}`, Fault>;

export const faults = {
  "request-lost": losing("drop", "disconnect"),
  "response-lost": losing("dropResponse", "disconnect"),
  "expired-before": losing("drop", "expiry"),
  "expired-after": losing("dropResponse", "expiry"),
  "throttled-briefly": throttling("throttling", 100),
  "throttled-long": throttling("overload", longMs),
  "timeout-after": {
    effect: "disconnect",
    losesResponse: true,
    inject: async ({ request }) => request.replaceResponse(ErrorCode.OPERATION_TIMEOUT),
  },
  "no-auth": {
    effect: "denial",
    appliesTo: ({ op }) => !withoutAcl.has(op),
    inject: async ({ request }) => request.reject(ErrorCode.NO_AUTH),
  },
  abort: { effect: "abort", inject: ({ abort }) => Promise.resolve().then(abort) },
  close: { effect: "close", inject: ({ client }) => Promise.resolve().then(() => client.close()) },
  "abort-and-retry": {
    effect: "abort",
    appliesTo: isWrite,
    inject: ({ abortAndRetry }) => Promise.resolve().then(abortAndRetry),
  },
  // The throttling ends during the long backoff of the abandoned call, so the caller's retry reaches the server first.
  "throttled-and-retry": {
    effect: "overload",
    appliesTo: isWrite,
    inject(target) {
      setTimeout(target.abortAndRetry, 1_250);
      return throttling("overload", 1_800).inject(target);
    },
  },
  // The client fails over to a follower that has not applied its write yet, and soon fails over again.
  "applied-late": {
    effect: "disconnect",
    losesResponse: true,
    appliesTo: isWrite,
    async inject({ request, link }) {
      request.applyLate();
      await sleep(1);
      link.disconnect();
      await sleep(150);
      link.late = undefined;
      link.disconnect();
    },
  },
  "withheld-until-retry": withholding("retry"),
  "withheld-until-in-use": withholding("in-use"),
  "withheld-until-aborted": withholding("aborted"),
  "withheld-until-idle": withholding("idle"),
  ...withheldUntilRequest,
  "buffer-full": {
    effect: "full-buffer",
    async inject({ link }) {
      link.fill();
      await sleep(1_000);
      link.drain();
    },
  },
  // The client misses changes, its setWatches is throttled, and it is disconnected again before it has retried that.
  "watches-throttled": {
    effect: "disconnect",
    appliesTo: (operation) => "watch" in operation && operation.watch,
    async inject({ link, server, client }) {
      await sleep(1);
      link.route = undefined;
      link.disconnect();
      await sleep(300);
      link.route = server.transport;
      link.throttlesWatches = true;
      // The response advances the session's last zxid.
      await client.exists("/").catch(() => {});
      await sleep(100);
      link.throttlesWatches = false;
      link.disconnect();
    },
  },
  // The backup is from before this request, and both sessions survive the restore.
  restore: {
    effect: "restore",
    appliesTo: isWrite,
    async inject({ server, onRestored }) {
      const backup = server.snapshot();
      await sleep(100);
      server.dropConnections();
      server.load(backup);
      onRestored();
    },
  },
  partition: {
    effect: "expiry",
    isPartition: true,
    losesResponse: true,
    inject: (target) => partition(target, "dropResponse"),
  },
  "abandoned-before": abandoning("drop"),
  "abandoned-after": abandoning("dropResponse"),
  // The client reaches only a member without a quorum, while the ensemble expires its session.
  "read-only": {
    effect: "read-only",
    isPartition: true,
    losesResponse: true,
    async inject({ request, link, server, serverOptions }) {
      request.dropResponse();
      await sleep(1);
      // EmbeddedServer cannot take over the sessions of another server.
      const member = new ServerCore(resolveServerOptions(serverOptions));
      for (const id of server.leaks().sessions) member.state.sessions.adopt({ ...link.session, id });
      member.state.load(server.snapshot());
      member.setReadOnly(true);
      link.route = new MemoryTransport((stream) => member.accept(stream));
      link.disconnect();
      await sleep(longMs);
      link.route = server.transport;
      link.disconnect();
      member.stop();
    },
  },
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof faults;
