export type { DropReason } from "./embedded/connection/statistics.ts";
export { EmbeddedServer, type EmbeddedServerStats } from "./embedded/embedded-server.ts";
export type { FailureMatch, FailureMoment } from "./embedded/faults.ts";
export { LeakCheck, type LeakCheckOptions, LeakError, type LeakSource } from "./embedded/harness/leak-check.ts";
export { TestZooKeeper, type TestZooKeeperOptions } from "./embedded/harness/test-zookeeper.ts";
export type { EmbeddedKeeperOptions, KeeperFeatureFlag } from "./embedded/keeper/options.ts";
export type { Leaks } from "./embedded/leaks.ts";
export type { EmbeddedServerOptions, EmbeddedServerTls } from "./embedded/options.ts";
export type { LifetimeSnapshot, TreeSnapshot, ZnodeSnapshot } from "./embedded/tree/snapshot.ts";
export { type ReadyOptions, type StartMemberOptions, ZooKeeperEnsemble } from "./ensemble/ensemble.ts";
export type { EnsembleMember, MemberMode, MemberStatus, ServerMode } from "./ensemble/ensemble-member.ts";
export { recommendedSettings } from "./ensemble/local-cluster/description.ts";
export {
  LocalCluster,
  type LocalClusterMemberStatus,
  type LocalClusterOptions,
} from "./ensemble/local-cluster/local-cluster.ts";
export { formatZooCfg, type PeerAddress } from "./ensemble/member-files.ts";
export type { EnsembleOptions, EnsembleProvider, EnsembleTls, MemberRole } from "./ensemble/options.ts";
export { EmbeddedServerError, EnsembleError } from "./errors.ts";
export { FaultProxy, type FaultProxyOptions, type ProxyMode } from "./proxy/fault-proxy.ts";
export type { ProxyTarget } from "./proxy/proxied-connection.ts";
export type { ReplyDrop, ReplyDropState, ReplyMatch, WireOp } from "./proxy/reply-drop.ts";
export type { ProxyStats } from "./proxy/traffic.ts";
