/** Runs a request, or the members of a group one after another, against a `TxnSource`. */

import {
  errorReply,
  type Recorded,
  type Result,
  replyBytes,
  type SingleResult,
  toRecorded,
} from '../../api/reply.js';
import { NameMap } from '../../common/map-key.js';
import type { EpochMs } from '../../common/time.js';
import type { Revision } from '../../shard/ids.js';
import type { KeyRef, TreeRef, TreeStats } from '../../storage/store/types.js';
import type { Page, PageRef } from '../../storage/tree/page.js';
import type { Tree } from '../../storage/tree/tree.js';
import { type FlushTarget, type Mutation, mutationBytes } from '../entry/mutation.js';
import { type Budget, OVER_BUDGET } from '../handler/budget.js';
import {
  type Absence,
  type ChannelId,
  type KeyQuery,
  type KeyQueryResult,
  type SourceKey,
  type TxnSource,
  UNKNOWN_ABSENCE,
} from '../handler/source.js';
import { leafBytesFor, PendingPages, toTreeResult } from '../handler/tree-write.js';
import { STRING } from '../handler/txn.js';
import type { CommandRequest, GroupRequest, Request, SingleRequest } from '../request.js';
import { BufferedTxn } from './buffered-txn.js';

export interface Execution {
  readonly kind: 'ran';
  readonly result: Result;
  /** A non-empty list for each request that wrote. List `i` gets revision `source.revision + i`. */
  readonly writes: readonly (readonly Mutation[])[];
  /** Takes effect before `writes`, which then has at most one list. Default: none. */
  readonly flushes?: readonly FlushTarget[] | undefined;
  /** The databases in which one request has created or deleted several keys. Default: none. */
  readonly keySetChanges?: readonly number[] | undefined;
  /** Whether `isReadLike` holds for every request that ran. */
  readonly isReadLike?: boolean;
}

/** A group ends before the member with which its replies and writes would exceed this. */
const MAX_GROUP_OUTPUT_BYTES = 1024 * 1024;
const NO_WRITES: Execution['writes'] = [];

/**
 * @param seed - Must be the same for every attempt, so that a rerun reads what was loaded.
 * @param shouldEnd - Called after each member of a group. True ends the group before that member.
 * @throws Whatever the source throws, and `OVER_BUDGET` if the request or a group's first member is long.
 */
export function execute(
  source: TxnSource,
  request: Request,
  seed: number,
  budget: Budget,
  shouldEnd?: () => boolean,
): Execution {
  if (request.kind === 'group') {
    return budget.companionSteps === undefined
      ? executeGroup(source, request, seed, budget, shouldEnd)
      : executeWithCompanions(source, request, seed, budget, budget.companionSteps);
  }
  const txn = new BufferedTxn(source, seed, budget);
  const result = txn.run(request);
  const writes = txn.mutations.length === 0 ? NO_WRITES : [txn.mutations];
  const { flushes, keySetChanges } = txn;
  return {
    kind: 'ran',
    result,
    writes,
    flushes,
    keySetChanges,
    isReadLike: isReadLike(request, txn, result),
  };
}

/**
 * Whether a request that has run may be answered like a read, without a log entry. That holds for a read,
 * for a script that has called no write command, for a pop that has found no key, and for an FT.CREATE
 * that has failed.
 *
 * It is not enough that a request has changed nothing. Suppose that a wrong clock lets a deposed leader
 * trust its lease, and that its successor has created a key. A DEL on the old leader finds no key. If it
 * were acknowledged there, the key would outlive its deletion. A read or an empty pop in its place is only
 * stale, and the client's next one finds the key.
 *
 * @see docs/internals/execution.md#read-like-writes
 */
function isReadLike(request: SingleRequest, txn: BufferedTxn, result: SingleResult): boolean {
  if (txn.mutations.length > 0 || txn.hasCalledWrite || request.kind !== 'command') return false;
  // Messages and key reports take effect outside the shard, and only after a commit.
  if (result.messages !== undefined || result.keyReport !== undefined) return false;
  const { isPop, isReadLikeOnError, group, hasUndeclaredKeys } = request.spec;
  if (isPop) return !txn.hasExistingKey;
  if (isReadLikeOnError) return true;
  const isScript = group === 'scripting' && hasUndeclaredKeys === true;
  return isScript || !request.isWrite;
}

/** The outcome of a request whose handler has a bug. */
export function failedExecution(request: Request, { message }: Error): Execution {
  const name = request.kind === 'command' ? request.name : request.kind;
  const reply = errorReply('INTERNAL', `ERR internal error in '${name}': ${message}`);
  return { kind: 'ran', result: { reply }, writes: NO_WRITES };
}

function executeGroup(
  source: TxnSource,
  { members }: GroupRequest,
  seed: number,
  budget: Budget,
  shouldEnd?: () => boolean,
): Execution {
  const overlay = new GroupOverlay(source);
  const results: Recorded<SingleResult>[] = [];
  let bytes = 0;
  let steps = 0;
  let areReadLike = true;
  let flushes: Execution['flushes'];
  const keySetChanges = new Set<number>();
  for (const member of members) {
    const txn = new BufferedTxn(overlay, seed + results.length, budget);
    let own: SingleResult;
    try {
      own = txn.run(member);
    } catch (thrown) {
      // The group ends before a member that exceeds the budget.
      if (thrown === OVER_BUDGET && results.length > 0) break;
      throw thrown;
    }
    if (shouldEnd?.()) break;
    const result = toRecorded(own);
    bytes += replyBytes(result);
    for (const mutation of txn.mutations) bytes += mutationBytes(mutation);
    if (bytes > MAX_GROUP_OUTPUT_BYTES && results.length > 0) break;
    results.push(result);
    areReadLike &&= isReadLike(member, txn, own);
    if (txn.mutations.length > 0) overlay.writes.push(txn.mutations);
    steps += txn.steps;
    for (const database of txn.keySetChanges) keySetChanges.add(database);
    // The overlay cannot show a flush to later members. Earlier ones have not written: see `scanKeys`.
    flushes = txn.flushes;
    if (flushes.length > 0 || bytes > MAX_GROUP_OUTPUT_BYTES || steps > budget.steps) break;
  }
  return {
    kind: 'ran',
    result: { memberResults: results },
    writes: overlay.writes,
    flushes,
    keySetChanges: [...keySetChanges],
    isReadLike: areReadLike,
  };
}

/** Runs a long command and as many of its companions as can run with it, as one transaction. */
function executeWithCompanions(
  source: TxnSource,
  { members }: GroupRequest,
  seed: number,
  budget: Budget,
  steps: number,
): Execution {
  let [first, ...companions] = members as readonly [CommandRequest, ...CommandRequest[]];
  for (;;) {
    const txn = new BufferedTxn(source, seed, budget);
    const run = txn.runWithCompanions(first, companions, steps);
    if (run.kind === 'ran') {
      const writes = txn.mutations.length === 0 ? NO_WRITES : [txn.mutations];
      const result = { memberResults: run.results.map(toRecorded) };
      return { kind: 'ran', result, writes, keySetChanges: txn.keySetChanges };
    }
    companions = companions.slice(0, run.fittingCount);
  }
}

/** A key that an earlier member has written. */
class WrittenKey implements SourceKey {
  readonly type: number;
  readonly expiresAt: EpochMs | null;
  readonly size: number;
  readonly tree: TreeStats | null;
  readonly value: Uint8Array;
  readonly #source: TxnSource;
  readonly #revisionOffset: number;

  constructor(
    source: TxnSource,
    offset: number,
    mutation: Exclude<Mutation, { kind: 'delete' }>,
    value: Uint8Array,
    tree: TreeStats | null,
  ) {
    this.type = mutation.kind === 'tree' ? mutation.type : STRING;
    this.expiresAt = mutation.expiresAt;
    this.size = value.length;
    this.tree = tree;
    this.value = value;
    this.#source = source;
    this.#revisionOffset = offset;
  }

  /** Computed on demand: a coordinator can still raise its revision until a handler has read it. */
  get revision(): Revision {
    return (this.#source.revision + this.#revisionOffset) as Revision;
  }
}

/** Shows a member the writes of the earlier ones. */
class GroupOverlay implements TxnSource {
  readonly writes: (readonly Mutation[])[] = [];
  readonly wallOffsetMs: number;
  readonly keyspaceEvents: number;
  readonly clusterVersion: number;
  readonly pageBytes: number;
  readonly packsReplies: boolean;
  readonly #source: TxnSource;
  /** By database and name. Null if deleted. */
  readonly #keys: (NameMap<WrittenKey | null> | undefined)[] = [];
  readonly #pages = new PendingPages();
  /** How many lists of `writes` are in `#keys`. */
  #indexed = 0;

  constructor(source: TxnSource) {
    this.#source = source;
    this.wallOffsetMs = source.wallOffsetMs;
    this.keyspaceEvents = source.keyspaceEvents;
    this.clusterVersion = source.clusterVersion;
    this.pageBytes = source.pageBytes;
    this.packsReplies = source.packsReplies === true;
  }

  get now(): EpochMs {
    return this.#source.now;
  }

  get revision(): Revision {
    return (this.#source.revision + this.writes.length) as Revision;
  }

  isExpired(expiresAt: EpochMs): boolean {
    return this.#source.isExpired(expiresAt);
  }

  meta(ref: KeyRef): SourceKey | null {
    const written = this.#written(ref);
    return written === undefined ? this.#source.meta(ref) : written;
  }

  value(ref: KeyRef): Uint8Array {
    const written = this.#written(ref);
    return written ? written.value : this.#source.value(ref);
  }

  page(tree: TreeRef, ref: PageRef, reader: Tree): Page {
    return this.#pages.get(tree, ref.id) ?? this.#source.page(tree, ref, reader);
  }

  absence(ref: KeyRef): Absence {
    return this.#written(ref) === undefined ? this.#source.absence(ref) : UNKNOWN_ABSENCE;
  }

  /** The source's answer would lack the earlier members' writes, so the member leaves the group. */
  scanKeys(query: KeyQuery): KeyQueryResult {
    if (this.writes.length > 0) throw OVER_BUDGET;
    return this.#source.scanKeys(query);
  }

  countReceivers(channel: ChannelId): number {
    return this.#source.countReceivers(channel);
  }

  #written(ref: KeyRef): WrittenKey | null | undefined {
    if (this.writes.length === 0) return undefined;
    // At most one list is new, since a member reads a key before it writes. `#toKey` calls back for
    // the state before that list.
    if (this.#indexed < this.writes.length) {
      const offset = this.#indexed++;
      const mutations = this.writes[offset] as readonly Mutation[];
      const keys = mutations.map((mutation, i) => this.#toKey(mutation, offset, i));
      for (const [i, written] of keys.entries()) {
        const { database, key } = (mutations[i] as Mutation).ref;
        this.#keys[database] ??= new NameMap();
        this.#keys[database].set(key, written);
      }
    }
    return this.#keys[ref.database]?.get(ref.key);
  }

  #toKey(mutation: Mutation, offset: number, index: number): WrittenKey | null {
    if (mutation.kind === 'delete') return null;
    if (mutation.kind === 'string')
      return new WrittenKey(this.#source, offset, mutation, mutation.value, null);
    const { ref, type, header, change } = mutation;
    // The shard gives a new tree its real ID, which never contains this character.
    const id = `\u0100${offset}.${index}`;
    const base =
      mutation.base === null
        ? ({ kind: 'new', id, leafBytes: leafBytesFor(type, this.pageBytes) } as const)
        : ({ kind: 'key', ref: mutation.base } as const);
    const result = toTreeResult(this, { ...mutation, base }, header, change);
    this.#pages.add(ref.bucket, result);
    return new WrittenKey(this.#source, offset, mutation, result.value, result.stats);
  }
}
