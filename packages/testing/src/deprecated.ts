export {
  /** @deprecated Use `recommendedSettings`. */
  recommendedSettings as standingSettings,
} from "./ensemble/local-cluster/description.ts";
export {
  /** @deprecated Use `LocalCluster`. */
  LocalCluster as StandingEnsemble,
  /** @deprecated Use `LocalClusterMemberStatus`. */
  type LocalClusterMemberStatus as StandingMemberStatus,
  /** @deprecated Use `LocalClusterOptions`. */
  type LocalClusterOptions as StandingEnsembleOptions,
} from "./ensemble/local-cluster/local-cluster.ts";
