import { wallClockMs } from "@quorate/core/internal";
import type { ServiceInstance } from "../entry/service-instance.ts";
import type { DubboUrl, Parameters } from "./url.ts";

/** What a Dubbo provider has registered, with the operators' rules applied. */
export interface DubboPayload {
  /** The scheme of its URL, such as `dubbo`, `tri` or `rest`. */
  readonly protocol: string;
  /** The path of its URL, without the leading slash. Usually the interface. */
  readonly path: string;
  readonly application: string | undefined;
  readonly group: string | undefined;
  readonly version: string | undefined;
  /** The parameter `dubbo.tag`. */
  readonly tag: string | undefined;
  readonly methods: readonly string[];
  /** The weight after the warm-up. Default 100. */
  readonly weight: number;
  /** The parameter `warmup`, in milliseconds. Default 600,000. */
  readonly warmUpMs: number;
  /** All parameters of its URL. */
  readonly parameters: Readonly<Record<string, string>>;
}

/** Selects among the providers of an interface. */
export interface ProviderSelector {
  /** A group, several with commas between them, or `*` for any. Default: only providers without a group. */
  readonly group?: string | undefined;
  /** A version, several with commas between them, or `*` for any. Default: only providers without a version. */
  readonly version?: string | undefined;
  /** A protocol such as `tri`, several with commas between them, or `*` for any. Default: any. */
  readonly protocol?: string | undefined;
  /**
   * A value of `dubbo.tag`, several with commas between them, or `*` for any. Default: only providers without a tag.
   */
  readonly tag?: string | undefined;
}

export const defaultWeight = 100;
const defaultWarmUpMs = 600_000;

/** Dubbo 2.6 writes a provider's defaults with the prefix `default.`. An empty value counts as missing. */
export function parameterOf(parameters: Parameters, key: string): string | undefined {
  return parameters[key] || parameters[`default.${key}`] || undefined;
}

function integerOf(parameters: Parameters, key: string, fallback: number): number {
  const text = parameterOf(parameters, key) ?? "";
  return /^-?\d{1,15}$/.test(text) ? Math.max(0, Number(text)) : fallback;
}

/** Identifies a provider across the znodes that its changes and restarts create. */
export function providerId({ protocol, host, port, path, parameters }: DubboUrl): string {
  const query = ["group", "version"].flatMap((key) => {
    const value = parameterOf(parameters, key);
    return value === undefined ? [] : [`${key}=${value}`];
  });
  const address = host.includes(":") ? `[${host}]` : host;
  return `${protocol}://${address}:${port}/${path}${query.length === 0 ? "" : "?"}${query.join("&")}`;
}

/**
 * @param name the interface
 * @param path the path of the provider's znode
 */
export function providerOf(name: string, path: string, url: DubboUrl): ServiceInstance<DubboPayload> {
  const { parameters } = url;
  const text = (key: string): string | undefined => parameterOf(parameters, key);
  const flag = (key: string): string | undefined => text(key)?.toLowerCase();
  const weight = integerOf(parameters, "weight", defaultWeight);
  // Java drops a provider with `enabled=false` before it applies rules, so `disabled=false` does not bring it back.
  const isOn = (flag("enabled") ?? "true") === "true" && flag("disabled") !== "true";
  return {
    name,
    id: providerId(url),
    address: url.host,
    port: url.port,
    sslPort: undefined,
    payload: {
      protocol: url.protocol,
      path: url.path,
      application: text("application"),
      group: text("group"),
      version: text("version"),
      tag: text("dubbo.tag"),
      methods: text("methods")?.split(",") ?? [],
      weight,
      warmUpMs: integerOf(parameters, "warmup", defaultWarmUpMs),
      parameters,
    },
    registrationTimeUTC: integerOf(parameters, "timestamp", 0),
    serviceType: flag("dynamic") === "false" ? "PERMANENT" : "DYNAMIC",
    uriSpec: undefined,
    enabled: isOn && weight > 0,
    path,
  };
}

export function isSelected(payload: DubboPayload, { group, version, protocol = "*", tag }: ProviderSelector): boolean {
  const isAmong = (value = "", wanted = ""): boolean =>
    wanted === "*" || value === wanted || wanted.split(",").some((each) => each.trim() === value);
  return (
    isAmong(payload.group, group) &&
    isAmong(payload.version, version) &&
    isAmong(payload.protocol, protocol) &&
    isAmong(payload.tag, tag)
  );
}

/**
 * A provider's current weight, for `weighted()`. As in Dubbo, it grows from 1 to the full weight during the warm-up,
 * which begins at the provider's `timestamp`. This compares the provider's clock with the local one.
 */
export function dubboWeight({ payload, registrationTimeUTC }: ServiceInstance<DubboPayload>): number {
  const { weight, warmUpMs } = payload;
  if (weight === 0 || warmUpMs === 0) return weight;
  const uptimeMs = wallClockMs() - registrationTimeUTC;
  return Math.min(weight, Math.max(1, Math.floor((weight * uptimeMs) / warmUpMs)));
}
