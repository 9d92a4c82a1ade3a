/**
 * What a node and the members of a cluster say to each other before it is one of them. Asked once
 * in its life, so it is JSON; each side checks what the other sent.
 */

import type { ClusterMetadata, NodeInfo } from '../../../cluster/metadata/cluster-metadata.js';
import { type ErrorCode, isErrorCode } from '../../../common/errors.js';
import type { ImmutableOptions } from '../../../config/options.js';

export type JoinQuestion =
  /** Which cluster is this? */
  | { readonly ask: 'cluster' }
  /** May I be a member? Asked again by one that is: it gets the same id, and the others' list. */
  | {
      readonly ask: 'join';
      /** Null: whichever cluster it is. */
      readonly clusterId: string | null;
      /** Null: the next free one. */
      readonly id: number | null;
      /** Hard options that somebody named: the cluster must have been born with them. */
      readonly hard: ImmutableOptions;
      /** Its directory is empty: it has to be told which replicas it may have had before. */
      readonly fresh: boolean;
      readonly node: Pick<NodeInfo, 'labels' | 'release' | 'versions'> & {
        readonly diskId: string;
      };
    };

export interface ClusterName {
  readonly clusterId: string;
  readonly clusterName: string;
}

/** All that a new member starts from. */
export interface Membership extends ClusterName {
  readonly node: number;
  /** Options that are the same on every node of the cluster, for as long as it lives. */
  readonly hard: ImmutableOptions;
  readonly metadata: ClusterMetadata;
  /** The newest replica of the meta group that the node may have had on an earlier disk. */
  readonly former: number;
}

export type JoinAnswer =
  | { readonly kind: 'cluster'; readonly cluster: ClusterName }
  | { readonly kind: 'member'; readonly member: Membership }
  | { readonly kind: 'refused'; readonly code: ErrorCode; readonly message: string };

const MAX_TEXT = 256;

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const isText = (value: unknown): value is string =>
  typeof value === 'string' && value !== '' && value.length <= MAX_TEXT;
const isCount = (value: unknown): value is number =>
  Number.isSafeInteger(value) && (value as number) > 0;

/** Null: not a question of this protocol. */
export function parseQuestion(value: unknown): JoinQuestion | null {
  if (!isRecord(value)) return null;
  if (value.ask === 'cluster') return { ask: 'cluster' };
  const { ask, clusterId, id, hard, fresh, node } = value;
  if (ask !== 'join' || !isRecord(hard) || !isRecord(node) || !isRecord(node.versions)) return null;
  if (clusterId !== null && !isText(clusterId)) return null;
  if (id !== null && !(isCount(id) && id <= 65_535)) return null;
  const { diskId, release, labels, versions } = node;
  const { min, max } = versions;
  const wordsFit = isText(diskId) && isText(release) && isRecord(labels);
  if (!wordsFit || !Object.values(labels).every(isText) || !isCount(min) || !isCount(max)) {
    return null;
  }
  const facts = { diskId, release, labels: labels as Record<string, string> };
  const whole = { ...facts, versions: { min, max } };
  const isFresh = fresh === true;
  return { ask, clusterId, id, hard: hard as ImmutableOptions, fresh: isFresh, node: whole };
}

/** Null: not an answer of this protocol. The catalogue is read as one of this build. */
export function parseAnswer(value: unknown): JoinAnswer | null {
  if (!isRecord(value)) return null;
  if (value.kind === 'refused') {
    const { code, message } = value;
    if (!isText(code) || !isErrorCode(code) || typeof message !== 'string') return null;
    return { kind: 'refused', code, message };
  }
  const body = value.kind === 'member' ? value.member : value.cluster;
  if (!isRecord(body) || !isText(body.clusterId) || typeof body.clusterName !== 'string') {
    return null;
  }
  const { clusterId, clusterName, node, hard, metadata, former } = body;
  if (value.kind === 'cluster') return { kind: 'cluster', cluster: { clusterId, clusterName } };
  if (!isCount(node) || !isRecord(hard) || !isRecord(metadata)) return null;
  if (!Array.isArray(metadata.nodes) || !Array.isArray(metadata.shards)) return null;
  if (!Number.isSafeInteger(former)) return null;
  const known = {
    hard: hard as ImmutableOptions,
    metadata: metadata as unknown as ClusterMetadata,
    former: former as number,
  };
  return { kind: 'member', member: { clusterId, clusterName, node, ...known } };
}
