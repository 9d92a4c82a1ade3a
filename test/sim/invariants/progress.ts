/**
 * When all faults are over every shard has a leader, every operation gets its answer, and all
 * replicas come to the same state, within ten election timeouts.
 * Source: TigerBeetle's VOPR (safety first, then liveness on a healed core).
 */
import type { RaftStore } from '../../../src/raftstore/raft-store.js';
import { mustHold, type Violation } from './invariant.js';

export const NAME = 'progress after healing';
export const ELECTION_TIMEOUTS = 10;

export interface Survivor {
  readonly id: number;
  readonly host: RaftStore | null;
}

/** Why the cluster has not come to rest yet; null when it has. */
export function missing(
  groups: number,
  nodes: readonly Survivor[],
  busy: number,
  merged: ReadonlySet<number> = new Set(),
): string | null {
  for (const { id, host } of nodes) {
    if (host === null) return `node ${id} does not run`;
    // It looks once a second, and refuses writes until then.
    if (host.health.diskSpaceLow) return `node ${id} takes its disk for full`;
  }
  for (let group = 0; group < groups; group++) {
    const replicas = nodes.flatMap(({ id, host }) => {
      const replica = [...(host?.replicas.values() ?? [])].find((one) => one.group === group);
      return replica === undefined ? [] : [{ id, replica }];
    });
    if (merged.has(group)) {
      if (replicas[0] === undefined) continue;
      return `node ${replicas[0].id} has a replica of group ${group}, which is part of another`;
    }
    const leaders = replicas.filter(({ replica }) => replica.isLeader);
    if (leaders.length === 0) return `group ${group} has no leader`;
    const { members } = (leaders[0] as (typeof leaders)[0]).replica.descriptor;
    for (const { id, replica } of replicas) {
      const member = members.find(({ node }) => node === id);
      if (member?.replica !== replica.self) {
        return `node ${id} has replica ${replica.self} of group ${group}, which is no member`;
      }
    }
    const absent = members.find(
      ({ node }) => nodes.some(({ id }) => id === node) && !replicas.some(({ id }) => id === node),
    );
    if (absent !== undefined) return `group ${group} has no replica on node ${absent.node}`;
    const commit = Math.max(...replicas.map(({ replica }) => replica.view().commit));
    for (const { id, replica } of replicas) {
      if (replica.quarantined) return `the replica of group ${group} on node ${id} is fenced`;
      if (replica.machine === null) return `group ${group} on node ${id} is being installed`;
      if (replica.applied !== commit) {
        return `group ${group} on node ${id} has applied ${replica.applied} of ${commit}`;
      }
    }
    const digests = new Set(replicas.map(({ replica }) => replica.machine?.state.digest()));
    if (digests.size !== 1) return `group ${group} has ${digests.size} different states`;
  }
  return busy === 0 ? null : `${busy} operations wait for an answer`;
}

export function mustHaveProgressed(what: string | null): asserts what is null {
  mustHold(NAME, what === null, () => `after ten election timeouts ${what}`);
}

export type { Violation };
