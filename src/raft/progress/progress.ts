/**
 * The leader's view of one follower. `probe` searches for the last matching index, one message at a
 * time; `replicate` pipelines appends within a window; `snapshot` waits for a snapshot to be
 * installed.
 *
 * Invariants: `match < next`, and `match` never decreases within a term.
 */
import { assert } from '../../common/assert.js';
import type { LogIndex, ReplicaId } from '../../common/ids.js';
import { Inflight } from './inflight.js';

export type ProgressState =
  | {
      readonly kind: 'probe';
      next: LogIndex;
      /** A probe is in flight. */
      waiting: boolean;
      /** The follower rejected index 0: it has no configuration and needs a snapshot. */
      readonly blank: boolean;
    }
  | { readonly kind: 'replicate'; next: LogIndex; readonly inflight: Inflight }
  | { readonly kind: 'snapshot' /* Index of the in-flight snapshot. */; pending: LogIndex };

export interface Progress {
  readonly replica: ReplicaId;
  /** Highest index known to be durable on the follower and to match the leader's log. */
  match: LogIndex;
  state: ProgressState;
  /** Whether the follower has responded since the last quorum check. */
  active: boolean;
  /** Appends are paused while the application loads entry payloads for this follower. */
  paused: boolean;
  /** Highest commit index sent to the follower. */
  commitSent: LogIndex;
  /** Send an append even if it is empty, to recover from a lost message. */
  nudge: boolean;
  /** `match` at the previous heartbeat reply. No progress since then suggests a lost message. */
  matchSeen: LogIndex;
  /** Latest heartbeat round the follower acknowledged. */
  round: number;
  /** First heartbeat round that carried the commit of the leader's own removal. */
  told: number | null;
}

interface Limits {
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
}

const after = (index: LogIndex): LogIndex => (index + 1) as LogIndex;

export function newProgress(replica: ReplicaId, last: LogIndex): Progress {
  const none = 0 as LogIndex;
  return {
    replica,
    match: none,
    state: { kind: 'probe', next: after(last), waiting: false, blank: false },
    active: false,
    paused: false,
    commitSent: none,
    nudge: false,
    matchSeen: none,
    round: 0,
    told: null,
  };
}

/**
 * After a successful snapshot, probing resumes above it. After a failed one it resumes from
 * `match`, but waits for the follower to respond, to avoid sending snapshots back to back.
 */
export function becomeProbe(progress: Progress, snapshot: 'installed' | 'failed' = 'failed'): void {
  const { state, match } = progress;
  const pending = state.kind === 'snapshot' && snapshot === 'installed' ? state.pending : match;
  const next = after(Math.max(pending, match) as LogIndex);
  const waiting = state.kind === 'snapshot' && pending === match;
  progress.state = { kind: 'probe', next, waiting, blank: false };
}

export function becomeReplicate(progress: Progress, limits: Limits): void {
  const inflight = new Inflight({
    maxMessages: limits.maxInflightMessages,
    maxBytes: limits.maxInflightBytes,
  });
  progress.state = { kind: 'replicate', next: after(progress.match), inflight };
}

export function becomeSnapshot(progress: Progress, pending: LogIndex): void {
  progress.state = { kind: 'snapshot', pending };
}

/** Handles an acknowledgment up to `match`. Returns whether the match index advanced. */
export function onMatch(progress: Progress, match: LogIndex, limits: Limits): boolean {
  const news = match > progress.match;
  if (news) progress.match = match;
  const { state } = progress;
  switch (state.kind) {
    case 'probe':
      // An ack at the current match index also ends probing, since the logs agree there.
      if (news || match === progress.match) becomeReplicate(progress, limits);
      break;
    case 'replicate':
      if (state.next <= match) state.next = after(match);
      state.inflight.freeTo(match);
      break;
    case 'snapshot':
      if (match >= state.pending) becomeReplicate(progress, limits);
      break;
  }
  return news;
}

/**
 * Handles a rejected append whose previous index was `rejected`; `hint` is where the logs may
 * match. Returns false if the rejection is stale.
 */
export function onReject(progress: Progress, rejected: LogIndex, hint: LogIndex): boolean {
  const { state } = progress;
  switch (state.kind) {
    case 'replicate':
      if (rejected <= progress.match) return false;
      becomeProbe(progress);
      return true;
    case 'probe': {
      if (state.next - 1 !== rejected) return false;
      const next = Math.max(Math.min(rejected, hint + 1), progress.match + 1) as LogIndex;
      assert(next > progress.match, 'next must be greater than match');
      progress.state = { kind: 'probe', next, waiting: false, blank: rejected === 0 };
      return true;
    }
    case 'snapshot':
      return false;
  }
}

export function mayAppend(progress: Progress): boolean {
  if (progress.paused) return false;
  const { state } = progress;
  if (state.kind === 'probe') return !state.waiting;
  return state.kind === 'replicate' && !state.inflight.full;
}
