/** Builds a point-in-time copy of a replica's state. */
import { type Core, currentLeader } from './state.js';
import type { ProgressStatus, RaftStatus } from './types.js';

export function getStatus(core: Core): RaftStatus {
  const { role, log, members } = core;
  return {
    role: role.name,
    term: core.term,
    leader: currentLeader(core),
    commit: log.committed,
    applied: log.applied,
    lastIndex: log.last,
    lastCompacted: log.lastCompacted,
    members,
    quiesced: core.quiesced,
    transferTo: role.name === 'leader' ? (role.transfer?.to ?? null) : null,
    progress: role.name === 'leader' ? getProgress(core) : [],
  };
}

function getProgress(core: Core): ProgressStatus[] {
  const { role, members, self } = core;
  if (role.name !== 'leader') return [];
  return [...role.progress.values()].map(({ replica, state, match, recentActive }) => ({
    replica,
    role:
      members.voters.includes(replica) || members.outgoing.includes(replica) ? 'voter' : 'learner',
    state: replica === self ? 'replicate' : state.kind,
    match,
    active: recentActive || replica === self,
  }));
}
