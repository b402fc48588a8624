import { vi } from "vitest";
import { eventually } from "../../../../../test/support/eventually.ts";
import { silentLogger } from "../../../src/diagnostics/logger.ts";
import type { Driver, DriverEvents, DriverOptions, DriverSession, ServerAddress } from "../../../src/driver/driver.ts";
import type { RandomSource } from "../../../src/runtime/random.ts";
import { wireDriver } from "../../../src/wire/wire-driver.ts";
import type { MemoryNetwork } from "./memory-network.ts";

export type RecordedEvent = {
  [Name in keyof DriverEvents]-?: {
    readonly name: Name;
    readonly details: Parameters<DriverEvents[Name]>[0];
  };
}[keyof DriverEvents];

/** Records the driver's events in order. */
export class Recorder implements DriverEvents {
  readonly log: RecordedEvent[] = [];
  connected = this.#recorder("connected");
  watchesDelayed = (): void => {};
  disconnected = this.#recorder("disconnected");
  attemptFailed = this.#recorder("attemptFailed");
  expired = this.#recorder("expired");
  authFailed = this.#recorder("authFailed");
  watch = this.#recorder("watch");

  get names(): string[] {
    return this.log.map(({ name }) => name);
  }

  all<Name extends keyof DriverEvents>(name: Name): Parameters<DriverEvents[Name]>[0][] {
    return this.log.filter((event) => event.name === name).map(({ details }) => details as never);
  }

  #recorder<Name extends keyof DriverEvents>(name: Name): DriverEvents[Name] {
    return ((details: never) => void this.log.push({ name, details } as never)) as unknown as DriverEvents[Name];
  }
}

/** A random source with which a Fisher-Yates shuffle keeps the original order. */
export const steadyRandom: RandomSource = {
  float: () => 0.999_999,
  uuid: () => "00000000-0000-4000-8000-000000000000",
};

export const oneServer: readonly ServerAddress[] = [{ host: "10.0.0.1", port: 2181 }];

export interface Opened {
  readonly session: DriverSession;
  readonly events: Recorder;
}

export function open(
  network: MemoryNetwork,
  overrides: Partial<DriverOptions> = {},
  driver: Driver = wireDriver({ transport: network }),
): Opened {
  const events = new Recorder();
  const options: DriverOptions = {
    servers: oneServer,
    sessionTimeoutMs: 6000,
    attemptTimeoutMs: 1000,
    connectTimeoutMs: 15_000,
    readOnly: false,
    maxRequestBytes: 1_048_575,
    credentials: [],
    sasl: undefined,
    tls: undefined,
    random: steadyRandom,
    logger: silentLogger,
    ...overrides,
  };
  return { session: driver.open(options, events), events };
}

/** `eventually()` with an interval that is shorter than the timeouts and backoffs of these sessions. */
export function until(condition: () => boolean): Promise<true> {
  return eventually(condition, { intervalMs: 1 });
}

export async function openConnected(network: MemoryNetwork, overrides: Partial<DriverOptions> = {}): Promise<Opened> {
  const opened = open(network, overrides);
  await until(() => opened.events.all("connected").length === 1);
  return opened;
}

export async function rejection(promise: Promise<unknown>): Promise<Error> {
  return await promise.then(
    () => Promise.reject(new Error("expected the promise to reject")),
    (error: Error) => error,
  );
}

/** Advances fake time, then runs the microtasks in which the in-memory network delivers its data. */
export async function advance(ms: number): Promise<void> {
  await vi.advanceTimersByTimeAsync(ms);
  for (let turns = 0; turns < 200; turns++) await Promise.resolve();
}
