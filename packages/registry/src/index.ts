export type { HealthCheck, HealthCheckOptions, HealthCheckResult, NodeState } from "@quorate/core/internal";
export * from "./deprecated.ts";
export type { PayloadSchema, UriVariables } from "./entry.ts";
export {
  AmbiguousNameError,
  decodeInstance,
  entryWithEnabled,
  InvalidEntryError,
  NoInstanceError,
  type ResolveOptions,
  resolve,
} from "./entry.ts";
export type { CallOutcome, Criterion, EjectionPolicy, FilterCriteria, InstanceFilter, PickOptions } from "./picker.ts";
export type { InstanceDetails, RegisterOptions, Registration } from "./registration.ts";
export type { InvalidEntry, Service, ServiceChange } from "./service.ts";
export type { ServiceInstance, ServiceType, UriPart, UriSpec } from "./service-instance.ts";
export type { ServiceNames, ServiceNamesChange } from "./service-names.ts";
export { type DiscoverOptions, type RegistryOptions, ServiceRegistry } from "./service-registry.ts";
export type { PickContext, Strategy } from "./strategies.ts";
export { leastLoaded, random, roundRobin, sticky, weighted } from "./strategies.ts";
