import type { Violation } from "../checker/check.ts";
import type { Counts, Coverage } from "./coverage.ts";

/** Formats the coverage and the violations for the console. */
export function report(coverage: Coverage, violations: readonly Violation[]): string {
  const { holds, shared, reads, handovers, waits, losses, writes, faults } = coverage;
  return [
    `holds     ${formatCounts(holds)}`,
    `shared    ${formatCounts(shared)}`,
    `reads     ${formatCounts(reads)}`,
    `handovers ${formatCounts(handovers)}`,
    `waits     ${formatCounts(waits)}`,
    `losses    ${formatCounts(losses)}`,
    `writes    ${formatCounts(writes)}`,
    `faults    ${formatCounts(faults)}`,
    `violations ${violations.length}`,
    ...violations.slice(0, 50).map(({ rule, message }) => `  ${rule}: ${message}`),
  ].join("\n");
}

export function totalOf(all: readonly Coverage[]): Coverage {
  const total = (counts: (coverage: Coverage) => Counts): Counts => {
    const sums: Record<string, number> = {};
    for (const coverage of all) {
      for (const [name, count = 0] of Object.entries(counts(coverage))) sums[name] = (sums[name] ?? 0) + count;
    }
    return sums;
  };
  return {
    holds: total(({ holds }) => holds),
    shared: total(({ shared }) => shared),
    reads: total(({ reads }) => reads),
    handovers: total(({ handovers }) => handovers),
    waits: total(({ waits }) => waits),
    losses: total(({ losses }) => losses),
    writes: total(({ writes }) => writes),
    faults: total(({ faults }) => faults),
  };
}

function formatCounts(counts: Counts): string {
  const words = Object.entries(counts).map(([name, count]) => `${name} ${count}`);
  return words.length === 0 ? "none" : words.join(", ");
}
