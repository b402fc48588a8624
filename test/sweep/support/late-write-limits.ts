import type { Moment } from "./late-write.ts";

interface Limit {
  readonly scenario: RegExp;
  readonly moments: readonly Moment[];
  readonly violation: RegExp;
}

const afterClose: readonly Moment[] = ["aborted", "idle"];

/**
 * The effects of late writes that packages/core/src/session/README.md states as limits. Add none that it does not state. The scenarios do not
 * reach its other limits.
 */
const limits: Readonly<Record<string, Limit>> = {
  "a barrier's set() takes effect again": {
    scenario: /^Barrier$/,
    moments: ["idle"],
    violation: /^the late write creates \/deep\/barrier$/,
  },
  "a STATIC registration stays after close()": {
    scenario: /^ServiceRegistry with an instance that an operator drains$/,
    moments: afterClose,
    violation: /^the late write creates \/services\/orders\/one$/,
  },
  "a write of a closed kept node overwrites or deletes a successor on the same path": {
    scenario: /^(EphemeralNode in mode|Group member|ServiceRegistry with a \w+ registration)/,
    moments: afterClose,
    violation: /^(not intact:|the late write (overwrites|deletes)) \/(deep\/node|group\/id|services\/orders\/one)$/,
  },
  "a kept container yields its path to its own write": {
    scenario: /^EphemeralNode in mode container$/,
    moments: [3, 4, "retry"],
    violation: /^(never converges: node\.isPresent|remains: znode \/deep\/node$)/,
  },
};

export function isStatedLimit(scenario: string, moment: Moment, violation: string): boolean {
  const withoutChroot = violation.replace(" /chroot/", " /");
  return Object.values(limits).some(
    (limit) => limit.scenario.test(scenario) && limit.moments.includes(moment) && limit.violation.test(withoutChroot),
  );
}
