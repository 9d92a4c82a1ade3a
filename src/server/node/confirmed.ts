/**
 * Linearizable reads of the cluster metadata. A node's local copy can lag behind acknowledged
 * commands, for example right after a restart.
 */

import type { ClusterMetadata } from '../../cluster/metadata/cluster-metadata.js';
import type { MetadataState } from '../../cluster/metadata/metadata-state.js';
import { type Clock, sleep } from '../../common/clock.js';
import { commandCode } from '../../common/commands/table.js';
import { RkvError } from '../../common/errors.js';
import type { RouteResult } from '../../common/forward.js';
import { type GroupId, META_GROUP, type MonoMs, type NodeId } from '../../common/ids.js';
import { LINEARIZABLE } from '../../common/request.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { PeerCalls } from './peer-calls.js';

export interface ConfirmedParts {
  readonly clock: Clock;
  readonly host: RaftStore;
  readonly meta: MetadataState;
  readonly calls: PeerCalls;
}

const RETRY_MS = 50;
/** A leader that takes longer may have been deposed. */
const LEADER_MS = 1_000;

/** The result is ignored: a linearizable read only succeeds once earlier writes are applied. */
const ANY_READ = {
  command: { code: commandCode('dbsize'), database: 0, args: [] },
  mode: LINEARIZABLE,
} as const;

const patience = (clock: Clock, deadline: MonoMs): number =>
  Math.min(LEADER_MS, Math.max(1, deadline - clock.monotonic()));

/**
 * Returns metadata that includes every command acknowledged before the call.
 *
 * @throws {RkvError} `NO_LEADER` on timeout.
 */
export async function confirmedMetadata(
  parts: ConfirmedParts,
  timeoutMs: number,
): Promise<ClusterMetadata> {
  const { clock, host, meta, calls } = parts;
  const deadline = (clock.monotonic() + timeoutMs) as MonoMs;
  for (;;) {
    const node = await whoKnows(parts, META_GROUP, deadline);
    if (node === host.node) return meta.metadata;
    const metadata = node === null ? null : await calls.metadata(node, patience(clock, deadline));
    if (metadata !== null) return metadata;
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
export async function whoKnows(
  { clock, host, calls }: Pick<ConfirmedParts, 'clock' | 'host' | 'calls'>,
  group: GroupId,
  deadline: MonoMs,
): Promise<NodeId | null> {
  const here = await new Promise<RouteResult>((done) => {
    const replica = host.replicas.get(group);
    if (replica === undefined) done({ kind: 'not-leader' });
    else replica.read({ ...ANY_READ, deadline, done });
  });
  if (here.kind === 'reply') return host.node;
  // The local replica is missing or does not know its leader yet.
  const leader = host.leaders.get(group);
  if (leader === null || leader === host.node) return null;
  const timeoutMs = patience(clock, deadline);
  const there = await new Promise<RouteResult>((done) => {
    calls.forward(leader, { kind: 'read', group, ...ANY_READ }, timeoutMs, done);
  });
  return there.kind === 'reply' ? leader : null;
}
