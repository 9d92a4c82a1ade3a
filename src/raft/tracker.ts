/**
 * The leader's view of one follower. `probe` searches for the last matching index, one message at a
 * time; `replicate` pipelines appends within a window; `snapshot` waits for a snapshot to be
 * installed.
 *
 * Invariants: `match < next`, and `match` never decreases within a term.
 */

import { assert } from '../common/assert.js';
import type { LogIndex, ReplicaId } from '../shard/ids.js';
import type { RaftConfig } from './types.js';

export type ProgressState =
  | {
      readonly kind: 'probe';
      next: LogIndex;
      /** A probe is in flight. */
      probeSent: boolean;
      /** The follower rejected index 0: it has no configuration and needs a snapshot. */
      readonly uninitialized: boolean;
    }
  | { readonly kind: 'replicate'; next: LogIndex; readonly inflight: Inflights }
  | { readonly kind: 'snapshot' /* Index of the in-flight snapshot. */; pendingSnapshot: LogIndex };

export interface Progress {
  readonly replica: ReplicaId;
  /** Highest index known to be durable on the follower and to match the leader's log. */
  match: LogIndex;
  state: ProgressState;
  /** Whether the follower has responded since the last quorum check. */
  recentActive: boolean;
  /** `recentActive` before the last quorum check cleared it. */
  wasActive: boolean;
  /** Appends are paused while the application loads entry payloads for this follower. */
  paused: boolean;
  /** Highest commit index sent to the follower. */
  sentCommit: LogIndex;
  /** Send an append even if it is empty, to recover from a lost message. */
  forceAppend: boolean;
  /** `match` at the previous heartbeat reply. No progress since then suggests a lost message. */
  matchAtLastHeartbeat: LogIndex;
  /** Latest heartbeat round the follower acknowledged. */
  round: number;
  /** First heartbeat round that carried the commit of the leader's own removal. */
  removalRound: number | null;
}

type Limits = Pick<RaftConfig, 'maxInflightMessages' | 'maxInflightBytes'>;

const after = (index: LogIndex): LogIndex => (index + 1) as LogIndex;

export function newProgress(replica: ReplicaId, last: LogIndex): Progress {
  const zero = 0 as LogIndex;
  return {
    replica,
    match: zero,
    state: { kind: 'probe', next: after(last), probeSent: false, uninitialized: false },
    recentActive: false,
    wasActive: false,
    paused: false,
    sentCommit: zero,
    forceAppend: false,
    matchAtLastHeartbeat: zero,
    round: 0,
    removalRound: null,
  };
}

/**
 * After a successful snapshot, probing resumes above it. After a failed one it resumes from
 * `match`, but waits for the follower to respond, to avoid sending snapshots back to back.
 */
export function becomeProbe(progress: Progress, snapshot: 'installed' | 'failed' = 'failed'): void {
  const { state, match } = progress;
  const pendingSnapshot =
    state.kind === 'snapshot' && snapshot === 'installed' ? state.pendingSnapshot : match;
  const next = after(Math.max(pendingSnapshot, match) as LogIndex);
  const probeSent = state.kind === 'snapshot' && pendingSnapshot === match;
  progress.state = { kind: 'probe', next, probeSent, uninitialized: false };
}

export function becomeReplicate(progress: Progress, limits: Limits): void {
  const inflight = new Inflights(limits);
  progress.state = { kind: 'replicate', next: after(progress.match), inflight };
}

export function becomeSnapshot(progress: Progress, pendingSnapshot: LogIndex): void {
  progress.state = { kind: 'snapshot', pendingSnapshot };
}

/** Handles an acknowledgment up to `match`. Returns whether the match index advanced. */
export function maybeUpdate(progress: Progress, match: LogIndex, limits: Limits): boolean {
  const advanced = match > progress.match;
  if (advanced) progress.match = match;
  const { state } = progress;
  switch (state.kind) {
    case 'probe':
      // An ack at the current match index also ends probing, since the logs agree there.
      if (advanced || match === progress.match) becomeReplicate(progress, limits);
      break;
    case 'replicate':
      if (state.next <= match) state.next = after(match);
      state.inflight.freeTo(match);
      break;
    case 'snapshot':
      if (match >= state.pendingSnapshot) becomeReplicate(progress, limits);
      break;
  }
  return advanced;
}

/**
 * Handles a rejected append whose previous index was `rejected`; `hint` is where the logs may
 * match. Returns false if the rejection is stale.
 */
export function maybeDecrTo(progress: Progress, rejected: LogIndex, hint: LogIndex): boolean {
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
      progress.state = { kind: 'probe', next, probeSent: false, uninitialized: rejected === 0 };
      return true;
    }
    case 'snapshot':
      return false;
  }
}

export function canSendAppend(progress: Progress): boolean {
  if (progress.paused) return false;
  const { state } = progress;
  if (state.kind === 'probe') return !state.probeSent;
  return state.kind === 'replicate' && !state.inflight.full;
}

/**
 * Flow control for a follower in the replicate state: a sliding window of unacknowledged append
 * messages, bounded by count and bytes.
 */
export class Inflights {
  readonly #limits: Limits;
  /** The last index and the bytes of each message, oldest first. */
  readonly #messages: { readonly last: LogIndex; readonly bytes: number }[] = [];
  #bytes = 0;

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  get count(): number {
    return this.#messages.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The byte limit is soft: the last message added may exceed it. */
  get full(): boolean {
    const { maxInflightMessages, maxInflightBytes } = this.#limits;
    return this.count >= maxInflightMessages || this.#bytes >= maxInflightBytes;
  }

  add(last: LogIndex, bytes: number): void {
    assert(!this.full, 'cannot add to a full inflight window');
    const previous = this.#messages.at(-1);
    assert(previous === undefined || last > previous.last, 'inflight indexes must increase');
    this.#messages.push({ last, bytes });
    this.#bytes += bytes;
  }

  /** Frees all messages whose last index is ≤ `match`. */
  freeTo(match: LogIndex): void {
    while (this.count > 0 && this.#messages[0]!.last <= match) {
      this.#bytes -= this.#messages.shift()!.bytes;
    }
  }
}
