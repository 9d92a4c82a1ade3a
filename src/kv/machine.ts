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
import type { Due, EntryPayload } from '../rpc/codec/entry/types.js';
import type { KeyRef, ShardState } from '../storage/store/types.js';
import { MAX_MADE_BYTES, MAX_SEEN_BYTES } from './apply/effort.js';
import { applyEffects, applyExpire } from './apply/evaluated.js';
import { applyExpireFields } from './apply/expire-fields.js';
import { isFrozenFor, outcomesBehind } from './apply/frozen.js';
import { type Prepared, prepareEntry, wantsOf } from './apply/prepare.js';
import { VisibleRows } from './apply/visible-rows.js';
import { applyWrite, type Shard } from './apply/write.js';
import { dueHashes } from './due-hashes.js';
import { Reader } from './reader.js';
import type { ScanLimits } from './scan.js';
import { SESSION_LIMITS, type SessionLimits, Sessions } from './sessions/sessions.js';
import type {
  AppliedEntry,
  CommittedEntry,
  Machine,
  MetaRunner,
  Outcome,
  ReadResult,
} from './types.js';

export interface MachineOptions {
  readonly state: ShardState;
  /** Set only for the metadata group. */
  readonly meta?: MetaRunner;
  readonly scan?: ScanLimits;
  /** Overrides the limits in tests. Must be identical on every replica. */
  readonly sessions?: SessionLimits;
  /** Looks up another local shard's state machine when committing a merge. */
  readonly partner?: (group: GroupId) => Machine | undefined;
}

/** Keeps a scan page within one peer message and one event-loop time slice. */
export const SCAN_LIMITS: ScanLimits = { maxKeys: 1000, maxBytes: 1024 * 1024, budgetMs: 5 };

const NO_OUTCOMES: readonly Outcome[] = [];

/** Loads the session table and returns a state machine at `state.descriptor.applied`. */
export async function createMachine(options: MachineOptions): Promise<ShardMachine> {
  const sessions = await Sessions.open(options.state, options.sessions ?? SESSION_LIMITS);
  return new ShardMachine(options, sessions);
}

export class ShardMachine implements Machine {
  readonly state: ShardState;
  readonly sessions: Sessions;
  readonly #options: MachineOptions;
  readonly #meta: MetaRunner | null;
  readonly #partner: (group: GroupId) => Machine | undefined;
  readonly #rows: VisibleRows;
  readonly #reader: Reader;
  /** Prefetched and not yet applied. */
  readonly #prepared = new Map<LogIndex, Prepared>();

  constructor(options: MachineOptions, sessions: Sessions) {
    this.#options = options;
    this.state = options.state;
    this.sessions = sessions;
    this.#meta = options.meta ?? null;
    this.#partner = options.partner ?? (() => undefined);
    this.#rows = new VisibleRows(options.state);
    this.#reader = new Reader(options.state, this.#rows, options.scan ?? SCAN_LIMITS, () =>
      this.#maybeEndRun('read'),
    );
  }

  get clusterTime(): EpochMs {
    return this.#rows.time;
  }

  /** @throws If the entry is corrupt or was written by a newer build. */
  prefetch(entry: CommittedEntry): Promise<void> | undefined {
    const prepared = prepareEntry(entry);
    this.#prepared.set(entry.index, prepared);
    const wants = wantsOf(prepared, this.state.descriptor.range);
    if (wants.length === 0) return undefined;
    // A short entry can reference gigabytes. Only a multi-key command needs the higher limit.
    const looksAtMany = prepared.calls.some((call) => call !== null && call.wants.length > 1);
    return this.state.load(wants, looksAtMany ? MAX_SEEN_BYTES : MAX_MADE_BYTES);
  }

  apply(entry: CommittedEntry): AppliedEntry {
    const { applied } = this.state.descriptor;
    assert(entry.index === applied.index + 1, 'entries must be applied in index order');
    assert(entry.term >= applied.term, 'entry terms must not decrease');
    const prepared = this.#prepared.get(entry.index) ?? prepareEntry(entry);
    this.#prepared.delete(entry.index);
    const { payload } = prepared;
    if (isFrozenFor(this.state.descriptor, payload)) return this.#applyNothing(entry, payload);
    if (payload !== null && payload.kind !== 'config') {
      this.#rows.advance(payload.stamp);
      this.sessions.advance(this.#rows.time);
    }
    this.#rows.beginEntry(prepared.wholes);
    const result = this.#applyPayload(entry, prepared);
    this.state.update({
      applied: { index: entry.index, term: entry.term },
      revision: this.#rows.revision,
      clusterTime: this.#rows.time,
      sessionHorizon: this.sessions.horizon,
    });
    this.#maybeEndRun();
    return result;
  }

  #applyNothing({ index, term }: CommittedEntry, payload: EntryPayload | null): AppliedEntry {
    this.state.update({ applied: { index, term } });
    this.#maybeEndRun();
    const outcomes = outcomesBehind(payload);
    return payload?.kind === 'digest'
      ? { outcomes, payload, digest: this.state.digest() }
      : { outcomes, payload };
  }

  read(
    command: Command,
    now: EpochMs,
    settled: boolean,
    deadline?: MonoMs,
  ): ReadResult | Promise<ReadResult> {
    return this.#reader.read(command, now, settled, deadline);
  }

  async due(now: EpochMs, count: number): Promise<EntryPayload | null> {
    if (this.state.descriptor.pact.kind === 'frozen') return null;
    const next = this.state.nextExpiry();
    if (next === null || next > now) return null;
    const rows = await this.state.findExpired(now, count);
    if (rows.length === 0) return null;
    // The header shows whether the key or only some fields expired. Apply needs it next anyway.
    await this.state.load(rows.map(({ ref }) => ({ ...ref, need: 'header' })));
    const due: Due[] = [];
    const wakes: KeyRef[] = [];
    let keysFirst = false;
    for (const { ref } of rows) {
      const header = this.state.meta(ref);
      if (!header) continue;
      const { expiresAt } = header;
      // Key expiry takes precedence: apply cannot see the fields of an expired hash.
      if (expiresAt !== null && expiresAt <= now) {
        keysFirst ||= wakes.length === 0;
        due.push({ database: ref.database, key: fromByteKey(ref.key), deadline: expiresAt });
      } else wakes.push(ref);
    }
    this.#maybeEndRun('read');
    // Handle the oldest expiry first, so that keys cannot starve fields.
    if (keysFirst) return { kind: 'expire', stamp: now, due };
    const hashes = await dueHashes(this.state, wakes, now, count);
    this.#maybeEndRun('read');
    if (hashes.length > 0) return { kind: 'expireFields', stamp: now, hashes };
    return due.length === 0 ? null : { kind: 'expire', stamp: now, due };
  }

  #applyPayload(entry: CommittedEntry, { payload, calls, places }: Prepared): AppliedEntry {
    if (payload === null) return { outcomes: NO_OUTCOMES, payload };
    const shard: Shard = {
      rows: this.#rows,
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
        return { outcomes: [applyEffects(shard, payload, places, entry.term)], payload };
      case 'expire':
        applyExpire(shard, payload, places);
        return { outcomes: NO_OUTCOMES, payload };
      case 'expireFields':
        applyExpireFields(shard, payload, places);
        return { outcomes: NO_OUTCOMES, payload };
      case 'split':
        return { outcomes: NO_OUTCOMES, payload, ...this.#split(payload.order) };
      case 'pact': {
        const { index, term } = entry;
        const change = planMergeStep(this.state.descriptor, payload.order, { index, term });
        if (change !== null) this.state.update(change);
        return { outcomes: NO_OUTCOMES, payload };
      }
      case 'takeover':
        return { outcomes: NO_OUTCOMES, payload, ...this.#takeOver(payload.order) };
      case 'digest':
        return { outcomes: NO_OUTCOMES, payload, digest: this.state.digest() };
      case 'time':
      case 'config':
        return { outcomes: NO_OUTCOMES, payload };
      case 'meta': {
        const meta = must(this.#meta, 'metadata state machine');
        const context = { time: this.#rows.time, index: entry.index, state: this.state };
        const replies = payload.commands.map((command) => meta.apply(command, context));
        return { outcomes: NO_OUTCOMES, payload, meta: replies };
      }
      default:
        return unreachable(payload);
    }
  }

  /** The child inherits the revision counter, log time and its buckets' deduplication records. */
  #split(order: SplitRequest): Pick<AppliedEntry, 'split'> {
    const { state, sessions } = this;
    const plan = planSplit(state.descriptor, order);
    if (plan === null) return {};
    const child = {
      ...plan.child,
      revision: this.#rows.revision,
      clusterTime: this.#rows.time,
      sessionHorizon: sessions.horizon,
    };
    sessions.beforeSplit(order.at);
    const rows = state.split(plan.parent, child);
    // Copy the sessions from memory; reloading them would delay the child's first requests.
    const machine =
      rows && new ShardMachine({ ...this.#options, state: rows }, sessions.heir(rows, order.at));
    sessions.afterSplit(order.at);
    return { split: { child, machine } };
  }

  /** Absorbs the frozen source's records, revision counter, log time and sessions. */
  #takeOver(request: CommitMergeRequest): Pick<AppliedEntry, 'merge'> {
    const { state, sessions } = this;
    if (!canCommitMerge(state.descriptor, request)) return {};
    const partner = must(this.#partner(request.source), 'frozen local replica of the merge source');
    const source = { ...partner.state.descriptor };
    const merged = must(planMerge(state.descriptor, source, request), 'merge plan');
    sessions.beforeMerge(partner.sessions);
    state.merge(request.source, merged);
    this.#rows.goOnFrom(merged);
    sessions.afterMerge(partner.sessions, this.#rows.time);
    return { merge: { request, source } };
  }

  /** Records stay pinned while any prefetched entry is waiting to be applied. */
  #maybeEndRun(after?: 'read'): void {
    if (this.#prepared.size === 0) this.state.advancePinEpoch(after);
  }
}
