/**
 * Registration and discovery in Apache Dubbo's layouts.
 *
 * @module
 */
export type { DubboApplicationPayload, DubboEndpoint } from "./dubbo/application.ts";

export type { DubboRegisterOptions, DubboRegistration } from "./dubbo/dubbo-registration.ts";
export {
  type DubboApplicationOptions,
  type DubboDiscoverOptions,
  DubboRegistry,
  type DubboRegistryOptions,
} from "./dubbo/dubbo-registry.ts";
export type { ProviderSelector } from "./dubbo/provider.ts";
export { type DubboPayload, dubboWeight } from "./dubbo/provider.ts";
export type { ProviderDetails, ProviderOptions } from "./dubbo/provider-url.ts";
