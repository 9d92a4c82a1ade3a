/** Submits jobs to the metadata group, which validates them like operator requests. */

import type { JobPlan } from '../../src/cluster/metadata/cluster-metadata.js';
import type { MetaCommand } from '../../src/cluster/metadata/commands.js';
import { encodeMetaCommand } from '../../src/cluster/metadata/metadata-state.js';
import type { MonoMs } from '../../src/common/time.js';
import { META_GROUP } from '../../src/shard/ids.js';
import type { Cluster } from './cluster.js';

const TIMEOUT_MS = 10_000;

/** Returns false if the metadata group has no leader. */
export function proposeMetaCommand(cluster: Cluster, command: MetaCommand): boolean {
  const leaders = cluster.nodes.flatMap(({ running }) => {
    const replica = running?.raftStore?.replicas.get(META_GROUP);
    return running != null && replica?.isLeader === true ? [{ running, replica }] : [];
  });
  // Prefer the highest term: a partitioned node may be a stale leader.
  leaders.sort((a, b) => b.replica.view().term - a.replica.view().term);
  const [leader] = leaders;
  if (leader === undefined) return false;
  const { process } = leader.running;
  process.schedule(0, 'metadata command', () =>
    leader.replica.requests.proposeMeta({
      command: encodeMetaCommand(command),
      deadline: (process.monotonic() + TIMEOUT_MS) as MonoMs,
      done: () => undefined,
    }),
  );
  return true;
}

export const requestJob = (
  cluster: Cluster,
  plan: JobPlan,
  request = `${plan.kind} at ${cluster.timeline.now}`,
): boolean => proposeMetaCommand(cluster, { op: 'start-job', request, plan });

export const requestMerge = (
  cluster: Cluster,
  target: number,
  source: number,
  request?: string,
): boolean => requestJob(cluster, { kind: 'merge', args: { target, source } }, request);
