export * from "./deprecated.ts";
export type { ShardsOptions, ShardsRecoveryOptions, ShardsRunOptions } from "./options.ts";
export { type Ownership, readOwnership, type ShardOwner, watchOwnership } from "./owners.ts";
export { decodeMember, type MemberInfo } from "./plan.ts";
export type { Shard } from "./shard.ts";
export { Shards } from "./shards.ts";
