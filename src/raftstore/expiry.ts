/**
 * Active expiry: on each tick, every leader scans for expired keys and queues purges for them.
 * A purge is evaluated like any write, so it spares a key that was rewritten in the meantime.
 *
 * A backlog is worked off in rounds. Each may remove a base size that follows the speed of purges,
 * or twice as much as clients have written since the start of the last round. Client writes share a
 * queue with the purges, so they cannot outrun expiry.
 */

import { type ChannelMessage, isGroupResult } from '../api/reply.js';
import type { Command } from '../api/request.js';
import { fromByteKey } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import type { MonoMs } from '../common/time.js';
import { MAX_PURGE_KEYS, maxPurgedElements, PURGE_COMMAND } from '../kv/commands/purge.js';
import { commandRequest } from '../kv/request.js';
import type { GroupId } from '../shard/ids.js';
import { isReadFailure } from '../storage/engine/read-errors.js';
import { weightOf } from '../storage/store/expiry-index.js';
import type { KeyRef } from '../storage/store/types.js';
import type { RaftStoreContext } from './context.js';
import { isFrozen } from './replica/read-queue.js';
import type { Replica } from './replica/replica.js';
import type { ShardResult } from './replica/types.js';

// Round sizes are in keys or fields. The node's shards share the maximums.
const MIN_ROUND_SIZE = MAX_PURGE_KEYS;
const MAX_BASE_SIZE = 8192;
/** Bounds the memory of the keys found, and the time that a client's write waits. */
const MAX_ROUND_SIZE = 65_536;
/** Client writes queue behind a round's purges, so a round of the base size takes about this long. */
const ROUND_MS = 100;

type Publish = (message: ChannelMessage) => Promise<unknown>;
type Purge = Pick<Command, 'database' | 'args'>;

/** Batches keys into purge commands, each for one database and up to `MAX_PURGE_KEYS` keys. */
function toPurges(refs: readonly KeyRef[]): Purge[] {
  const purges: Purge[] = [];
  let args: Uint8Array[] = [];
  let weight = Infinity;
  for (const ref of refs.toSorted((a, b) => a.database - b.database)) {
    if (weight >= MAX_PURGE_KEYS || ref.database !== purges.at(-1)?.database) {
      args = [];
      weight = 0;
      purges.push({ database: ref.database, args });
    }
    args.push(fromByteKey(ref.key));
    weight += weightOf(ref.key);
  }
  return purges;
}

export class ExpiryScheduler {
  readonly #context: RaftStoreContext;
  /** Groups with a scan or purges in progress. Another scan would find the same keys. */
  readonly #busy = new Set<GroupId>();
  /** Groups with a purge that waits for locks. */
  readonly #blocked = new Set<GroupId>();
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
    return locks.findOpenRestore(state.descriptor.range) === undefined;
  }

  /** Runs rounds for as long as there is a backlog, and purges succeed. */
  async #expire(replica: Replica): Promise<void> {
    const { clock, clusterClock, store } = this.#context;
    this.#busy.add(replica.group);
    try {
      let baseSize = MIN_ROUND_SIZE;
      let writesBefore = replica.stateMachine!.expiringWrites;
      while (this.#isDue(replica)) {
        const { state, expiringWrites } = replica.stateMachine!;
        const shards = this.#busy.size;
        const wanted = Math.max(baseSize, 2 * (expiringWrites - writesBefore));
        const size = Math.ceil(Math.max(MIN_ROUND_SIZE, Math.min(wanted, MAX_ROUND_SIZE / shards)));
        writesBefore = expiringWrites;
        const refs = (await state.findExpired(clusterClock.now(), size)).map(({ ref }) => ref);
        const hasBacklog = await store.pacer.run(async () => {
          const startedAt = clock.monotonic();
          if (!(await this.#runRound(replica, refs, size))) return false;
          const affordable = (size * ROUND_MS) / (clock.monotonic() - startedAt);
          baseSize = Math.min(affordable, 2 * size, MAX_BASE_SIZE / shards);
          return true;
        });
        if (!hasBacklog) return;
      }
    } catch (error) {
      // A failed read, too many concurrent scans, or a snapshot replaced the data. The next tick retries.
      if (isReadFailure(error)) return;
      if (!(error instanceof RkvError && error.kind === 'refused')) replica.fail(error);
    } finally {
      this.#busy.delete(replica.group);
    }
  }

  /** Purges the keys, and about `size` fields of the hashes among them. Returns whether a backlog remains. */
  async #runRound(replica: Replica, refs: readonly KeyRef[], size: number): Promise<boolean> {
    const locked: KeyRef[] = [];
    const free: KeyRef[] = [];
    for (const ref of refs) (replica.isLocked(ref) ? locked : free).push(ref);
    if (locked.length > 0) void this.#purgeLocked(replica, locked);
    const results = await Promise.all(toPurges(free).map((purge) => this.#purge(replica, purge)));
    const unfinished = results.filter((rest): rest is Purge => Boolean(rest?.args.length));
    const repeats: Promise<unknown>[] = [];
    for (let fields = 0; unfinished.length > 0 && fields < size;) {
      const purge = unfinished[repeats.length % unfinished.length] as Purge;
      fields += maxPurgedElements(purge.args.length);
      repeats.push(this.#purge(replica, purge));
    }
    await Promise.all(repeats);
    if (results.length === 0 || results.includes(null)) return false;
    const found = refs.reduce((sum, { key }) => sum + weightOf(key), 0);
    return found >= MIN_ROUND_SIZE || unfinished.length > 0;
  }

  /**
   * Waits for locks outside the round, which would otherwise stall. Overlapping readers could keep
   * the keys locked forever unless a write is waiting.
   */
  async #purgeLocked(replica: Replica, refs: readonly KeyRef[]): Promise<void> {
    if (this.#blocked.has(replica.group)) return;
    this.#blocked.add(replica.group);
    await this.#purge(replica, toPurges(refs)[0] as Purge);
    this.#blocked.delete(replica.group);
  }

  /** Resolves with the keys that still have expired elements, or with null if the purge failed. */
  async #purge(replica: Replica, { database, args }: Purge): Promise<Purge | null> {
    const work = commandRequest({ name: PURGE_COMMAND.name, database, args });
    const result = await new Promise<ShardResult>((done) =>
      replica.write({ work, requestId: null, deadline: Infinity as MonoMs, done }),
    );
    if (result.kind !== 'reply' || isGroupResult(result)) return null;
    // Waiting for delivery bounds the number of queued messages.
    if (result.messages !== undefined) await Promise.all(result.messages.map(this.#publish));
    return Array.isArray(result.reply) ? { database, args: result.reply } : null;
  }
}
