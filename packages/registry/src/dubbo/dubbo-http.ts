import type { HeaderPair, HttpProfile } from "../discovery/http-profile.ts";
import type { ServiceInstance } from "../entry/service-instance.ts";
import type { DubboPayload } from "./provider.ts";

/** A port of the binary protocol `dubbo` accepts an HTTP request, and never responds. */
const httpProtocols = "tri,rest,http";
const advice = `only the protocols ${httpProtocols} are selected: for a dubbo port with ext-protocol, give the registry protocol: "dubbo"`;

/** undici rejects a request whose header has any other character. */
const headerValuePattern = /^[\t\x20-\x7e\x80-\xff]*$/;

/** @param protocol the registry's option */
export function dubboHttpProfile(protocol: string | undefined): HttpProfile {
  if (protocol !== undefined) return { selector: {}, advice: undefined, headersOf };
  return { selector: { protocol: httpProtocols }, advice, headersOf };
}

/** One port can serve several groups and versions of an interface. */
function headersOf({ payload }: ServiceInstance): HeaderPair[] {
  const { group, version } = payload as DubboPayload;
  const headers: HeaderPair[] = [];
  if (group !== undefined) headers.push(["tri-service-group", group]);
  if (version !== undefined) headers.push(["tri-service-version", version]);
  return headers.filter(([, value]) => headerValuePattern.test(value));
}
