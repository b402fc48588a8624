/** What `QuorateModule.forTesting()` changes in an application, also in one that imports `forRoot()`. */
import type { ModulesContainer } from "@nestjs/core";
import { Client, UnsupportedError, wireDriver } from "@quorate/core";
import { countProviders } from "./container.ts";
import { localLocks } from "./local-locks.ts";
import { LockRunner } from "./lock-runner.ts";
import { defaultLogger } from "./options.ts";
import { attachToAll } from "./with-lock.ts";

/** The token that only `forTesting()` provides. */
export const testingMarker: unique symbol = Symbol("Quorate testing");

/** An optional injection of the marker cannot decide this, because `useMocker()` supplies every missing token. */
export function isTesting(modules: ModulesContainer): boolean {
  return countProviders(modules, testingMarker) > 0;
}

const runners = new WeakMap<ModulesContainer, LockRunner>();

/** One runner for each application, so that calls exclude each other whichever import supplied their runner. */
export function localRunnerOf(modules: ModulesContainer): LockRunner {
  const runner = runners.get(modules) ?? attachToAll(modules, new LockRunner(localLocks(), defaultLogger()));
  runners.set(modules, runner);
  return runner;
}

/**
 * Lets Nest create and shut down the providers that inject the `Client`. Its state is `closed`, and its methods throw
 * UnsupportedError, except those that stop it.
 */
export function placeholderClient(): Client {
  const { name: driverName, capabilities } = wireDriver();
  const stop = (): Promise<void> => Promise.resolve();
  const client = {
    state: "closed",
    readOnly: false,
    logger: defaultLogger(),
    // The constructors of recipes check these.
    driverName,
    capabilities,
    serverVersion: undefined,
    isClickHouseKeeper: false,
    // Recipes read these before their first request.
    executor: { chroot: { prefix: "" }, lateReads: 0 },
    drain: stop,
    close: stop,
    [Symbol.asyncDispose]: stop,
  };
  const define = (op: string, isMethod: boolean): void => {
    const fail = (): never => {
      const message = `client.${op} requires a server, but QuorateModule.forTesting() does not connect: override the Client provider, or use forRoot() alone with an EmbeddedServer`;
      throw new UnsupportedError(message, { op });
    };
    const member = isMethod ? { value: fail, writable: true } : { get: fail };
    if (!(op in client)) Object.defineProperty(client, op, { configurable: true, ...member });
  };
  define("closed", false);
  for (let type = Client.prototype; type !== Object.prototype; type = Object.getPrototypeOf(type)) {
    for (const [op, member] of Object.entries(Object.getOwnPropertyDescriptors(type))) define(op, "value" in member);
  }
  return client as unknown as Client;
}
