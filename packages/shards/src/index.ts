export {
  type Backoff,
  type CallOptions,
  Client,
  type Lease,
  type LeaseTransaction,
  type SuspendedPolicy,
} from "@quorate/core";
export type { ShardsOptions, ShardsRecoveryOptions, ShardsRunOptions } from "./options.ts";
export { type Ownership, readOwnership, type ShardOwner, watchOwnership } from "./owners.ts";
export { decodeMember, decodePlan, type MemberInfo, type Plan, type Reservation } from "./plan.ts";
export type { Shard } from "./shard.ts";
export { Shards } from "./shards.ts";
