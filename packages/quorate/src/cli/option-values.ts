import { durationUnitsMs, parseDurationMs } from "@quorate/core/internal";
import { InvalidArgumentError, type Option } from "commander";

/** Options do not accept days. */
const units = Object.entries(durationUnitsMs).filter(([unit]) => unit !== "d");

/**
 * Parses `500ms`, `10s`, `1.5m` or `2h` to milliseconds. Rejects a bare number, which could mean seconds or
 * milliseconds.
 *
 * @throws commander's InvalidArgumentError
 */
export function parseDuration(text: string): number {
  const durationMs = text.endsWith("d") ? 0 : Math.round(parseDurationMs(text) ?? 0);
  if (durationMs >= 1 && durationMs < 2 ** 31) return durationMs;
  throw new InvalidArgumentError("Expected a number with a unit, such as 500ms, 10s, 5m or 2h.");
}

/** Formats a duration in option syntax, using the largest unit that needs no fraction. */
export function formatDurationOption(durationMs: number): string {
  const [unit, unitMs] = units.findLast(([, ms]) => durationMs % ms === 0) ?? ["ms", 1];
  return `${durationMs / unitMs}${unit}`;
}

/** @throws commander's InvalidArgumentError */
export function parseCount(text: string): number {
  const count = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(count)) return count;
  throw new InvalidArgumentError("Expected an integer >= 0.");
}

/** @throws commander's InvalidArgumentError */
export function parsePositive(text: string): number {
  const count = Number(text);
  if (/^\d+$/.test(text) && count >= 1 && count < 2 ** 31) return count;
  throw new InvalidArgumentError("Expected an integer >= 1.");
}

/** @throws commander's InvalidArgumentError */
export function parsePort(text: string): number {
  if (/^\d{1,5}$/.test(text) && Number(text) < 2 ** 16) return Number(text);
  throw new InvalidArgumentError("Expected a port number up to 65535.");
}

/** @throws commander's InvalidArgumentError */
export function parseVersion(text: string): number {
  const version = Number(text);
  if (/^-?\d+$/.test(text) && version >= -(2 ** 31) && version < 2 ** 31) return version;
  throw new InvalidArgumentError("Expected a 32-bit integer.");
}

/**
 * Makes help show a default as the user would type it: durations with a unit, and quotes only where a shell needs them.
 */
export function formatDefault(option: Option): void {
  const value = option.defaultValue as number | string | undefined;
  if (value === undefined || option.defaultValueDescription !== undefined) return;
  const text = option.parseArg === parseDuration ? formatDurationOption(Number(value)) : String(value);
  option.default(value, /^[\w./:@%+,=-]+$/.test(text) ? text : JSON.stringify(text));
}
