/**
 * The cluster's side of a join. Any member accepts the request on its peer port and proposes it to
 * the metadata group. Joining is idempotent, because a disk keeps its assigned node ID.
 */

import { findNode } from '../../../cluster/metadata/cluster-metadata.js';
import type { MetadataState } from '../../../cluster/metadata/metadata-state.js';
import { type Clock, sleep } from '../../../common/clock.js';
import { toRkvError } from '../../../common/errors.js';
import { META_GROUP } from '../../../common/ids.js';
import { NO_ADDRESSES } from '../../../common/status.js';
import type { ImmutableOptions } from '../../../config/options.js';
import { type ConfirmedParts, confirmedMetadata } from '../confirmed.js';
import type { GatherParts } from '../gather.js';
import type { MetaClient } from '../meta-client.js';
import { untoldShard } from './untold.js';
import { type JoinAnswer, type JoinQuestion, parseQuestion } from './words.js';

export interface AdmissionParts extends ConfirmedParts, GatherParts {
  readonly clusterId: string;
  readonly hard: ImmutableOptions;
  readonly metaClient: MetaClient;
}

const PROPOSE_MS = 2_000;
const SHOWN_MS = 1_000;
const POLL_MS = 10;

/** Handles a pre-join RPC from a node that is not a peer yet. */
export async function admit(parts: AdmissionParts, question: unknown): Promise<JoinAnswer> {
  const asked = parseQuestion(question);
  if (asked === null) {
    return {
      kind: 'refused',
      code: 'CONFLICT',
      message: 'unsupported join request; check that both nodes run compatible rkv versions',
    };
  }
  const { clusterId, hard, meta } = parts;
  const { clusterName } = meta.metadata;
  if (asked.ask === 'cluster') return { kind: 'cluster', cluster: { clusterId, clusterName } };
  if (asked.clusterId !== null && asked.clusterId !== clusterId) {
    const message = `this is cluster ${clusterId} ('${clusterName}'), not ${asked.clusterId}`;
    return { kind: 'refused', code: 'WRONG_IDENTITY', message };
  }
  const other = Object.keys(asked.hard).find((name) => asked.hard[name] !== hard[name]);
  if (other !== undefined) {
    const message = `the cluster was created with ${other} ${hard[other]}, not ${asked.hard[other]}`;
    return { kind: 'refused', code: 'WRONG_IDENTITY', message };
  }
  try {
    return await propose(parts, asked);
  } catch (thrown) {
    const { code, message } = toRkvError(thrown);
    return { kind: 'refused', code, message };
  }
}

const notYet = (message: string): JoinAnswer => ({ kind: 'refused', code: 'NOT_READY', message });

async function propose(
  parts: AdmissionParts,
  { id, fresh, node }: Extract<JoinQuestion, { readonly ask: 'join' }>,
): Promise<JoinAnswer> {
  const { clock, host, meta, metaClient } = parts;
  // A restarting member needs no proposal. After a full restart there may be no quorum without it.
  const known = meta.metadata.nodes.find(({ diskId }) => diskId === node.diskId);
  const isMember =
    known !== undefined && known.lifecycle !== 'lost' && (id === null || id === known.id);
  if (isMember) return welcome(parts, known.id, fresh);
  // A bootstrap node listening on port 0 must register its real port before the new node can dial
  // it.
  if (findNode(meta.metadata, host.node)?.addresses.peer?.endsWith(':0') === true) {
    return notYet('this node has not registered its address yet');
  }
  const untold = id === null ? null : await untoldOf(parts, id);
  if (untold !== null) return notYet(`shard ${untold} has not reported its current members yet`);
  const facts = { ...node, addresses: NO_ADDRESSES };
  const reply = await metaClient.propose({ op: 'join-node', id, node: facts }, PROPOSE_MS);
  if (!reply.ok) return { kind: 'refused', code: reply.code, message: reply.message };
  const given = reply.node ?? 0;
  // The metadata in the response must include the join itself.
  return (await shown(meta, clock, given, node.diskId))
    ? welcome(parts, given, fresh)
    : notYet(`node ${given} has joined, but this node has not applied the change yet`);
}

/** For a node whose disk is lost: finds a shard that may have had an unreported replica on it. */
async function untoldOf(parts: AdmissionParts, id: number): Promise<number | null> {
  const metadata = await confirmedMetadata(parts, PROPOSE_MS);
  return findNode(metadata, id)?.lifecycle === 'lost'
    ? untoldShard(parts, metadata, PROPOSE_MS)
    : null;
}

function welcome(parts: AdmissionParts, node: number, fresh: boolean): JoinAnswer {
  const { clusterId, hard, host, meta } = parts;
  const { metadata } = meta;
  const own = host.replicas.get(META_GROUP)?.descriptor;
  if (fresh && (own === undefined || own.members.length === 0)) {
    return notYet('this node has no replica of the metadata group yet');
  }
  const now = own?.members.find((member) => member.node === node)?.replica;
  const former = (now ?? own?.nextReplica ?? 1) - 1;
  const { clusterName } = metadata;
  return {
    kind: 'member',
    member: { clusterId, clusterName, node, hard, metadata, former },
  };
}

/** The leader applies the join first. Returns whether this node has applied it in time. */
async function shown(
  meta: MetadataState,
  clock: Clock,
  id: number,
  diskId: string,
): Promise<boolean> {
  const until = clock.monotonic() + SHOWN_MS;
  const isShown = (): boolean => findNode(meta.metadata, id)?.diskId === diskId;
  while (!isShown() && clock.monotonic() < until) await sleep(clock, POLL_MS);
  return isShown();
}
