/**
 * Active expiry: on each tick, every leader scans for expired keys and queues a purge for each.
 * The purge is evaluated like any write, so it spares a key that was rewritten in the meantime.
 */

import { fromByteKey } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import type { GroupId, MonoMs } from '../common/ids.js';
import { type ChannelMessage, isGroupResult, OK, type Reply } from '../common/reply.js';
import { MORE_TO_PURGE, PURGE_COMMAND } from '../kv/commands/purge.js';
import { commandRequest } from '../kv/request.js';
import { weightOf } from '../storage/store/expiry-index.js';
import type { KeyRef } from '../storage/store/types.js';
import type { RaftStoreContext } from './context.js';
import { isFrozen } from './replica/read-queue.js';
import type { Replica } from './replica/replica.js';
import type { ShardResult } from './replica/types.js';

/** The keys of one round. Shards share the maximum. V8 shifts a much longer write queue by copying it. */
const MIN_ROUND_KEYS = 256;
const MAX_ROUND_KEYS = 12_288;
/** Client writes queue behind a round's purges, so it is sized to take about this long. */
const ROUND_MS = 100;
/** Purges of large hashes that the node repeats at once. Together they take about as long as a round. */
const MAX_REPEATING_PURGES = 32;

type Publish = (message: ChannelMessage) => Promise<unknown>;

export class ExpiryScheduler {
  readonly #context: RaftStoreContext;
  /** Groups with a scan or purges in progress. Another scan would find the same keys. */
  readonly #busy = new Set<GroupId>();
  #repeatingPurges = 0;
  #publish: Publish = async () => undefined;

  constructor(context: RaftStoreContext) {
    this.#context = context;
  }

  /** Sets the receiver of the keyspace notifications of committed purges. It must not reject. */
  publishTo(publish: Publish): void {
    this.#publish = publish;
  }

  onTick(): void {
    for (const replica of this.#context.replicas.values())
      if (!this.#busy.has(replica.group) && this.#isDue(replica)) void this.#expire(replica);
  }

  #isDue({ isLeader, unavailable, stateMachine }: Replica): boolean {
    if (!isLeader || unavailable || stateMachine === null || isFrozen(stateMachine)) return false;
    const { state, locks } = stateMachine;
    const next = state.nextExpiry();
    if (next === null || next > this.#context.clusterClock.now()) return false;
    return !locks.isRestoringAny(state.descriptor.range);
  }

  /** Runs rounds for as long as there is a backlog, and most of its purges succeed. */
  async #expire(replica: Replica): Promise<void> {
    const { clock, clusterClock } = this.#context;
    this.#busy.add(replica.group);
    try {
      for (let limit = MIN_ROUND_KEYS; this.#isDue(replica); ) {
        const { state } = replica.stateMachine!;
        const keysBefore = state.counts().keys;
        const expired = await state.findExpired(clusterClock.now(), limit);
        const startedAt = clock.monotonic();
        const replies = await Promise.all(expired.map(({ ref }) => this.#purge(replica, ref)));
        const removed = expired.filter((_, i) => replies[i] === OK);
        const purged = removed.reduce((sum, { ref }) => sum + weightOf(ref), 0);
        for (const [i, { ref }] of expired.entries())
          if (replies[i] === MORE_TO_PURGE) void this.#repeat(replica, ref);
        if (purged <= MIN_ROUND_KEYS / 2) return;
        const affordable = Math.min(
          4 * purged,
          (purged * ROUND_MS) / (clock.monotonic() - startedAt),
        );
        // Taking a larger part of the write queue slows down clients that would outrun expiry.
        const created = ((state.counts().keys - keysBefore) * purged) / removed.length + purged;
        const wanted = Math.min(
          Math.max(affordable, 2 * created),
          MAX_ROUND_KEYS / this.#busy.size,
        );
        limit = Math.ceil(Math.max(MIN_ROUND_KEYS, wanted));
      }
    } catch (error) {
      // Too many concurrent scans, or a snapshot replaced the data. The next tick retries.
      if (!(error instanceof RkvError && error.kind === 'refused')) replica.fail(error);
    } finally {
      this.#busy.delete(replica.group);
    }
  }

  /** Resolves with the reply, or with null if the purge did not run. */
  async #purge(replica: Replica, ref: KeyRef): Promise<Reply> {
    const { database, key } = ref;
    const work = commandRequest({ name: PURGE_COMMAND.name, database, args: [fromByteKey(key)] });
    const result = await new Promise<ShardResult>((done) =>
      replica.write({ work, requestId: null, deadline: Infinity as MonoMs, done }),
    );
    if (result.kind !== 'reply' || isGroupResult(result)) return null;
    // Waiting for delivery bounds the number of queued messages.
    if (result.messages !== undefined) await Promise.all(result.messages.map(this.#publish));
    return result.reply;
  }

  /** Continues outside the round. Each round that finds the hash again adds to the pace. */
  async #repeat(replica: Replica, ref: KeyRef): Promise<void> {
    if (this.#repeatingPurges >= MAX_REPEATING_PURGES) return;
    this.#repeatingPurges++;
    while ((await this.#purge(replica, ref)) === MORE_TO_PURGE);
    this.#repeatingPurges--;
  }
}
