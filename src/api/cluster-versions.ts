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
import { MAX_SMALL_MEMBER_BYTES } from './limits.js';

/**
 * The version of 1.0.0-rc.2. The metadata of a new cluster starts at this version, so that different
 * builds can bootstrap together.
 */
export const MIN_CLUSTER_VERSION = 9;
const MAX_CLUSTER_VERSION = 12;
/** The range of cluster versions that this build supports. */
export const SUPPORTED_VERSIONS = { min: MIN_CLUSTER_VERSION, max: MAX_CLUSTER_VERSION };

// Version 10, released in 1.0.0-rc.3.

/**
 * JSON documents, their commands, and ACL rules that name them. An older node can decode neither the
 * documents nor the recorded replies. `description` names the feature in `needsClusterVersion`.
 */
export const JSON_DOCUMENTS = { clusterVersion: 10, description: 'the JSON type' } as const;

/** Members and hash fields that are longer than `MAX_SMALL_MEMBER_BYTES`. */
export const LARGE_MEMBERS = {
  clusterVersion: 10,
  description: `a field or member of over ${MAX_SMALL_MEMBER_BYTES} bytes`,
} as const;

/**
 * RKV.ATOMIC. It stores nothing new, so it also runs below this version unless a node is on
 * `missingInRelease`. Only the release's name identifies such a node, because a newer one that holds
 * the cluster version registers the same range of versions.
 */
export const ATOMIC_COMMAND = { clusterVersion: 10, missingInRelease: '1.0.0-rc.2' } as const;

/**
 * Log entries with writes have entry version 10, at which an older replica stops. An entry version has
 * the number of the cluster version that allows it.
 */
export const ENTRY_VERSION_10_CLUSTER_VERSION = 10;

/** Backups have format 4. Only its number is new, which makes an older release refuse newer data. */
export const BACKUP_FORMAT_4_CLUSTER_VERSION = 10;

/** Every leader clears its idempotency records in a restore. Below this version, the CLI warns. */
export const CLEARS_RECORDS_CLUSTER_VERSION = 10;

/** Short leader leases. Every voter keeps the promise that they rely on (`PROMISE_MS`). */
export const LEASE_CLUSTER_VERSION = 10;

/** Shared locks. An intent can end with `sharedKeys`, which an older replica cannot read. */
export const SHARED_INTENT_CLUSTER_VERSION = 10;

/** The output of `redis.log`. An older node would take a `logMessage` for an `auditMessage`. */
export const LOG_MESSAGE_CLUSTER_VERSION = 10;

/** CLIENT LIST, KILL and UNBLOCK across nodes. Every node serves the call `clientCommand`. */
export const PEER_CALL_CLUSTER_VERSION = 10;

/** The metadata records which drains belong to a resize. */
export const DRAINED_BY_CLUSTER_VERSION = 10;

/** Jobs choose their targets by `domainOverlap`, which respects the `host` label. */
export const HOST_LABEL_CLUSTER_VERSION = 10;

/** A cluster that is created with `shards: auto` has one shard, for any number of nodes. */
export const SINGLE_SHARD_CLUSTER_VERSION = 10;

/** Merges may leave nodes without replicas. An older metadata leader would split again to use them. */
export const SPARE_NODES_CLUSTER_VERSION = 10;

// Version 11, released in 1.0.0-rc.4.

/** The metadata commands `cordon-node` and `uncordon-node`, which an older replica cannot apply. */
export const CORDON_CLUSTER_VERSION = 11;

/** A replace job also removes the replicas on other lost disks, which changes how the metadata log applies. */
export const SEVERAL_LOST_DISKS_CLUSTER_VERSION = 11;

/**
 * The call `delays`, and `slow` in node heartbeats. An older leader would not know that a node is
 * slow, and would return the leadership to it.
 */
export const SLOW_NODE_CLUSTER_VERSION = 11;

/** Node heartbeats list the replicas that are behind in applying their log, and transfers wait for them. */
export const APPLY_LAG_CLUSTER_VERSION = 11;

/** A snapshot's header has the sender's compression ratio, by which the receiver admits it. */
export const COMPRESSION_RATIO_CLUSTER_VERSION = 11;

/** The call `announceSubscribers`, which lets publishers skip nodes without subscribers. */
export const PRESENCE_CLUSTER_VERSION = 11;

/** The answer to `invalidateScripts` lists the disconnected nodes, whose cache leases need no wait. */
export const DISCONNECTED_NODES_CLUSTER_VERSION = 11;

/** The response to a forwarded request can end with the receiver's phases, for the slow log. */
export const REMOTE_PHASES_CLUSTER_VERSION = 11;

/** A blocking pop of many keys registers with `packConditions`, and their leaders check the keys. */
export const PACKED_CONDITIONS_CLUSTER_VERSION = 11;

/** Every leader reports low disk space when it grants a lock, so a coordinator can judge a script by its writes. */
export const DISK_REPORT_CLUSTER_VERSION = 11;

/** Adds `isLookup`, and `over-budget` as the answer to a short `lock` or `read-keys` of much cold data. */
export const COLD_OPERATION_CLUSTER_VERSION = 11;

/** Cross-shard reads in one round. Adds `reportsChanges` to `read-keys`. */
export const ONE_ROUND_READ_CLUSTER_VERSION = 11;

/** Cheaper locks on missing keys. Adds `unusedSince` to the answer to a `lock`. */
export const UNUSED_SINCE_CLUSTER_VERSION = 11;

// Version 12, not released yet.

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
