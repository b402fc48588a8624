import type { ServiceInstance } from "../entry/service-instance.ts";

export type HeaderPair = readonly [name: string, value: string];

/** How the dispatcher calls the instances of a registry that also lists other protocols than HTTP. */
export interface HttpProfile {
  /** Further options of the registry's `discover()`. */
  readonly selector: object;
  /** Explains `selector` in a NoInstanceError. */
  readonly advice: string | undefined;
  /** The headers that address the instance on its port. Their names are in lower case. */
  headersOf(instance: ServiceInstance): readonly HeaderPair[];
}
