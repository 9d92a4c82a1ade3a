/**
 * The state machine of one replica. `prefetch` loads records into memory, `apply` executes an entry
 * synchronously and deterministically, and `read` queries the applied state. The applied index,
 * revision counter, log time and session horizon are written in the same batch as the data.
 */
import { assert, must, unreachable } from '../common/assert.js';
import { fromByteKey } from '../common/bytes.js';
import type { EpochMs, GroupId, LogIndex, MonoMs } from '../common/ids.js';
import type { Command } from '../common/request.js';
import {
  type CommitMergeRequest,
  canCommitMerge,
  planMerge,
  planMergeStep,
} from '../common/shard/merge.js';
import { planSplit, type SplitRequest } from '../common/shard/split.js';
import type { EntryPayload, ExpiredKey } from '../rpc/codec/entry/types.js';
import type { KeyRef, ShardState } from '../storage/store/types.js';
import { applyEffects, applyExpire, applyExpireFields } from './apply/effects.js';
import { MAX_ALLOCATED_BYTES, MAX_READ_BYTES } from './apply/execution-budget.js';
import { frozenOutcomes, staysFrozen } from './apply/frozen.js';
import { Keyspace } from './apply/keyspace.js';
import { type PreparedEntry, prefetchRequests, prepareEntry } from './apply/prepare.js';
import { type ApplyContext, applyWrite } from './apply/write.js';
import { findExpiredFields } from './expired-fields.js';
import { Reader } from './reader.js';
import type { ScanLimits } from './scan.js';
import { SESSION_LIMITS, type SessionLimits, Sessions } from './sessions/sessions.js';
import type {
  AppliedEntry,
  CommittedEntry,
  MetadataApplier,
  Outcome,
  ReadResult,
  StateMachine,
} from './state-machine-types.js';

export interface StateMachineOptions {
  readonly state: ShardState;
  /** Set only for the metadata group. */
  readonly meta?: MetadataApplier;
  readonly scan?: ScanLimits;
  /** Overrides the limits in tests. Must be identical on every replica. */
  readonly sessions?: SessionLimits;
  /** Looks up another local shard's state machine when committing a merge. */
  readonly mergeSource?: (group: GroupId) => StateMachine | undefined;
}

/** Keeps a scan page within one peer message and one event-loop time slice. */
export const SCAN_LIMITS: ScanLimits = { maxKeys: 1000, maxBytes: 1024 * 1024, budgetMs: 5 };

const NO_OUTCOMES: readonly Outcome[] = [];

/** Loads the session table and returns a state machine at `state.descriptor.applied`. */
export async function createStateMachine(options: StateMachineOptions): Promise<ShardStateMachine> {
  const sessions = await Sessions.open(options.state, options.sessions ?? SESSION_LIMITS);
  return new ShardStateMachine(options, sessions);
}

export class ShardStateMachine implements StateMachine {
  readonly state: ShardState;
  readonly sessions: Sessions;
  readonly #options: StateMachineOptions;
  readonly #meta: MetadataApplier | null;
  readonly #mergeSource: (group: GroupId) => StateMachine | undefined;
  readonly #keyspace: Keyspace;
  readonly #reader: Reader;
  /** Prefetched and not yet applied. */
  readonly #prepared = new Map<LogIndex, PreparedEntry>();

  constructor(options: StateMachineOptions, sessions: Sessions) {
    this.#options = options;
    this.state = options.state;
    this.sessions = sessions;
    this.#meta = options.meta ?? null;
    this.#mergeSource = options.mergeSource ?? (() => undefined);
    this.#keyspace = new Keyspace(options.state);
    this.#reader = new Reader(options.state, this.#keyspace, options.scan ?? SCAN_LIMITS, () =>
      this.#maybeUnpin('read'),
    );
  }

  get clusterTime(): EpochMs {
    return this.#keyspace.time;
  }

  /** @throws If the entry is corrupt or was written by a newer build. */
  prefetch(entry: CommittedEntry): Promise<void> | undefined {
    const prepared = prepareEntry(entry);
    this.#prepared.set(entry.index, prepared);
    const prefetches = prefetchRequests(prepared, this.state.descriptor.range);
    if (prefetches.length === 0) return undefined;
    // A short entry can reference gigabytes. Only a multi-key command needs the higher limit.
    const hasMultiKeyCall = prepared.calls.some(
      (call) => call !== null && call.prefetches.length > 1,
    );
    return this.state.load(prefetches, hasMultiKeyCall ? MAX_READ_BYTES : MAX_ALLOCATED_BYTES);
  }

  apply(entry: CommittedEntry): AppliedEntry {
    const { applied } = this.state.descriptor;
    assert(entry.index === applied.index + 1, 'entries must be applied in index order');
    assert(entry.term >= applied.term, 'entry terms must not decrease');
    const prepared = this.#prepared.get(entry.index) ?? prepareEntry(entry);
    this.#prepared.delete(entry.index);
    const { payload } = prepared;
    if (staysFrozen(this.state.descriptor, payload)) return this.#applyWhileFrozen(entry, payload);
    if (payload !== null && payload.kind !== 'config') {
      this.#keyspace.advance(payload.timestamp);
      this.sessions.advance(this.#keyspace.time);
    }
    this.#keyspace.beginEntry(prepared.wholeCollections);
    const result = this.#applyPayload(entry, prepared);
    this.state.update({
      applied: { index: entry.index, term: entry.term },
      revision: this.#keyspace.revision,
      clusterTime: this.#keyspace.time,
      sessionHorizon: this.sessions.horizon,
    });
    this.#maybeUnpin();
    return result;
  }

  #applyWhileFrozen({ index, term }: CommittedEntry, payload: EntryPayload | null): AppliedEntry {
    this.state.update({ applied: { index, term } });
    this.#maybeUnpin();
    const outcomes = frozenOutcomes(payload);
    return payload?.kind === 'digest'
      ? { outcomes, payload, digest: this.state.digest() }
      : { outcomes, payload };
  }

  read(
    command: Command,
    now: EpochMs,
    logTimeSynced: boolean,
    deadline?: MonoMs,
  ): ReadResult | Promise<ReadResult> {
    return this.#reader.read(command, now, logTimeSynced, deadline);
  }

  async nextExpiryEntry(now: EpochMs, count: number): Promise<EntryPayload | null> {
    if (this.state.descriptor.mergeState.kind === 'frozen') return null;
    const next = this.state.nextExpiry();
    if (next === null || next > now) return null;
    const candidates = await this.state.findExpired(now, count);
    if (candidates.length === 0) return null;
    // The metadata shows whether the key or only some fields expired. Apply needs it next anyway.
    await this.state.load(candidates.map(({ ref }) => ({ ...ref, need: 'meta' })));
    const expiredKeys: ExpiredKey[] = [];
    const hashRefs: KeyRef[] = [];
    let keysFirst = false;
    for (const { ref } of candidates) {
      const keyMeta = this.state.meta(ref);
      if (!keyMeta) continue;
      const { expiresAt } = keyMeta;
      // Key expiry takes precedence: apply cannot see the fields of an expired hash.
      if (expiresAt !== null && expiresAt <= now) {
        keysFirst ||= hashRefs.length === 0;
        expiredKeys.push({
          database: ref.database,
          key: fromByteKey(ref.key),
          expiresAt,
        });
      } else hashRefs.push(ref);
    }
    this.#maybeUnpin('read');
    // Handle the oldest expiry first, so that keys cannot starve fields.
    if (keysFirst) return { kind: 'expire', timestamp: now, expired: expiredKeys };
    const hashes = await findExpiredFields(this.state, hashRefs, now, count);
    this.#maybeUnpin('read');
    if (hashes.length > 0) return { kind: 'expireFields', timestamp: now, hashes };
    return expiredKeys.length === 0
      ? null
      : { kind: 'expire', timestamp: now, expired: expiredKeys };
  }

  #applyPayload(entry: CommittedEntry, { payload, calls, keyRefs }: PreparedEntry): AppliedEntry {
    if (payload === null) return { outcomes: NO_OUTCOMES, payload };
    const shard: ApplyContext = {
      keyspace: this.#keyspace,
      sessions: this.sessions,
      range: this.state.descriptor.range,
      rangeEpoch: this.state.descriptor.rangeEpoch,
    };
    switch (payload.kind) {
      case 'commands': {
        const outcomes = payload.commands.map((write, i) =>
          applyWrite(shard, calls[i] ?? null, write),
        );
        return { outcomes, payload };
      }
      case 'effects':
        return { outcomes: [applyEffects(shard, payload, keyRefs, entry.term)], payload };
      case 'expire':
        applyExpire(shard, payload, keyRefs);
        return { outcomes: NO_OUTCOMES, payload };
      case 'expireFields':
        applyExpireFields(shard, payload, keyRefs);
        return { outcomes: NO_OUTCOMES, payload };
      case 'split':
        return { outcomes: NO_OUTCOMES, payload, ...this.#split(payload.request) };
      case 'mergeStep': {
        const { index, term } = entry;
        const change = planMergeStep(this.state.descriptor, payload.request, { index, term });
        if (change !== null) this.state.update(change);
        return { outcomes: NO_OUTCOMES, payload };
      }
      case 'commitMerge':
        return { outcomes: NO_OUTCOMES, payload, ...this.#commitMerge(payload.request) };
      case 'digest':
        return { outcomes: NO_OUTCOMES, payload, digest: this.state.digest() };
      case 'time':
      case 'config':
        return { outcomes: NO_OUTCOMES, payload };
      case 'meta': {
        const meta = must(this.#meta, 'metadata state machine');
        const context = { time: this.#keyspace.time, index: entry.index, state: this.state };
        const replies = payload.commands.map((command) => meta.apply(command, context));
        return { outcomes: NO_OUTCOMES, payload, metadataReplies: replies };
      }
      default:
        return unreachable(payload);
    }
  }

  /** The child inherits the revision counter, log time and its buckets' deduplication records. */
  #split(request: SplitRequest): Pick<AppliedEntry, 'split'> {
    const { state, sessions } = this;
    const plan = planSplit(state.descriptor, request);
    if (plan === null) return {};
    const child = {
      ...plan.child,
      revision: this.#keyspace.revision,
      clusterTime: this.#keyspace.time,
      sessionHorizon: sessions.horizon,
    };
    sessions.beforeSplit(request.at);
    const childState = state.split(plan.parent, child);
    // Copy the sessions from memory; reloading them would delay the child's first requests.
    const stateMachine =
      childState &&
      new ShardStateMachine(
        { ...this.#options, state: childState },
        sessions.forSplitChild(childState, request.at),
      );
    sessions.afterSplit(request.at);
    return { split: { child, stateMachine } };
  }

  /** Absorbs the frozen source's records, revision counter, log time and sessions. */
  #commitMerge(request: CommitMergeRequest): Pick<AppliedEntry, 'merge'> {
    const { state, sessions } = this;
    if (!canCommitMerge(state.descriptor, request)) return {};
    const mergeSource = must(
      this.#mergeSource(request.source),
      'frozen local replica of the merge source',
    );
    const source = { ...mergeSource.state.descriptor };
    const merged = must(planMerge(state.descriptor, source, request), 'merge plan');
    sessions.beforeMerge(mergeSource.sessions);
    state.merge(request.source, merged);
    this.#keyspace.advancePastMerge(merged);
    sessions.afterMerge(mergeSource.sessions, this.#keyspace.time);
    return { merge: { request, source } };
  }

  /** Records stay pinned while any prefetched entry is waiting to be applied. */
  #maybeUnpin(after?: 'read'): void {
    if (this.#prepared.size === 0) this.state.advancePinEpoch(after);
  }
}
