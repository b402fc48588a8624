import type { RandomSource } from "@quorate/core";
import type { WarnOnce } from "./strategy.ts";

/** Returns each instance's current weight, at least 0. An unknown weight is 0 if another is positive, and otherwise 1. */
export function readWeights<T>(
  instances: readonly T[],
  weightOf: (instance: T) => unknown,
  warnOnce: WarnOnce | undefined,
): number[] {
  const weights: number[] = [];
  const unknown: number[] = [];
  for (const instance of instances) {
    const weight = knownWeight(instance, weightOf, warnOnce);
    if (weight === undefined) unknown.push(weights.length);
    weights.push(Math.max(0, weight ?? 0));
  }
  if (!weights.some((weight) => weight > 0)) for (const index of unknown) weights[index] = 1;
  return weights;
}

/** Returns a random index, in proportion to the weights, or -1 if all are 0. */
export function draw(weights: readonly number[], random: RandomSource): number {
  let left = random.float() * weights.reduce((sum, weight) => sum + weight, 0);
  const index = weights.findIndex((weight) => (left -= weight) < 0);
  // Rounding may leave a remainder after the last weight.
  return index === -1 ? weights.findLastIndex((weight) => weight > 0) : index;
}

function knownWeight<T>(
  instance: T,
  weightOf: (instance: T) => unknown,
  warnOnce: WarnOnce | undefined,
): number | undefined {
  let weight: unknown;
  try {
    weight = weightOf(instance);
  } catch (error) {
    warnOnce?.("weightOf threw an error for an instance, which gets no calls while another has a weight", { error });
    return undefined;
  }
  if (typeof weight === "bigint" || (typeof weight === "string" && weight.trim() !== "")) weight = Number(weight);
  if (Number.isFinite(weight)) return weight as number;
  warnOnce?.("an instance whose weight is missing or not finite gets no calls while another has a weight");
  return undefined;
}
