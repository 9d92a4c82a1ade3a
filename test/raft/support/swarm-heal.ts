/** What a swarm must come to after it was healed. */
import type { LogIndex, ReplicaId } from '../../../src/common/ids.js';
import type { ConfState, Raft } from '../../../src/raft/types.js';
import type { Replica } from './swarm-types.js';

/**
 * Detects a known liveness limit of applying configurations at apply time: a removed leader crashed
 * before the others learned of its removal, and its longer log makes it reject their votes. Safety
 * is not affected.
 */
function isKnownStall(replicas: readonly Replica[]): boolean {
  if (newestLeader(replicas) !== null) return false;
  const views = replicas.map(({ id, raft }) => ({ id, view: raft!.status() }));
  const isVoter = (id: ReplicaId, { voters, outgoing }: ConfState): boolean =>
    voters.includes(id) || outgoing.includes(id);
  return views.some(
    ({ id, view }) =>
      !isVoter(id, view.members) &&
      views.some(
        (other) =>
          isVoter(id, other.view.members) &&
          isVoter(other.id, other.view.members) &&
          other.view.lastIndex < view.lastIndex,
      ),
  );
}

function newestLeader(replicas: readonly Replica[]): Raft | null {
  const leaders = replicas.filter(({ raft }) => raft!.status().role === 'leader');
  leaders.sort((a, b) => b.raft!.status().term - a.raft!.status().term);
  return leaders[0]?.raft ?? null;
}

/** Whether all members have applied `index` and no auto-leave is pending. */
function hasReached(replicas: readonly Replica[], leader: Raft, index: LogIndex): boolean {
  const { members } = leader.status();
  if (members.outgoing.length > 0 && members.autoLeave) return false;
  return [...members.voters, ...members.learners].every((id) => replicas[id - 1]!.applied >= index);
}
