/** Makes random overlapping calls from three clients under faults, and records their history. */
import { type CallOptions, connect, QuorateError, type Transport, wireDriver } from "@quorate/core";
import type { World } from "@quorate/testing/simulation";
import { defaultTransport } from "../../../packages/core/src/transport/default-transport.ts";
import { lag } from "../support/lagging-member.ts";
import { pause } from "../support/pause.ts";
import type { Call } from "./checker.ts";
import { type Operation, path, pick, type Seen, type State, type Subject } from "./subjects.ts";

const rounds = 10;

/** These errors report the state, so the model must agree with them. */
const stateErrors = new Set<string>(["BAD_VERSION", "NO_NODE", "VERSION_NOT_KEPT"]);
const faultErrors = new Set<string>(["TIMEOUT", "CONNECTION_LOSS", "SESSION_EXPIRED"]);

/** A transport that sometimes loses a request or a response, and its connection with it. */
class LossyTransport implements Transport {
  readonly #network = defaultTransport();
  lossRate = 0;
  losses = 0;

  resolve: Transport["resolve"] = (host) => this.#network.resolve(host);

  connect: Transport["connect"] = (target, events) => {
    let isBroken = false;
    const loses = (rate: number): boolean => {
      if (isBroken || Math.random() >= rate) return isBroken;
      isBroken = true;
      this.losses++;
      setTimeout(() => {
        stream.destroy();
        events.close(new Error("connection reset"));
      }, 1);
      return true;
    };
    const stream = this.#network.connect(target, {
      ...events,
      data: (chunk) => {
        if (!loses(this.lossRate)) events.data(chunk);
      },
    });
    return {
      queuedBytes: 0,
      write: (bytes) => {
        if (!loses(this.lossRate / 4)) stream.write(bytes);
      },
      destroy: () => stream.destroy(),
    };
  };
}

class Recorder {
  readonly calls: Call<State>[] = [];
  #events = 0;

  async run(client: string, transport: LossyTransport, operation: Operation, options: CallOptions): Promise<void> {
    const [start, { losses }] = [++this.#events, transport];
    const { result, outcome } = await settle(operation.run(options));
    const hasLoss = outcome === "resolved" && transport.losses > losses;
    const step = (state: State): State[] => {
      if (outcome === "not-applied") return [state];
      const [expected, next] = operation.model(state);
      if (hasLoss && operation.afterLoss !== undefined) return operation.afterLoss(state);
      return outcome === "unknown" || result === expected ? [next] : [];
    };
    const isReadOnly = operation.isRead === true || outcome === "rejected" || outcome === "not-applied";
    this.calls.push({
      text: `${client} ${operation.text} -> ${result}${hasLoss ? " (after a connection loss)" : ""}`,
      start,
      end: ++this.#events,
      isUnknown: outcome === "unknown" && !isReadOnly,
      isReadOnly,
      step,
    });
  }
}

async function settle(
  call: Promise<string>,
): Promise<{ readonly result: string; readonly outcome: "resolved" | "rejected" | "not-applied" | "unknown" }> {
  try {
    return { result: await call, outcome: "resolved" };
  } catch (error) {
    if (!QuorateError.isQuorateError(error)) throw error;
    if (stateErrors.has(error.code)) return { result: error.code, outcome: "rejected" };
    if (!faultErrors.has(error.code)) throw error;
    const outcome = "outcome" in error && error.outcome === "unknown" ? "unknown" : "not-applied";
    return { result: `${error.code}, outcome ${outcome}`, outcome };
  }
}

export async function recordHistory(
  world: World,
  subject: Subject,
): Promise<{ readonly initial: State; readonly calls: readonly Call<State>[] }> {
  const ensemble = world.ensemble();
  await world.run("2s");
  const lagging = pick(ensemble.members);
  const seen: Seen = { version: -1, mzxid: 0n };
  const clients = await Promise.all(
    ensemble.members.map(async (member) => {
      const transport = new LossyTransport();
      const client = await connect(`${member.name}:2181`, { driver: wireDriver({ transport }), logger: false });
      const isLagging = member === lagging;
      if (subject.needsZnode === true && isLagging) await client.create(path, JSON.stringify({ n: 0 }));
      const name = `${member.name}${isLagging ? " (lags):" : ":"}`.padEnd(11);
      return { name, transport, isLagging, ...(await subject.open(client, seen)) };
    }),
  );

  const recorder = new Recorder();
  const lossRate = pick([0, 0.02, 0.06]);
  for (const { transport } of clients) transport.lossRate = lossRate;
  // The calls come in rounds. A write through the lagging member blocks its client until the member has caught up, so
  // a client that called without a break would rarely read old data.
  for (let round = 0; round < rounds; round++) {
    const catchUp = lag(lagging);
    // Calls that start close together conflict. Others follow a write that has resolved.
    const spreadMs = pick([3, 50, 50]);
    const calls = [...clients, pick(clients)].map(async ({ name, transport, isLagging, read, writes }) => {
      await pause(isLagging ? 2 * spreadMs : spreadMs);
      const options = Math.random() < 0.15 ? { timeoutMs: pick([1, 3, 10, 30]) } : {};
      await recorder.run(name, transport, pick([read, ...writes])(), options);
    });
    await Promise.all([...calls, pause(8 * spreadMs).then(catchUp)]);
    await world.run("1ms");
  }

  // The last reads reveal a write that was lost, or that was applied although its call said otherwise.
  for (const { transport } of clients) transport.lossRate = 0;
  await world.run("2s");
  for (const { name, transport, read } of clients) await recorder.run(name, transport, read(), {});
  return { initial: subject.needsZnode === true ? [0] : [], calls: recorder.calls };
}
