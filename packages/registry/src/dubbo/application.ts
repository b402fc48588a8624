import { fieldsOf } from "@quorate/core/internal";
import { decodeInstance } from "../entry/entry.ts";
import { isDubboPayload } from "../entry/java-payload.ts";
import { isPort } from "../entry/port.ts";
import type { ServiceInstance } from "../entry/service-instance.ts";
import { providerOf } from "./provider.ts";
import { invalidEntry, isHost, type Parameters } from "./url.ts";

/** A port on which an instance serves a protocol. */
export interface DubboEndpoint {
  /** Such as `dubbo`, `tri` or `rest`. */
  readonly protocol: string;
  readonly port: number;
}

/** What an instance of a Dubbo application has registered. */
export interface DubboApplicationPayload {
  /** Empty if the instance lists none. It then has only its `port`. */
  readonly endpoints: readonly DubboEndpoint[];
  /** Changes with the interfaces that the instance serves. */
  readonly revision: string;
  /** `remote` if ZooKeeper has the instance's interfaces, and `local` if only the instance itself has them. */
  readonly storageType: "local" | "remote";
  /** The `weight` of its metadata. Default 100. The weights of its interfaces are not part of the entry. */
  readonly weight: number;
  readonly metadata: Readonly<Record<string, string>>;
}

/**
 * Decodes an entry of an application's directory. Returns undefined if it has no revision, because Dubbo's consumers
 * skip such an instance.
 *
 * @throws InvalidEntryError
 */
export function decodeApplication(
  path: string,
  data: Uint8Array | null,
): ServiceInstance<DubboApplicationPayload> | undefined {
  const instance = decodeInstance(path, data);
  if (!isDubboPayload(instance.payload)) throw invalidEntry(path, "it does not have Dubbo's payload");
  if (!isHost(instance.address ?? "")) throw invalidEntry(path, "it has no valid address");
  const metadata = parametersOf(fieldsOf(instance.payload)["metadata"]);
  const revision = metadata["dubbo.metadata.revision"] ?? "";
  if (revision === "" || revision === "0") return undefined;
  const url = { protocol: "dubbo", host: "", port: undefined, path: "", parameters: metadata };
  const { weight } = providerOf(instance.name, path, url).payload;
  const storageType = metadata["dubbo.metadata.storage-type"] === "remote" ? "remote" : "local";
  const endpoints = endpointsOf(path, metadata["dubbo.endpoints"] || "[]");
  const payload = { endpoints, revision, storageType, weight, metadata } as const;
  return { ...instance, payload, enabled: instance.enabled && weight > 0 };
}

/**
 * Returns the instance with the port of the first of these protocols that it serves, or undefined if it serves none.
 */
export function withProtocol(
  instance: ServiceInstance<DubboApplicationPayload>,
  protocols = "*",
): ServiceInstance<DubboApplicationPayload> | undefined {
  if (protocols === "*") return instance;
  const { endpoints } = instance.payload;
  const [endpoint] = protocols
    .split(",")
    .flatMap((name) => endpoints.filter(({ protocol }) => protocol === name.trim()));
  return endpoint && { ...instance, port: endpoint.port };
}

function endpointsOf(path: string, text: string): DubboEndpoint[] {
  const invalid = () => invalidEntry(path, "dubbo.endpoints must be a JSON list of protocols and ports");
  let list: unknown;
  try {
    list = JSON.parse(text);
  } catch {
    throw invalid();
  }
  if (!Array.isArray(list)) throw invalid();
  return list.map((each) => {
    const { protocol, port } = fieldsOf(each);
    if (typeof protocol !== "string" || !isPort(port)) throw invalid();
    return { protocol, port };
  });
}

/** The primitive fields, as strings. */
export function parametersOf(value: unknown): Parameters {
  const primitives = Object.entries(fieldsOf(value)).filter(([, each]) => typeof each !== "object");
  return Object.fromEntries(primitives.map(([key, each]) => [key, String(each)]));
}
