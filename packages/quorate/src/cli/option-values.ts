import { durationUnitsMs, parseDurationMs } from "@quorate/core/internal";
import { InvalidArgumentError, type Option } from "commander";

/** Options do not accept days. */
const units = Object.entries(durationUnitsMs).filter(([unit]) => unit !== "d");

/**
 * Reads `500ms`, `10s`, `1.5m` and `2h` as milliseconds. It refuses a number without a unit, because half of the world takes that for
 * seconds.
 *
 * @throws InvalidArgumentError of commander
 */
export function parseDuration(text: string): number {
  const durationMs = text.endsWith("d") ? 0 : Math.round(parseDurationMs(text) ?? 0);
  if (durationMs >= 1 && durationMs < 2 ** 31) return durationMs;
  throw new InvalidArgumentError("A duration is a number with a unit: 500ms, 10s, 5m or 2h.");
}

/** Writes a duration in that form, in the largest unit that needs no fraction. */
export function typedDuration(durationMs: number): string {
  const [unit, unitMs] = units.findLast(([, ms]) => durationMs % ms === 0) ?? ["ms", 1];
  return `${durationMs / unitMs}${unit}`;
}

/** @throws InvalidArgumentError of commander */
export function parseCount(text: string): number {
  const count = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(count)) return count;
  throw new InvalidArgumentError("It has to be a whole number from 0 up.");
}

/** @throws InvalidArgumentError of commander */
export function parsePositive(text: string): number {
  const count = Number(text);
  if (/^\d+$/.test(text) && count >= 1 && count < 2 ** 31) return count;
  throw new InvalidArgumentError("It has to be a whole number from 1 up.");
}

/** @throws InvalidArgumentError of commander */
export function parsePort(text: string): number {
  if (/^\d{1,5}$/.test(text) && Number(text) < 2 ** 16) return Number(text);
  throw new InvalidArgumentError("A port is a whole number up to 65535.");
}

/** @throws InvalidArgumentError of commander */
export function parseVersion(text: string): number {
  const version = Number(text);
  if (/^-?\d+$/.test(text) && version >= -1 && version < 2 ** 31) return version;
  throw new InvalidArgumentError("A version is a whole number; -1 stands for any.");
}

/** Makes help show the default in the form that the option takes: a duration with its unit, and quotes only where a shell needs them. */
export function showTyped(option: Option): void {
  const value = option.defaultValue as number | string | undefined;
  if (value === undefined || option.defaultValueDescription !== undefined) return;
  const text = option.parseArg === parseDuration ? typedDuration(Number(value)) : String(value);
  option.default(value, /^[\w./:@%+,=-]+$/.test(text) ? text : JSON.stringify(text));
}
