/**
 * Linearizable reads of the cluster metadata. A node's local copy can lag behind acknowledged
 * commands, for example right after a restart.
 */

import { LINEARIZABLE } from '../../api/request.js';
import { type Clock, sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import { commandRequest } from '../../kv/request.js';
import type { RouteResult } from '../../kv/routing.js';
import { type GroupId, META_GROUP, type NodeId } from '../../shard/ids.js';
import type { ClusterContext } from '../context.js';
import type { ClusterMetadata } from './cluster-metadata.js';

const RETRY_MS = 50;
/** A leader that takes longer may have been deposed. */
const LEADER_TIMEOUT_MS = 1_000;

/** The result is ignored: a linearizable read only succeeds once earlier writes are applied. */
export const BARRIER_READ = {
  work: commandRequest({ name: 'dbsize', database: 0, args: [] }),
  mode: LINEARIZABLE,
} as const;

const leaderTimeoutMs = (clock: Clock, deadline: MonoMs): number =>
  Math.min(LEADER_TIMEOUT_MS, Math.max(1, deadline - clock.monotonic()));

/**
 * Returns metadata that includes every command acknowledged before the call.
 *
 * @throws {RkvError} `NO_LEADER` on timeout.
 */
export async function readLatestMetadata(
  cluster: ClusterContext,
  timeoutMs: number,
): Promise<ClusterMetadata> {
  const { clock, raftStore, meta, peers } = cluster;
  const deadline = (clock.monotonic() + timeoutMs) as MonoMs;
  for (;;) {
    const node = await findUpToDateNode(cluster, META_GROUP, deadline);
    if (node === raftStore.node) return meta.metadata;
    const metadata =
      node === null
        ? undefined
        : await peers.metadata(node, null, leaderTimeoutMs(clock, deadline));
    if (metadata !== undefined) return metadata;
    if (clock.monotonic() + RETRY_MS >= deadline) {
      throw new RkvError('NO_LEADER', 'the metadata group has no leader', { shard: META_GROUP });
    }
    await sleep(clock, RETRY_MS);
  }
}

/**
 * Finds a node whose replica of the group has applied everything acknowledged before the call: this
 * node or the leader. Returns null if neither responds.
 */
export async function findUpToDateNode(
  { clock, raftStore, peers }: ClusterContext,
  group: GroupId,
  deadline: MonoMs,
): Promise<NodeId | null> {
  // A new leader fails the pending reads of all nodes at once. Without a second try, each of them
  // would fetch the whole metadata from it.
  for (let tries = 0; tries < 2; tries++) {
    const replica = raftStore.replicas.get(group);
    if (replica === undefined) break;
    const { kind } = await new Promise<RouteResult>((done) =>
      replica.read({ ...BARRIER_READ, deadline, done }),
    );
    if (kind === 'reply') return raftStore.node;
    if (kind !== 'not-leader') break;
  }
  // The local replica is missing or does not know its leader yet.
  const leader = raftStore.leaders.get(group);
  if (leader === null || leader === raftStore.node) return null;
  const timeoutMs = leaderTimeoutMs(clock, deadline);
  const remote = await new Promise<RouteResult>((done) => {
    peers.forward(leader, { kind: 'read', group, ...BARRIER_READ }, timeoutMs, done);
  });
  return remote.kind === 'reply' ? leader : null;
}
