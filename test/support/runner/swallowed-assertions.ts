import { afterAll, beforeEach, chai, expect, vi } from "vitest";
import { failedAssertions } from "./failed-assertions.ts";

// A setup file. The product catches the errors of listeners, callbacks and drivers, so an `expect()` in one of them
// could fail without failing its test.
const { prototype } = chai.Assertion;
const installed = Symbol.for("quorate.swallowed-assertions");

function recordErrors(owner: object, name: string): void {
  const method = Reflect.get(owner, name) as (...args: unknown[]) => unknown;
  const recording = function (this: object, ...args: unknown[]): unknown {
    try {
      return method.apply(this, args);
    } catch (error) {
      if (owner !== prototype || !chai.util.flag(this, "poll")) failedAssertions.add(error);
      throw error;
    }
  };
  // Keeps this file out of the stack of a failure.
  Reflect.set(owner, name, vi.defineHelper(recording));
}

/** For `.resolves` and `.rejects`, which fail without calling the matcher if the promise settles the other way. */
function recordRejections(assertion: object): object {
  return new Proxy(assertion, {
    get(target, name): unknown {
      const member: unknown = Reflect.get(target, name);
      if (name === "not") return recordRejections(member as object);
      if (typeof member !== "function") return member;
      return (...args: unknown[]) => {
        const result = Reflect.apply(member, target, args) as Promise<unknown>;
        result.catch((error: unknown) => failedAssertions.add(error));
        return result;
      };
    },
  });
}

// A setup file runs again for each test file of a process.
if (!Object.hasOwn(prototype, installed)) {
  Object.defineProperty(prototype, installed, {});
  for (const name of Object.getOwnPropertyNames(prototype)) {
    // An inline snapshot finds its place in the file through the stack.
    if (/^to[A-Z]/.test(name) && !name.endsWith("InlineSnapshot")) recordErrors(prototype, name);
  }
  // The `expect` of a test's context copies `chai.expect`, and `expect.unreachable()` calls `chai.assert`.
  for (const owner of [expect, chai.expect, chai.assert]) recordErrors(owner, "fail");
  const original = Object.defineProperties({}, Object.getOwnPropertyDescriptors(prototype));
  for (const name of ["resolves", "rejects"]) {
    Object.defineProperty(prototype, name, {
      get: vi.defineHelper(function (this: object) {
        return recordRejections(Reflect.get(original, name, this) as object);
      }),
    });
  }
}

function takeFailures(): unknown[] {
  const failures = [...failedAssertions];
  failedAssertions.clear();
  return failures;
}

function throwFirst([cause]: readonly unknown[]): void {
  if (cause !== undefined) throw new Error("an assertion failed unnoticed", { cause });
}

/** The failures in concurrent tests and outside tests. They fail the file, because their test is unknown. */
const unattributed: unknown[] = [];
failedAssertions.clear();

beforeEach(({ task, onTestFinished }) => {
  if (task.concurrent !== true) unattributed.push(...takeFailures());
  onTestFinished(() => {
    if (task.result?.state !== "pass") failedAssertions.clear();
    else if (task.concurrent !== true) throwFirst(takeFailures());
  });
});

afterAll(() => throwFirst([...unattributed, ...takeFailures()]));
