/**
 * The cluster versions, and every feature that waits for one.
 *
 * The cluster version is stored in the metadata. It rises once all nodes support a higher one, and
 * never falls. Until it reaches a feature's gate, some node may run an older release, or may be rolled
 * back to one, so no node writes the feature's format or sends its messages.
 *
 * To add a gate, append it to the section of the version that has not been released yet. If there is
 * no such section, start one and raise `MAX_CLUSTER_VERSION`. Never change the gate of a released
 * feature. An optional field needs no gate if older releases ignore it and its absence is safe.
 *
 * Code that applies the metadata log must compare a gate with `ClusterMetadata.clusterVersion`, so that
 * all replicas decide alike. Other code can use the node's view, `MetadataState.clusterVersion`.
 *
 * @see docs/compatibility.md
 * @see Pebble's format_major_version.go, for the idea of one list
 */

/** The version of 1.0.0-rc.4. Data directories and peers below it are refused. */
export const MIN_CLUSTER_VERSION = 11;
const MAX_CLUSTER_VERSION = 12;
/** The range of cluster versions that this build supports. */
export const SUPPORTED_VERSIONS = { min: MIN_CLUSTER_VERSION, max: MAX_CLUSTER_VERSION };
/** The advice for a cluster below `MIN_CLUSTER_VERSION`. */
export const FINISH_UPGRADE_HINT = `finish an upgrade to 1.0.0-rc.4 first: run it on every node, without --hold-cluster-version, until cluster.version in 'rkv status -o json' is ${MIN_CLUSTER_VERSION}`;

/** Versions below or at the minimum that stored state still depends on. None of them may change. */
export const STORED_VERSIONS = {
  /**
   * The version in a new cluster's first metadata, which every release must write identically. It is
   * also that of a data directory before its bootstrap, and the `bootstrapVersion` if none is recorded.
   */
  initial: 9,
  /** From this `bootstrapVersion`, `leaderLeases: auto` means on. */
  leasesByDefault: 10,

  // The gates below change how the metadata log applies. Every such log starts at `initial`, so they
  // remain in use when it is replayed, and in a new cluster until all its nodes have registered.

  /** Jobs choose their targets by `domainOverlap`, which respects the `host` label. */
  hostLabel: 10,
  /** A replace job also removes the replicas on other lost disks. */
  severalLostDisks: 11,
} as const;

// Version 12, released in 1.0.0-rc.5.

/** The answer to `delays` counts the node's link outages, and a node can be slow because of `flapping`. */
export const FLAPPING_LINK_CLUSTER_VERSION = 12;

/** Valkey's `server` alias in Lua. An older node could not open a stored library that uses it. */
export const SERVER_ALIAS = {
  clusterVersion: 12,
  description: "the global variable 'server'",
} as const;

/** The call `fetchLog`, and snapshots from a learner, which repair a group that has no leader. */
export const LOG_HANDOVER_CLUSTER_VERSION = 12;

/** The cause `reads` of a slow node, which an older node can neither report nor probe for. */
export const SLOW_READS_CLUSTER_VERSION = 12;

/** The call `followerAcks`, by which WAIT counts the followers of a shard that another node leads. */
export const FOLLOWER_ACKS_CLUSTER_VERSION = 12;

/** Continuous backup: the archiver's lease in the metadata, marks, and the calls of the change feed. */
export const ARCHIVE_CLUSTER_VERSION = 12;

/** A forwarded script is named by its ID, and its source is sent to each node only once. */
export const SCRIPT_ID_CLUSTER_VERSION = 12;
