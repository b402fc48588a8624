import { redactUrls } from "@quorate/protocol";
import { isError } from "../runtime/realm.ts";
import { ignoreError } from "./ignore-error.ts";

/** Getters can generate an endless chain of causes. */
const maxVisits = 20_000;
const maxMembers = 10;
const maxDepth = 4;
/** Causes and members are omitted rather than shortened to less than this. */
const minPartLength = 40;
/**
 * Descriptions are stored where every client can read them. Any other field, `toString()` or `toJSON()` may reveal a
 * secret: an HTTP response object has the headers of its request.
 */
const knownFields = ["name", "message", "code", "status", "statusCode", "statusText", "statusMessage"];

/**
 * Describes any thrown value in at most `maxLength` UTF-16 code units, as `message (code) [member; member]: cause`.
 * An object without a message is described by its `knownFields` alone. URLs lose their credentials.
 * A long description is shortened in each of its parts, so that it keeps the root cause. Never throws.
 */
export function describeError(error: unknown, maxLength: number): string {
  return describeChain(error, maxLength, { ancestors: new Set(), visits: 0 }, 0);
}

interface Traversal {
  readonly ancestors: Set<unknown>;
  visits: number;
}

/** Renders one part in at most `maxLength` characters. */
type Part = (maxLength: number) => string;

function describeChain(error: unknown, maxLength: number, traversal: Traversal, depth: number): string {
  const { ancestors } = traversal;
  if (ancestors.has(error)) return truncate("circular", maxLength);
  const chain: unknown[] = [];
  let link = error;
  do {
    chain.push(link);
    ancestors.add(link);
    link = read(link, "cause");
  } while (link !== undefined && link !== null && !ancestors.has(link) && traversal.visits++ < maxVisits);

  const maxLinks = Math.max(2, Math.floor(maxLength / minPartLength));
  const omitted = chain.length - maxLinks;
  const kept = omitted > 0 ? chain.toSpliced(Math.floor(maxLinks / 2), omitted + Math.min(1, maxLinks - 2)) : chain;
  const parts: Part[] = [];
  let previous = "";
  for (const [index, value] of kept.entries()) {
    if (omitted > 0 && index === Math.floor(maxLinks / 2)) parts.push(() => "…");
    const part = describeLink(value, maxLength, traversal, depth);
    const text = part(maxLength);
    // A wrapper often quotes its cause. The root cause is dropped only if nothing will be shortened.
    const isQuoted = previous.endsWith(`: ${text}`) || previous === text;
    if (index === 0 || !isQuoted || (previous.length + 2) * kept.length > maxLength) parts.push(part);
    previous = text;
  }
  for (const value of chain) ancestors.delete(value);
  return join(parts, ": ", maxLength);
}

function describeLink(value: unknown, maxLength: number, traversal: Traversal, depth: number): Part {
  const summary = redact(summaryOf(value, maxLength));
  const code = read(value, "code");
  const codeText = typeof code === "string" || typeof code === "number" ? redact(String(code)) : "";
  // The number of a DOMException is a legacy alias of its name.
  const hasCode =
    codeText !== "" && ignoreError(() => Object.prototype.toString.call(value)) !== "[object DOMException]";
  const members = depth < maxDepth && traversal.visits < maxVisits ? membersOf(value) : [];
  traversal.visits += members.length * maxMembers;
  const memberTexts = members
    .slice(0, maxMembers)
    .map((member) => describeChain(member, maxLength, traversal, depth + 1));
  const memberList: Part = (length) => {
    const shown = memberTexts.slice(0, Math.max(1, Math.floor(length / minPartLength)));
    const parts = shown.map((text) => (limit: number) => truncateMiddle(text, limit));
    if (shown.length < members.length) parts.push(() => "…");
    return truncate(`[${join(parts, "; ", length - 2)}]`, length);
  };
  return (length) => {
    const parts: Part[] = [(limit) => truncate(summary, limit)];
    const isCodeShown = summary.length <= length && summary.includes(codeText);
    if (hasCode && !isCodeShown) parts.push((limit) => truncate(`(${codeText.slice(0, limit)})`, limit));
    if (members.length > 0) parts.push(memberList);
    return join(parts, " ", length);
  };
}

/** Comes before any truncation, which could remove the `@` that marks a password. A huge string can overflow a pattern. */
function redact(text: string): string {
  return ignoreError(() => redactUrls(text)) ?? "…";
}

function summaryOf(value: unknown, maxLength: number): string {
  if (Object(value) !== value) return String(value);
  const message = read(value, "message");
  if (typeof message === "string" && message !== "") return message;
  const summary = ignoreError(() => {
    const name = read(value, "name");
    if (isError(value) && typeof name === "string") return knownFieldsOf(message, maxLength) ?? name;
    const type = read(read(value, "constructor"), "name");
    return knownFieldsOf(value, maxLength) ?? `${typeof type === "string" ? type : "Object"} without a message`;
  });
  return summary ?? "a value that cannot be converted to a string";
}

/** The known fields that are strings or numbers, as JSON. Undefined if there is none. */
function knownFieldsOf(value: unknown, maxLength: number): string | undefined {
  const entries = knownFields.flatMap((key): [string, string | number][] => {
    const field = read(value, key);
    if (typeof field === "number") return [[key, field]];
    return typeof field === "string" && field !== "" ? [[key, redact(field).slice(0, Math.max(0, maxLength))]] : [];
  });
  return entries.length === 0 ? undefined : JSON.stringify(Object.fromEntries(entries));
}

/** The errors in an `AggregateError`, a `SuppressedError` or an array: one more than `maxMembers` at most. */
function membersOf(value: unknown): unknown[] {
  if (read(value, "name") === "SuppressedError") return [read(value, "error"), read(value, "suppressed")];
  const isArray = ignoreError(() => Array.isArray(value)) === true;
  const errors = isArray ? value : read(value, "errors");
  const count = ignoreError(() => (Array.isArray(errors) ? Math.min(errors.length, maxMembers + 1) : 0)) ?? 0;
  const members = Array.from({ length: count }, (_, index) => read(errors, index));
  // The strings of a bare array need not be messages: they may be raw headers.
  return isArray ? members.filter((member) => Object(member) === member) : members;
}

/** Short parts stay whole, and long parts share the remaining length equally. */
function join(parts: readonly Part[], separator: string, maxLength: number): string {
  const rendered = parts.map((part) => ({ part, text: part(maxLength) }));
  let left = maxLength - separator.length * (parts.length - 1);
  for (const [index, entry] of rendered.toSorted((a, b) => a.text.length - b.text.length).entries()) {
    const share = Math.floor(left / (parts.length - index));
    if (entry.text.length > share) entry.text = entry.part(share);
    left -= entry.text.length;
  }
  return truncate(rendered.map(({ text }) => text).join(separator), maxLength);
}

export function truncate(text: string, maxLength: number): string {
  if (text.length <= maxLength) return text;
  return maxLength < 1 ? "" : `${text.slice(0, maxLength - 1).replace(/[\ud800-\udbff]$/, "")}…`;
}

/** A member's description ends with its root cause. */
function truncateMiddle(text: string, maxLength: number): string {
  if (text.length <= maxLength) return text;
  const tail = text.slice(text.length - Math.floor(maxLength / 2)).replace(/^[\udc00-\udfff]/, "");
  return truncate(text, maxLength - tail.length) + tail;
}

/** Getters and proxies can throw. */
function read(value: unknown, key: PropertyKey): unknown {
  return ignoreError(() => (value as Readonly<Record<PropertyKey, unknown>> | undefined)?.[key]);
}
