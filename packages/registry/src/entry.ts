import { InvalidArgumentError, QuorateError, type QuorateErrorDetails } from "@quorate/core";
import {
  checkOptions,
  DecodedSize,
  decompress,
  defineOptions,
  findJsonIssue,
  formatIssue,
  isPromise,
  LimitError,
  type OptionNames,
  parseJson,
  utf8,
  validate,
} from "@quorate/core/internal";
import { InvalidValueError } from "@quorate/core/recipe";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { fromJava, isOutOfService, payloadWithStatus, toJava } from "./java-payload.ts";
import {
  type ServiceInstance,
  type ServiceType,
  serviceTypes,
  type UriPart,
  type UriSpec,
} from "./service-instance.ts";

type Fields = Readonly<Record<string, unknown>>;

/** The limit of an entry's decoded size: a reader holds all instances of a service. */
const maxDecodedBytes = 4 * 1024 * 1024;

/**
 * Reads an entry in the JSON of Curator's `ServiceInstance`. It ignores unknown fields, because older and newer versions write different ones.
 *
 * @throws InvalidEntryError
 */
export function decodeInstance<Payload>(
  path: string,
  data: Uint8Array | null,
  schema?: PayloadSchema<Payload>,
): ServiceInstance<Payload> {
  const fields = fieldsOf(path, data);
  const read = reader(fields, path);
  const serviceType = read("serviceType", isServiceType, "a service type") ?? "DYNAMIC";
  return {
    name: required("name", read("name", isString, "text"), path),
    id: required("id", read("id", isString, "text"), path),
    address: read("address", isString, "text"),
    // Spring Cloud registers 0 for a missing port.
    port: read("port", isPort, "a port") || undefined,
    sslPort: read("sslPort", isPort, "a port") || undefined,
    payload: validPayload(fromJava(fields["payload"]) ?? undefined, schema, { op: "discover", path }),
    registrationTimeUTC: read("registrationTimeUTC", isNumber, "a number") ?? 0,
    serviceType,
    uriSpec: read("uriSpec", isUriSpec, "a URI specification"),
    enabled: (read("enabled", isBoolean, "a boolean") ?? true) && !isOutOfService(fields["payload"]),
    path,
  };
}

function fieldsOf(path: string, data: Uint8Array | null): Fields {
  if (data === null || data.length === 0) throw invalid(path, "it is empty");
  let value: unknown;
  try {
    value = parseJson(utf8(decompress(data)), maxDecodedBytes);
  } catch (error) {
    if (error instanceof LimitError) throw invalid(path, `it ${error.message}`);
    // The parser's own message would show the data.
    throw invalid(path, "it is not JSON");
  }
  if (typeof value !== "object" || value === null || Array.isArray(value)) throw invalid(path, "it is not an object");
  return value as Fields;
}

function reader(fields: Fields, path: string) {
  return <T>(key: string, fits: (value: unknown) => value is T, wanted: string): T | undefined => {
    const value = fields[key];
    if (value === undefined || value === null) return undefined;
    if (!fits(value)) throw invalid(path, `${key} is not ${wanted}`);
    return value;
  };
}

function required<T>(key: string, value: T | undefined, path: string): T {
  if (value === undefined) throw invalid(path, `it has no ${key}`);
  return value;
}

function isString(value: unknown): value is string {
  return typeof value === "string";
}

function isBoolean(value: unknown): value is boolean {
  return typeof value === "boolean";
}

function isNumber(value: unknown): value is number {
  return typeof value === "number";
}

function isPort(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 0 && (value as number) <= 65_535;
}

function isServiceType(value: unknown): value is ServiceType {
  return isString(value) && serviceTypes.has(value);
}

function isUriSpec(value: unknown): value is UriSpec {
  const { parts } = value as { readonly parts?: unknown };
  if (!Array.isArray(parts)) return false;
  return parts.every((part: Fields | null) => isString(part?.["value"]) && isBoolean(part["variable"]));
}

function invalid(path: string, reason: string): InvalidEntryError {
  return new InvalidEntryError(`${path} is no entry of a service: ${reason}`, { op: "discover", path });
}

/**
 * Writes an entry like Curator's `JsonInstanceSerializer`: all fields, with null for missing values. It leaves out `enabled` while that is true,
 * because older readers do not know the field.
 *
 * @param springCloud whether to write the payload as Spring Cloud's
 * @throws InvalidArgumentError if the payload has no JSON, or exceeds the limits of depth and size
 */
export function encodeInstance(instance: ServiceInstance, springCloud = false): string {
  const { name, id, address, port, sslPort, payload, registrationTimeUTC, serviceType, uriSpec, enabled } = instance;
  const entry = {
    name,
    id,
    address: address ?? null,
    // Spring Cloud fails for the whole service if an instance has no port at all. It registers 0 itself.
    port: port ?? (sslPort === undefined ? 0 : null),
    sslPort: sslPort ?? null,
    payload: toJava(jsonOf(payload, instance.path), instance, springCloud),
    registrationTimeUTC,
    serviceType,
    uriSpec:
      uriSpec === undefined ? null : { parts: uriSpec.parts.map(({ value, variable }) => ({ value, variable })) },
    ...(!enabled && { enabled }),
  };
  try {
    new DecodedSize(maxDecodedBytes).addValue(entry);
  } catch (error) {
    if (!(error instanceof LimitError)) throw error;
    throw new InvalidArgumentError(`the entry ${error.message}`, { op: "register", path: instance.path });
  }
  return JSON.stringify(entry);
}

/**
 * The same entry, drained or not, for tools that drain the instances of others. Everything else in it stays, also fields that this version does not
 * know.
 *
 * @throws InvalidEntryError
 */
export function entryWithEnabled(path: string, data: Uint8Array | null, enabled: boolean): string {
  const { enabled: _, ...fields } = fieldsOf(path, data);
  const payload = payloadWithStatus(fields["payload"], enabled);
  return JSON.stringify({ ...fields, payload, ...(!enabled && { enabled }) });
}

/** The JSON value of the payload; null if it has none. */
function jsonOf(payload: unknown, path: string): unknown {
  try {
    return JSON.parse(JSON.stringify(payload) ?? "null") as unknown;
  } catch {
    const issue = findJsonIssue(payload);
    const message =
      issue === undefined ? "the payload cannot be written as JSON" : `the payload is invalid: ${formatIssue(issue)}`;
    throw new InvalidArgumentError(message, { op: "register", path });
  }
}

/** Any synchronous Standard Schema, such as one of zod, valibot or arktype: discovered entries are read without waiting. */
export type PayloadSchema<Payload = unknown> = StandardSchemaV1<unknown, Payload>;

/** @throws InvalidEntryError */
export function validPayload<Payload>(
  payload: unknown,
  schema: PayloadSchema<Payload> | undefined,
  context: { readonly op: string; readonly path: string },
): Payload {
  const verdict = validate(schema, payload);
  if (isPromise(verdict)) {
    throw new InvalidEntryError("the schema is asynchronous: one that answers at once is needed", context);
  }
  if (verdict.kind === "value") return verdict.value;
  throw new InvalidEntryError("the payload does not fit the schema", { ...context, ...verdict });
}

export interface ResolveOptions {
  /**
   * The scheme, such as `https`, which takes the instance's `sslPort` if it has one. Default with a `uriSpec`: `https` if there is an `sslPort`,
   * as with Curator. Default without one: by the ports that the instance has, `http` first.
   */
  readonly scheme?: string | undefined;
  /** The path relative to the URL, and below its path: `orders/1`. */
  readonly path?: string | undefined;
  /** Values for the variables of its `uriSpec`. */
  readonly variables?: UriVariables | undefined;
}

const resolveOptions: OptionNames<ResolveOptions> = defineOptions({ scheme: true, path: true, variables: true });

/**
 * The URL of an instance: from its `uriSpec`, or else from scheme, address and port.
 *
 * @throws InvalidArgumentError if the registered data makes no URL
 */
export function resolve(instance: ServiceInstance, options: ResolveOptions = {}): URL {
  checkOptions(options, resolveOptions, { op: "resolve", path: instance.path });
  const base = baseOf(instance, options);
  const path = options.path?.replace(/^\/+/, "");
  if (path === undefined) return base;
  if (!base.pathname.endsWith("/")) base.pathname += "/";
  return new URL(`./${path}`, base);
}

function baseOf(instance: ServiceInstance, { scheme, variables }: ResolveOptions): URL {
  const { uriSpec, path } = instance;
  const text =
    uriSpec === undefined || uriSpec.parts.length === 0
      ? plainUri(instance, scheme)
      : buildUri(uriSpec, instance, { ...schemeVariables(instance, scheme), ...variables });
  try {
    return new URL(text);
  } catch {
    throw new InvalidArgumentError("what the instance registered makes no URL", { op: "resolve", path });
  }
}

function plainUri({ address, port, sslPort }: ServiceInstance, scheme: string | undefined): string {
  const isSecure = scheme === undefined ? port === undefined && sslPort !== undefined : isSecureScheme(scheme);
  const chosen = isSecure ? (sslPort ?? port) : (port ?? sslPort);
  const host = hostOf(address ?? "");
  return `${scheme ?? (isSecure ? "https" : "http")}://${host}${chosen === undefined ? "" : `:${chosen}`}`;
}

/** Most specifications have only one place for the port, so the variables follow the scheme. */
function schemeVariables({ port, sslPort }: ServiceInstance, scheme: string | undefined): UriVariables {
  if (scheme === undefined) return {};
  const chosen = isSecureScheme(scheme) ? (sslPort ?? port) : (port ?? sslPort);
  return { scheme, ...(chosen !== undefined && { port: chosen }) };
}

function isSecureScheme(scheme: string): boolean {
  return scheme === "https" || scheme === "wss";
}

/** Values of variables that add to Curator's own or replace them. */
export type UriVariables = Readonly<Record<string, string | number>>;

/**
 * Parses Curator's notation: `{scheme}://{address}:{port}/api`. `{[}` and `{]}` stand for braces.
 *
 * @throws SyntaxError if a brace is not closed
 */
export function parseUriSpec(text: string): UriSpec {
  const parts: UriPart[] = [];
  let rest = text;
  while (rest !== "") {
    const open = rest.indexOf("{");
    if (open !== 0) {
      parts.push({ value: open === -1 ? rest : rest.slice(0, open), variable: false });
      rest = open === -1 ? "" : rest.slice(open);
      continue;
    }
    const close = rest.indexOf("}");
    if (close === -1) throw new SyntaxError("a brace of the URI specification is not closed");
    parts.push({ value: rest.slice(1, close).trim(), variable: true });
    rest = rest.slice(close + 1);
  }
  return { parts };
}

/** Builds a URI. An unknown variable becomes empty text, as with Curator. */
export function buildUri({ parts }: UriSpec, instance: ServiceInstance, variables: UriVariables = {}): string {
  const known: UriVariables = { ...variablesOf(instance), ...variables };
  return parts.map(({ value, variable }) => (variable ? String(known[value] ?? "") : value)).join("");
}

/** The variables of org.apache.curator.x.discovery.UriSpec. */
function variablesOf(instance: ServiceInstance): UriVariables {
  const { name, id, address, port, sslPort, registrationTimeUTC, serviceType } = instance;
  return {
    "[": "{",
    "]": "}",
    scheme: sslPort === undefined ? "http" : "https",
    name,
    id,
    address: hostOf(address ?? ""),
    port: port ?? "",
    "ssl-port": sslPort ?? "",
    "registration-time-utc": registrationTimeUTC,
    "service-type": serviceType.toLowerCase(),
  };
}

/** The address in the form that URLs need. */
function hostOf(address: string): string {
  return address.includes(":") && !address.startsWith("[") ? `[${address}]` : address;
}

/** A registered entry, or a payload, is invalid. Neither the message nor a cause shows any of its data. */
export class InvalidEntryError extends InvalidValueError {
  static override readonly name: string = "InvalidEntryError";
  readonly code = "INVALID_ENTRY";
}

/** There is no instance to pick. */
export class NoInstanceError extends QuorateError {
  static override readonly name: string = "NoInstanceError";
  readonly code = "NO_INSTANCE";

  constructor(message: string, details: QuorateErrorDetails = {}) {
    super(message, { ...details, retryable: true });
  }
}

/** A host stands for several services: URLs keep no difference between their names, and none matches the host exactly. */
export class AmbiguousNameError extends QuorateError {
  static override readonly name: string = "AmbiguousNameError";
  readonly code = "AMBIGUOUS_NAME";
}
