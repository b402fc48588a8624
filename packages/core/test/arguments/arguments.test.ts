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

describe("what is let through", () => {
  class Job {
    readonly timeoutMs = 5;
    readonly id = "job-1";
  }

  it.each<[what: string, options: object, known: OptionNames<object>]>([
    ["what the call takes", { signal, timeoutMs: 5, version: 3 }, ownNames],
    ["a name without a value", { flavour: undefined }, ownNames],
    ["what another call takes, beside a bound", { signal, owner: "me" }, ownNames],
    ["what it was connected with", { signal, connectTimeoutMs: 5 }, ownNames],
    ["what another call takes, where there is nothing but bounds", { owner: "me" }, callOptionNames],
    ["a bound that the call does not take, beside the one it does", { signal, timeoutMs: 5 }, follow],
    ["an instance of a class", new Job(), ownNames],
    ["what is inherited", new AbortController(), callOptionNames],
    ["an object without a prototype", Object.assign(Object.create(null), { timeoutMs: 5 }), callOptionNames],
  ])("%s", (_, options, known) => {
    expect(check(options, known)).not.toThrow();
  });
});

describe("what is refused", () => {
  it.each<[what: string, options: object, known: OptionNames<object>, message: string]>([
    ["a missing unit", { timeout: 5 }, ownNames, 'call has no option "timeout": did you mean timeoutMs?'],
    ["a slip", { verison: 5 }, ownNames, 'call has no option "verison": did you mean version?'],
    [
      "another case",
      { signal, timeoutMS: 5 },
      callOptionNames,
      'call has no option "timeoutMS": did you mean timeoutMs?',
    ],
    [
      "what no call takes",
      { signal, wait: true },
      callOptionNames,
      'call has no option "wait": it takes signal, timeoutMs',
    ],
    [
      "what another call takes",
      { owner: 1 },
      ownNames,
      'call has no option "owner": it takes signal, timeoutMs, version',
    ],
    [
      "a bound that the call does not take",
      { timeoutMs: 5 },
      follow,
      'call has no option "timeoutMs": it takes signal',
    ],
    ["where it is set up", { signal, timeoutMs: 5 }, setUp, '"timeoutMs": did you mean connectTimeoutMs?'],
    ["a name that every object has", { toString: () => "" }, callOptionNames, 'call has no option "toString"'],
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

  it("can be passed on by the recipe that accepted them", () => {
    const options = { signal, flavour: "mint" };
    check(options, recipeNames)();
    expect(check(options, ownNames)).not.toThrow();
  });
});
