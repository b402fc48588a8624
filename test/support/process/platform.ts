import { TestRunner } from "vitest";

const isPosix = process.platform !== "win32";
const isLinux = process.platform === "linux";

/** The features of an operating system that some tests need, and whether this one has them. */
const features = {
  "POSIX commands": isPosix,
  "POSIX signals": isPosix,
  "POSIX file modes": isPosix,
  "/proc": isLinux,
  "a full backlog that drops SYNs": isLinux,
  "xdg-open": isLinux,
  "127.0.0.2": isLinux,
};

type Feature = keyof typeof features;

export function platformHas(feature: Feature): boolean {
  return features[feature];
}

/** Ends the running test as skipped, with the reason, if this operating system lacks the feature. */
export function skipWithout(feature: Feature): void {
  if (!platformHas(feature)) TestRunner.getCurrentTest()?.context.skip(`needs ${feature}`);
}
