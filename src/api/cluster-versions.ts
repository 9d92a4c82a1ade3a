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

/**
 * The version of 1.0.0, which needs no gate. It must never change: it is in a new cluster's first
 * metadata, which bootstrap nodes of different releases must write identically. It is also the version
 * of a data directory before its bootstrap.
 */
export const INITIAL_CLUSTER_VERSION = 13;
const MAX_CLUSTER_VERSION = 15;
/** The range of cluster versions that this build supports. Data directories and peers outside it are refused. */
export const SUPPORTED_VERSIONS = { min: INITIAL_CLUSTER_VERSION, max: MAX_CLUSTER_VERSION };

// Version 14, which development builds between 1.0.0 and 1.1.0 use.

/**
 * Secondary indexes: the catalog's key, index records in the store and in snapshots, the operations
 * that read an index, and ACL rules that name `@search` or an `FT.*` command.
 */
export const SEARCH_CLUSTER_VERSION = 14;

// Version 15, which 1.1.0 introduces.

/** The metadata command `set-uid`. */
export const UID_CLUSTER_VERSION = 15;

/** Flush locks, intents that flush databases, and the write batches that commit them. */
export const ATOMIC_FLUSH_CLUSTER_VERSION = 15;

/** RKV.KEYSET between nodes, and intents with `keySetChanges`. */
export const KEY_SET_CLUSTER_VERSION = 15;

/**
 * In a cluster with users, nodes refuse peers that prove neither a certificate nor the shared secret.
 * Such a cluster does not rise to this version until all its nodes have registered a common credential.
 */
export const PEER_AUTH_CLUSTER_VERSION = 15;

/** Write batches that omit the data which a long command's chunk has logged. */
export const CHUNK_DATA_CLUSTER_VERSION = 15;

/** Restore markers whose `importPhase` is `copying`. */
export const IMPORT_COPY_CLUSTER_VERSION = 15;

/** Secondary indexes as runs of blocks. Below it, this build neither builds, sends nor answers an index. */
export const BLOCK_INDEX_CLUSTER_VERSION = 15;

/** Aliases, FT.ALTER and FILTER in the catalog of indexes. */
export const INDEX_EDITS_CLUSTER_VERSION = 15;

/** XNACK and the released entries that it stores, INCREX, BYPOLYGON, and ACL rules that name new commands. */
export const NEWER_COMMANDS_CLUSTER_VERSION = 15;

/** The peer method `missedMessages`. */
export const MISSED_MESSAGES_CLUSTER_VERSION = 15;

/** Packed replies in the responses to forwarded reads. */
export const PACKED_REPLY_CLUSTER_VERSION = 15;
