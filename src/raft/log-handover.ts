/**
 * Hands the log of a replica that may not lead to one that may. Without this extension, a group
 * stays leaderless if its only usable state machine has a shorter log than a majority (§3.6.1).
 *
 * The offered log is a prefix of the log of the leader of its last term, T. Adopting it is like
 * receiving that leader's appends late, and never acknowledging them:
 *
 * 1. The recipient counts toward a commit in term t only if it has an entry of term t.
 * 2. It adopts only a more up-to-date log, so t ≤ T.
 * 3. By Leader Completeness, the leader of T had the committed entries, so none is truncated.
 *
 * @see docs/internals/repair.md#damaged-stores
 */
import type { LogIndex, Term } from '../shard/ids.js';
import { commitTo } from './commit.js';
import { hasUnappliedConfChange } from './election.js';
import { appendEntries, isUninitialized } from './follower.js';
import { sliceForAppend } from './replication.js';
import { becomeFollower } from './role.js';
import { type Core, currentLeader } from './state.js';
import type { EntryId, LogOffer } from './types.js';

export function offerLog(core: Core, after: LogIndex): LogOffer | null {
  const { log, term } = core;
  // Apply may be stuck at an unreadable record, and then never reaches the configuration change.
  const mayCampaign = core.mayLead && !hasUnappliedConfChange(core);
  if (mayCampaign || currentLeader(core) !== null) return null;
  const idAt = (index: LogIndex): EntryId => ({ index, term: log.termAt(index)! });
  const prev = idAt(Math.min(Math.max(after, log.lastCompacted.index), log.last) as LogIndex);
  const next = (prev.index + 1) as LogIndex;
  const entries = next > log.last ? [] : sliceForAppend(core, next);
  return { term, prev, entries, commit: idAt(log.committed), last: idAt(log.last) };
}

export function adoptLog(core: Core, offer: LogOffer): LogIndex | null {
  const { log } = core;
  const { prev, entries, commit, last } = offer;
  if (currentLeader(core) !== null || log.installingSnapshot || isUninitialized(core)) return null;
  if (log.matchTerm(commit.index, commit.term)) commitTo(core, commit.index);
  const isAhead = log.isUpToDate(last.term, last.index) && !log.matchTerm(last.index, last.term);
  if (!isAhead || !log.matchTerm(prev.index, prev.term)) return null;
  if (entries.some(({ index, term, size }) => log.contradictsCommitted(index, term, size)))
    return null;
  const first = entries.findIndex(({ index, term }) => !log.matchTerm(index, term));
  if (first >= 0) {
    // The current term's leader may hold a match index for the truncated entries, and its heartbeat
    // would then commit their replacements. A new term makes this replica reject that leader.
    const minTerm = entries[first]!.index <= log.last ? core.term + 1 : core.term;
    becomeFollower(core, Math.max(minTerm, offer.term) as Term, null);
    appendEntries(core, entries, first);
  }
  const matched = (prev.index + entries.length) as LogIndex;
  // Membership changes rely on the commit index being persisted with the entries; see ready.ts.
  commitTo(core, Math.min(commit.index, matched) as LogIndex);
  return matched;
}
