/**
 * One attempt at a transaction: the link between a handler, which runs on this node, and the shards
 * that have its keys. There are two kinds, as in optimistic and pessimistic concurrency control:
 *
 * - An `OptimisticAttempt` only reads. It takes no locks, and ends with `validate`.
 * - A `LockingAttempt` locks each key that it reads, and ends with `prepare` or `abort`.
 *
 * This class has what they share. A runner (`EventLoopRunner` or `WorkerRunner`) drives either kind:
 *
 * 1. It fetches the keys that are known in advance, and runs the handler.
 * 2. It fetches whatever else the handler needs, and runs it again if necessary. The first fetch of a
 *    key *acquires* it. A later one, for its value or its pages, *rereads* it.
 * 3. It calls `awaitLogTimes`, and then ends the attempt.
 *
 * A failure, such as a conflict or an unavailable shard, is not thrown. The first one is kept in `failure`,
 * and later fetches send nothing. `Transaction.next` then decides whether another attempt follows.
 * Only a violated invariant throws, which fails the request with `INTERNAL`.
 *
 * @see docs/internals/transactions.md
 */

import { AssertionError } from '../../common/assert.js';
import { toRkvError } from '../../common/errors.js';
import type { RunCommand, StepRunner } from '../../common/steps.js';
import type { MonoMs } from '../../common/time.js';
import { OVER_BUDGET } from '../../kv/handler/budget.js';
import type { KeyQuery } from '../../kv/handler/source.js';
import type { LockItem, ReadItem, ReadItemResult } from '../../kv/operation.js';
import type { Revision } from '../../shard/ids.js';
import type { TreeRef } from '../../storage/store/types.js';
import type { Page, PageRef } from '../../storage/tree/page.js';
import type { FlushMarks } from '../backup/flush-marks.js';
import type { PubSub } from '../pubsub/pubsub.js';
import type { ItemOperation, OperationClient, SendOptions } from '../router/operation-client.js';
import type { LocalShard, Routing } from '../router/routing-table.js';
import { BUSY } from '../router/shard-request.js';
import type { AttemptClock, RerunReason } from './attempt-clock.js';
import type { KnownRevisions } from './known-revisions.js';
import type { LongCommands } from './long/long-commands.js';
import type { Access, Fetch, Fetched, SourceSettings } from './remote-source.js';
import type { Resolver } from './resolver.js';
import { type Outcome, type Transaction, timedOut } from './transaction.js';

export interface AttemptDeps {
  readonly routing: Routing;
  readonly longCommands: LongCommands;
  readonly operations: OperationClient;
  readonly resolver: Resolver;
  readonly revisions: KnownRevisions;
  readonly scheduler: StepRunner;
  readonly runCommand: RunCommand;
  readonly flushMarks: Pick<FlushMarks, 'isNeeded' | 'waitForMark'>;
  readonly pubsub: Pick<PubSub, 'publish'> & {
    readonly queries: Pick<PubSub['queries'], 'countReceivers'>;
  };
}

export type AcquireFetch = Extract<Fetch, { kind: 'start' | 'acquire' }>;
/** The part of an answer that depends on the kind of fetch, if it has one and has succeeded. */
export type FetchedData = Pick<Fetched, 'results' | 'listed' | 'receivers'> | null;

/** Collects the answers of several shards, which arrive in any order. */
export class ResultsByItem {
  readonly #results = new Map<LockItem, ReadItemResult | null | undefined>();

  add(items: readonly LockItem[], results: readonly (ReadItemResult | null)[]): void {
    for (const [i, item] of items.entries()) this.#results.set(item, results[i]);
  }

  /** Complete only if the attempt has not failed. */
  inOrderOf(items: readonly ReadItem[]): ReadItemResult[] {
    return items.map((item) => this.#results.get(item) as ReadItemResult);
  }
}

export abstract class Attempt {
  /** Why the attempt cannot commit. Null while it still can. */
  failure: Outcome | null;
  protected readonly deps: AttemptDeps;
  protected readonly txn: Transaction;
  /** Returns the deadline of the next operation. */
  protected readonly nextDeadline: () => MonoMs;
  /** Chooses the instant at which the attempt takes effect, from the times in the shards' answers. */
  protected abstract readonly time: AttemptClock;
  /** The revision that the handler's writes get. */
  protected revision = 0 as Revision;

  constructor(deps: AttemptDeps, txn: Transaction, nextDeadline: () => MonoMs) {
    this.deps = deps;
    this.txn = txn;
    this.nextDeadline = nextDeadline;
    this.failure = txn.revocation;
  }

  get settings(): SourceSettings {
    const { wallOffsetMs, keyspaceEvents, clusterVersion, pageBytes } = this.deps.routing;
    return {
      wallOffsetMs: wallOffsetMs(),
      keyspaceEvents: keyspaceEvents(),
      clusterVersion: clusterVersion(),
      pageBytes,
    };
  }

  /** Records the attempt's failure, unless it has one already. Releases no locks. */
  fail(outcome: Outcome): null {
    this.failure ??= outcome;
    return null;
  }

  /** Gets data for the handler. Returns null if the attempt has failed. */
  async fetch(fetch: Fetch): Promise<Fetched | null> {
    this.time.onObserved(fetch.stableUntil ?? Infinity);
    const data = await this.#fetchData(fetch).catch((thrown) => this.#onError(thrown));
    return this.failure === null ? this.toFetched(data) : null;
  }

  /**
   * Like `fetch` for one key, but synchronous, so that the handler need not run again.
   *
   * @param stableUntil - See `Fetch.stableUntil`.
   * @returns Null unless a replica on this node can answer at once.
   */
  abstract fetchLocally(item: ReadItem, access: Access, stableUntil: number): Fetched | null;

  /**
   * Looks for a page of an acquired key on this node. A committed version of a page is the same
   * everywhere, so any replica that has it will do. If the key was read from a proposed write that never
   * commits, neither does this attempt.
   */
  findLocalPage(tree: TreeRef, ref: PageRef): Page | null {
    const token = this.grantToken(tree.bucket);
    const { routing } = this.deps;
    const raftGroup = routing.route(tree.bucket)?.group;
    if (raftGroup === undefined || !routing.isReadable(raftGroup)) return null;
    try {
      return routing.local(raftGroup)?.findPage(tree, ref, token) ?? null;
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      // The failed read has quarantined the replica, and the shard's leader still has the page.
      return null;
    }
  }

  /**
   * Waits until the shards' log times have reached the attempt's time, as far as the handler's result
   * depends on that. A later reader could otherwise find a key alive that the handler saw expired.
   */
  abstract awaitLogTimes(): Promise<void>;

  /** Reads keys for the first time, and moves the attempt's time past that read. */
  protected abstract acquire(fetch: AcquireFetch): Promise<FetchedData>;

  /** Reads values or pages of acquired keys. Returns a result for each, unless the attempt has failed. */
  protected abstract reread(items: readonly ReadItem[]): Promise<ReadItemResult[]>;

  /** Lists or counts keys. */
  protected abstract query(query: KeyQuery): Promise<FetchedData>;

  /** The token under which a bucket is locked. It lets the attempt see the leader's proposed pages. */
  protected abstract grantToken(bucket: number): string | undefined;

  /** Chooses the time of the handler's next run. */
  protected async beginRerun(reason: RerunReason): Promise<null> {
    this.time.onRerun(reason);
    return null;
  }

  /** Divides the operation among the shards, and calls `onResult` with each answer and its items. */
  protected async send<Op extends ItemOperation>(
    operation: Op,
    onResult: NonNullable<SendOptions<Op>['onResult']>,
    options?: Partial<SendOptions<Op>>,
  ): Promise<void> {
    const isCanceled = (): boolean => this.failure !== null;
    if (isCanceled()) return;
    const { trace } = this.txn.request;
    const deadline = this.nextDeadline();
    try {
      await this.deps.operations.send(operation, {
        deadline,
        trace,
        isCanceled,
        onResult,
        ...options,
      });
    } catch (thrown) {
      this.#onError(thrown);
    }
  }

  /** Adds what every answer tells the handler: its time and its revision. */
  protected toFetched(data: FetchedData): Fetched {
    const { now, isOutdated } = this.time;
    return { now, isOutdated, revision: this.revision, ...data };
  }

  /** This node's replica of the bucket's shard, if it has one. */
  protected localShard(bucket: number): LocalShard | null {
    const route = this.deps.routing.route(bucket);
    return route && this.deps.routing.local(route.group);
  }

  async #fetchData(fetch: Fetch): Promise<FetchedData> {
    switch (fetch.kind) {
      case 'start':
      case 'acquire':
        return this.acquire(fetch);
      case 'reread':
        return { results: await this.reread(fetch.items) };
      case 'count-receivers':
        return { receivers: await this.deps.pubsub.queries.countReceivers(fetch.channels) };
      case 'query':
        return this.query(fetch.query);
      case 'rerun':
        return this.beginRerun(fetch.reason);
    }
  }

  #onError(thrown: unknown): null {
    if (thrown === BUSY) return this.fail({ kind: 'busy' });
    if (thrown === OVER_BUDGET) return this.fail({ kind: 'over-budget' });
    const error = toRkvError(thrown);
    // Only `LockingAttempt.prepare` can tell whether a lost answer leaves the request in doubt.
    return this.fail({ kind: 'failed', error: error.kind === 'unknown' ? timedOut() : error });
  }
}
