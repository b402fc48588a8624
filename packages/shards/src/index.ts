export * from "./deprecated.ts";
export { type Ownership, readOwnership, type ShardOwner, watchOwnership } from "./owners.ts";
export { decodeMember, type MemberInfo } from "./plan.ts";
export type { Shard } from "./shard.ts";
export { Shards, type ShardsOptions } from "./shards.ts";
