/**
 * Registration and discovery in Apache Dubbo's layouts.
 *
 * @module
 */
export { type DubboPayload, dubboWeight } from "./dubbo/provider.ts";
