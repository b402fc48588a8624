import { inspect } from "node:util";
import type { ConnectOptions, Logger } from "@quorate/core";
import { resolveLogger } from "@quorate/core/internal";
import { type ArmedFault, armedFaultListeners } from "../../proxy/armed-faults.ts";
import { assertionObserver, callbackLogger, printCallbackError } from "./callback-logger.ts";

/** Where the tests of one TestZooKeeper run. */
export interface TestScope {
  readonly server: object | undefined;
  readonly ports: readonly number[];
  /** Empty on a dedicated server. */
  readonly chroot: string;
}

/** Records what a test runner cannot see: the faults that tests arm, and the assertions that fail in callbacks. */
export class TestRecord {
  readonly #scope: TestScope;
  readonly #faults = new Set<ArmedFault>();
  readonly #onFault = (fault: ArmedFault): void => void this.#faults.add(fault);
  #failedAssertion: Error | undefined;
  readonly #defaultLogger = callbackLogger(printCallbackError);
  readonly #observe = assertionObserver((error) => {
    this.#failedAssertion ??= error;
  });

  constructor(scope: TestScope) {
    this.#scope = scope;
  }

  /** The logger for a client with this `logger` option. It records the client's failed assertions. */
  loggerFor(option: ConnectOptions["logger"] = this.#defaultLogger): Logger {
    return this.#observe(resolveLogger(option));
  }

  /** Starts recording faults, unless it has started already. */
  start(): void {
    armedFaultListeners.add(this.#onFault);
  }

  stop(): void {
    armedFaultListeners.delete(this.#onFault);
  }

  /** The faults within the scope that have neither triggered nor been cancelled. */
  outstandingFaults(): ArmedFault[] {
    for (const fault of this.#faults) if (!fault.drop.isOutstanding) this.#faults.delete(fault);
    return [...this.#faults].filter((fault) => isInScope(fault, this.#scope));
  }

  /** Throws the first assertion error since the last call, if there is one. */
  throwFailedAssertion(): void {
    const error = this.#failedAssertion;
    this.#failedAssertion = undefined;
    if (error !== undefined) throw withExplanation(error);
  }
}

const explanation =
  "TestZooKeeper raises this assertion error, which Quorate has caught in a callback. To fail a callback on purpose, throw an ordinary Error.";

/** Changes the error itself, because test runners need its class and its fields to print a diff. */
function withExplanation(error: Error): Error {
  const { message, stack = "" } = error;
  if (stack.includes(explanation)) return error;
  const explained = `${message}\n\n${explanation}`;
  // Unlike an assignment, this does not throw for a frozen error.
  Reflect.set(error, "message", explained);
  Reflect.set(
    error,
    "stack",
    stack.includes(message) ? stack.replace(message, () => explained) : `${explained}\n${stack}`,
  );
  return error;
}

/** Concurrent tests in this process may use other servers, or other chroots on a shared server. */
function isInScope({ location, match }: ArmedFault, { server, ports, chroot }: TestScope): boolean {
  const namedChroot = /\/test-[\da-f-]{36}/.exec(String(match.path))?.[0];
  if (chroot !== "" && namedChroot !== undefined && namedChroot !== chroot) return false;
  return "server" in location ? location.server === server : ports.some((port) => location.ports.has(port));
}

/** The call that armed the fault, as the test wrote it. */
export function describeFault({ call, match }: ArmedFault): string {
  return `${call}(${inspect(match, { breakLength: Number.POSITIVE_INFINITY, compact: true })})`;
}
