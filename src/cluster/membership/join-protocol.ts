/** Messages of the join protocol. They are rare, so they use JSON, which each side validates. */

import { type Static, type TSchema, Type } from '@sinclair/typebox';
import { Check, Clean } from '@sinclair/typebox/value';
import { ERRORS, type ErrorCode } from '../../common/errors.js';
import type { ImmutableOptions } from '../../config/options.js';
import type { ClusterMetadata } from '../metadata/cluster-metadata.js';

const Text = Type.String({ minLength: 1, maxLength: 256 });
const SafeInteger = (minimum: number) =>
  Type.Integer({ minimum, maximum: Number.MAX_SAFE_INTEGER });
const Nullable = <T extends TSchema>(schema: T) => Type.Union([schema, Type.Null()]);
/** Options that are identical on all nodes and never change. */
const Immutables = Type.Unsafe<ImmutableOptions>(Type.Record(Type.String(), Type.Unknown()));

export type LogEnd = readonly [group: number, replica: number, lastIndex: number];
const LogEnd = Type.Unsafe<LogEnd>(Type.Array(SafeInteger(0), { minItems: 3, maxItems: 3 }));

/** Asks whether a data directory belongs to the node with an ordinal. */
const DiskRequest = Type.Object({
  kind: Type.Literal('disk'),
  clusterName: Text,
  ordinal: SafeInteger(1),
  /** Null for an empty directory, whose status is `unknown`. */
  disk: Nullable(Type.Object({ clusterId: Text, nodeId: SafeInteger(1), diskId: Text })),
});
export type DiskRequest = Static<typeof DiskRequest>;

/** Requests membership. An existing member gets its ID again, with the current metadata. */
const MemberRequest = Type.Object({
  kind: Type.Literal('join'),
  /** Null accepts any cluster. */
  clusterId: Nullable(Text),
  /** Set by a node with an ordinal, which a stale DNS record may lead to another cluster. */
  clusterName: Type.Optional(Type.String()),
  /** Null allocates the next free node ID. */
  id: Nullable(Type.Integer({ minimum: 1, maximum: 65_535 })),
  /** Those that were set explicitly. They must match the cluster's. */
  immutableOptions: Immutables,
  /** The data directory is empty, so the node needs to learn its former replica IDs. */
  fresh: Type.Boolean(),
  /** The node has `--hold-cluster-version`. */
  holdsVersion: Type.Optional(Type.Boolean()),
  /** Set by a member that asks to discard its damaged store: the logs in its WAL. */
  rebuild: Type.Optional(Type.Array(LogEnd)),
  /** The state of each log in `rebuild`. */
  hardStates: Type.Optional(
    Type.Array(Type.Object({ term: SafeInteger(0), commit: SafeInteger(0) })),
  ),
  node: Type.Object({
    diskId: Text,
    release: Text,
    labels: Type.Record(Type.String(), Text, { additionalProperties: false }),
    versions: Type.Object({ min: SafeInteger(1), max: SafeInteger(1) }),
  }),
});
export type MemberRequest = Static<typeof MemberRequest>;

/** Requests the cluster's ID and name. */
const ClusterRequest = Type.Object({ kind: Type.Literal('cluster') });

const JoinRequest = Type.Union([DiskRequest, MemberRequest, ClusterRequest]);
export type JoinRequest = Static<typeof JoinRequest>;

const DiskStatus = Type.Union([
  Type.Literal('member'),
  Type.Literal('removed'),
  Type.Literal('unknown'),
]);
export type DiskStatus = Static<typeof DiskStatus>;

const CLUSTER_IDENTITY = { clusterId: Text, clusterName: Type.String() };

/** Everything that a new member needs to start. */
const Membership = Type.Object({
  ...CLUSTER_IDENTITY,
  node: SafeInteger(1),
  immutableOptions: Immutables,
  metadata: Type.Unsafe<ClusterMetadata>(
    Type.Object({ nodes: Type.Array(Type.Any()), shards: Type.Array(Type.Any()) }),
  ),
  /** The highest metadata group replica ID that the node could have had on an earlier disk. */
  formerMetaReplica: SafeInteger(0),
  /** Only in the answer to a request with `rebuild`: why the member must keep its store for now. */
  rebuildBlocker: Type.Optional(Type.String()),
});
export type Membership = Static<typeof Membership>;

const Code = Type.Unsafe<ErrorCode>(
  Type.Union(Object.keys(ERRORS).map((code) => Type.Literal(code))),
);

const JoinResponse = Type.Union([
  Type.Object({ kind: Type.Literal('disk'), status: DiskStatus }),
  Type.Object({ kind: Type.Literal('cluster'), cluster: Type.Object(CLUSTER_IDENTITY) }),
  Type.Object({ kind: Type.Literal('member'), member: Membership }),
  Type.Object({ kind: Type.Literal('refused'), code: Code, message: Type.String() }),
]);
export type JoinResponse = Static<typeof JoinResponse>;

/** Returns null if the request is malformed. Drops unknown fields. */
export const parseJoinRequest = (value: unknown): JoinRequest | null =>
  Check(JoinRequest, value) ? (Clean(JoinRequest, value) as JoinRequest) : null;

/** Returns null if the response is malformed. The metadata is only checked superficially. */
export const parseJoinResponse = (value: unknown): JoinResponse | null =>
  Check(JoinResponse, value) ? value : null;
