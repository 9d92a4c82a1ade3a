import type { ClusterStatus } from './status.js';

/**
 * Finds the nodes with a voter that is still catching up. Under load the lag is rarely zero, so a
 * voter counts as caught up once it has applied everything that was committed one poll ago.
 *
 * @param previous - The preceding status, or null on the first poll.
 * @returns Node IDs. It includes all voters of a group that has no leader.
 */
export function laggingNodes(status: ClusterStatus, previous: ClusterStatus | null): Set<number> {
  const previousGroups = previous === null ? [] : [previous.meta, ...previous.shards];
  const lagging = new Set<number>();
  for (const group of [status.meta, ...status.shards]) {
    const { commit } =
      previousGroups.find(({ id, leader }) => id === group.id && leader !== null) ?? group;
    for (const { node, role, state, applied } of group.members) {
      if (role === 'voter' && (state !== 'replicate' || applied < commit)) lagging.add(node);
    }
  }
  return lagging;
}
