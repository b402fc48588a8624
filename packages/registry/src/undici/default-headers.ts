import { type Dispatcher, Headers } from "undici";
import type { HeaderPair } from "../discovery/http-profile.ts";

type RequestHeaders = NonNullable<Dispatcher.DispatchOptions["headers"]>;

/**
 * Returns a copy of the headers, in the same form, with those defaults that they lack. Each attempt of a request has
 * its own defaults.
 *
 * @param headers a result of `copyRequest()`
 * @param defaults their names are in lower case
 */
export function withDefaultHeaders(
  headers: RequestHeaders | null | undefined,
  defaults: readonly HeaderPair[],
): RequestHeaders {
  const given = pairsOf(headers ?? {});
  const isMissing = ([name]: HeaderPair): boolean =>
    !given.some(([key, value]) => value !== undefined && String(key).toLowerCase() === name);
  const missing = defaults.filter(isMissing);
  if (Array.isArray(headers)) return [...headers, ...missing.flat()] as RequestHeaders;
  const pairs = [...given, ...missing] as [string, string][];
  if (headers instanceof Map) return new Map(pairs);
  if (headers instanceof Set) return new Set(pairs);
  if (!headers || !(Symbol.iterator in headers)) return Object.fromEntries(pairs);
  return headers instanceof Headers ? new Headers(pairs) : new globalThis.Headers(pairs);
}

function pairsOf(headers: RequestHeaders): (readonly [unknown, unknown])[] {
  if (Array.isArray(headers))
    return headers.flatMap((name, i) => (i % 2 === 0 ? [[name, headers[i + 1]] as const] : []));
  return Symbol.iterator in headers ? [...(headers as Iterable<[string, string]>)] : Object.entries(headers);
}
