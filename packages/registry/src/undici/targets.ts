import { InvalidArgumentError } from "@quorate/core";
import type { ServiceInstance } from "../entry/service-instance.ts";
import { baseOf, resolve } from "../entry/uri.ts";

export type UsableTarget = Pick<URL, "origin" | "protocol"> & { readonly basePath: string };

/** Where to send a request for an instance, or why the instance cannot take it. */
type Target = UsableTarget | { readonly origin?: undefined; readonly error: Error };

/** Saves parsing a URL for each request. An update of a registration creates a new instance. */
export class Targets {
  readonly #known = new WeakMap<ServiceInstance, Target>();
  readonly #hasSeveral = new WeakMap<readonly ServiceInstance[], boolean>();
  readonly #urlOf: (instance: ServiceInstance) => URL;

  constructor(urlOf: (instance: ServiceInstance) => URL) {
    this.#urlOf = urlOf;
  }

  of(instance: ServiceInstance): Target {
    let target = this.#known.get(instance);
    if (target !== undefined) return target;
    try {
      const { origin, protocol, pathname } = this.#urlOf(instance);
      const message = `the scheme of the instance's URL must be http or https, got ${protocol}//`;
      if (/^https?:$/.test(protocol)) target = { origin, protocol, basePath: pathname.replace(/\/$/, "") };
      else target = { error: new InvalidArgumentError(message, { op: "dispatch", path: instance.path }) };
    } catch (error) {
      target = { error: error as Error };
    }
    this.#known.set(instance, target);
    return target;
  }

  /** Cached, so that a request does not scan the instances that share an origin. */
  hasSeveralOrigins(instances: readonly ServiceInstance[]): boolean {
    let result = this.#hasSeveral.get(instances);
    if (result !== undefined) return result;
    // Starts with the value of an unusable instance, so that two real origins make three.
    const origins = new Set<string | undefined>([undefined]);
    this.#hasSeveral.set(instances, (result = instances.some((each) => origins.add(this.of(each).origin).size > 2)));
    return result;
  }
}

/** For requests that require TLS. */
export const tlsTargets: Targets = new Targets((instance) => resolve(instance, { scheme: "https" }));

/** For other requests, which use TLS if the instance has only a TLS port. */
export const plainTargets: Targets = new Targets((instance) => {
  const { port, sslPort, uriSpec } = instance;
  // Spring Cloud repeats its TLS port as `port`, and always has a `uriSpec`. Servers that register equal ports without
  // one accept both plain text and TLS there.
  const hasPlainPort = port !== undefined && (port !== sslPort || uriSpec === undefined);
  return baseOf(instance, { scheme: sslPort !== undefined && !hasPlainPort ? "https" : "http" });
});

/** The origins that requests to the instance can have. */
export function originsOf(instance: ServiceInstance): string[] {
  return [plainTargets, tlsTargets].flatMap((targets) => targets.of(instance).origin ?? []);
}
