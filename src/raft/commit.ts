/**
 * Commit index advancement. The leader commits entries that are durable on a quorum (§3.6.2);
 * followers adopt the leader's commit index.
 */
import { must } from '../common/assert.js';
import type { LogIndex, ReplicaId } from '../shard/ids.js';
import { jointAcked } from './quorum.js';
import type { Core, Leader } from './state.js';

/**
 * Only entries from the current term commit by counting replicas; earlier entries commit indirectly
 * (§3.6.2; Raft paper, figure 8).
 */
export function maybeCommit(core: Core, leader: Leader): boolean {
  const match = (replica: ReplicaId): number => leader.progress.get(replica)?.match ?? 0;
  const index = jointAcked(core.members, match) as LogIndex;
  if (index <= core.log.committed || core.log.termAt(index) !== core.term) return false;
  leader.shouldSendAppends = true;
  return commitTo(core, index);
}

export function commitTo(core: Core, index: LogIndex): boolean {
  if (!core.log.commitTo(index)) return false;
  const term = must(core.log.termAt(index), 'term of a committed entry');
  core.trace({ kind: 'commit', index, term });
  return true;
}

/**
 * A new leader cannot serve reads until its no-op commits, because its commit index may be stale
 * (§6.4).
 */
export function committedEntryInCurrentTerm(core: Core, leader: Leader): boolean {
  return core.log.committed >= leader.noopIndex;
}
