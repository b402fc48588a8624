import { describe, expect, it } from "vitest";
import {
  callOptionNames,
  checkOptions,
  defineCallOptions,
  defineOptions,
  type OptionNames,
} from "../../src/arguments/arguments.ts";

interface Own {
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
  readonly version?: number;
}

const ownNames: OptionNames<Own> = defineCallOptions({ signal: true, timeoutMs: true, version: true });
const follow: OptionNames<Pick<Own, "signal">> = defineCallOptions({ signal: true });
const setUp: OptionNames<{ readonly signal?: AbortSignal; readonly connectTimeoutMs?: number }> = defineOptions({
  connectTimeoutMs: true,
  signal: true,
});

const { signal } = new AbortController();

function check(options: object, known: OptionNames<object>): () => void {
  return () => checkOptions(options, known, { op: "call", path: "/a" });
}

describe("checkOptions() accepts", () => {
  class Job {
    readonly timeoutMs = 5;
    readonly id = "job-1";
  }

  it.each<[what: string, options: object, known: OptionNames<object>]>([
    ["the call's own options", { signal, timeoutMs: 5, version: 3 }, ownNames],
    ["an unknown option whose value is undefined", { flavour: undefined }, ownNames],
    ["another call's option together with a signal", { signal, owner: "me" }, ownNames],
    ["an option of connect() together with a signal", { signal, connectTimeoutMs: 5 }, ownNames],
    ["another call's option if the call has only signal and timeoutMs", { owner: "me" }, callOptionNames],
    ["timeoutMs together with a signal if the call has only signal", { signal, timeoutMs: 5 }, follow],
    ["a class instance with unrelated fields", new Job(), ownNames],
    ["inherited properties", new AbortController(), callOptionNames],
    ["an object without a prototype", Object.assign(Object.create(null), { timeoutMs: 5 }), callOptionNames],
  ])("%s", (_, options, known) => {
    expect(check(options, known)).not.toThrow();
  });
});

describe("checkOptions() rejects", () => {
  it.each<[what: string, options: object, known: OptionNames<object>, message: string]>([
    [
      "a name without its unit suffix",
      { timeout: 5 },
      ownNames,
      'call has no option "timeout": did you mean timeoutMs?',
    ],
    ["a misspelled name", { verison: 5 }, ownNames, 'call has no option "verison": did you mean version?'],
    [
      "a name in the wrong case",
      { signal, timeoutMS: 5 },
      callOptionNames,
      'call has no option "timeoutMS": did you mean timeoutMs?',
    ],
    [
      "an option that no call has",
      { signal, wait: true },
      callOptionNames,
      'call has no option "wait": it accepts signal, timeoutMs',
    ],
    [
      "another call's option without a signal or timeout",
      { owner: 1 },
      ownNames,
      'call has no option "owner": it accepts signal, timeoutMs, version',
    ],
    [
      "timeoutMs alone if the call has only signal",
      { timeoutMs: 5 },
      follow,
      'call has no option "timeoutMs": it accepts signal',
    ],
    [
      "another call's option in setup options",
      { signal, timeoutMs: 5 },
      setUp,
      '"timeoutMs": did you mean connectTimeoutMs?',
    ],
    ["a name that Object.prototype has", { toString: () => "" }, callOptionNames, 'call has no option "toString"'],
  ])("%s", (_, options, known, message) => {
    expect(check(options, known)).toThrow(
      expect.objectContaining({ code: "INVALID_ARGUMENT", path: "/a", message: expect.stringContaining(message) }),
    );
  });
});

describe("the options of a custom recipe", () => {
  const recipeNames = defineCallOptions<{ signal?: AbortSignal; flavour?: string }>({ signal: true, flavour: true });

  it("do not become valid for other calls when the recipe is defined", () => {
    expect(check({ signal, flavour: "mint" }, ownNames)).toThrow('has no option "flavour"');
  });

  it("are rejected by later calls after the recipe has validated them", () => {
    const options = { signal, flavour: "mint" };
    check(options, recipeNames)();
    expect(check(options, ownNames)).toThrow('has no option "flavour"');
  });
});
