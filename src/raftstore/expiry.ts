/**
 * Active expiry: on each tick, every leader scans for expired keys and queues a purge for each.
 * The purge is evaluated like any write, so it spares a key that was rewritten in the meantime.
 */

import { fromByteKey } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import type { GroupId, MonoMs } from '../common/ids.js';
import { type ChannelMessage, isGroupResult } from '../common/reply.js';
import { limitShare } from '../common/shard/descriptor.js';
import { PURGE_COMMAND } from '../kv/commands/purge.js';
import { commandRequest } from '../kv/request.js';
import type { ExpiredKey } from '../storage/store/types.js';
import type { RaftStoreContext } from './context.js';
import { isFrozen } from './replica/read-queue.js';
import type { Replica } from './replica/replica.js';
import type { ShardResult } from './replica/types.js';

/** Keys per scan, of which each shard gets its `limitShare`. */
const EXPIRY_BATCH = 1024;
/** Limits catch-up work so that client requests are not starved. */
const MAX_EXTRA_KEYS_PER_TICK = 512;

type Publish = (message: ChannelMessage) => Promise<unknown>;

export class ExpiryScheduler {
  readonly #context: RaftStoreContext;
  /** Groups with a scan or purges in progress. Another scan would find the same keys. */
  readonly #busy = new Set<GroupId>();
  #extraKeysLeft = 0;
  #publish: Publish = async () => undefined;

  constructor(context: RaftStoreContext) {
    this.#context = context;
  }

  /** Sets the receiver of the keyspace notifications of committed purges. It must not reject. */
  publishTo(publish: Publish): void {
    this.#publish = publish;
  }

  onTick(): void {
    this.#extraKeysLeft = MAX_EXTRA_KEYS_PER_TICK;
    for (const replica of this.#context.replicas.values()) {
      this.#expire(replica);
    }
  }

  #purge(replica: Replica, expired: readonly ExpiredKey[], limit: number): void {
    let remaining = expired.length;
    if (remaining === 0) this.#busy.delete(replica.group);
    const onFinished = (): void => {
      if (--remaining > 0) return;
      this.#busy.delete(replica.group);
      // A full batch suggests a backlog, for which one batch per tick would be too slow.
      if (expired.length < limit || this.#extraKeysLeft === 0) return;
      const extraKeys = Math.min(limit, this.#extraKeysLeft);
      this.#extraKeysLeft -= extraKeys;
      this.#expire(replica, extraKeys);
    };
    const done = (result: ShardResult): void => {
      // Waiting for delivery bounds the number of queued messages.
      if (result.kind === 'reply' && !isGroupResult(result) && result.messages !== undefined) {
        void Promise.all(result.messages.map(this.#publish)).then(onFinished);
      } else onFinished();
    };
    for (const { ref } of expired) {
      const command = {
        name: PURGE_COMMAND.name,
        database: ref.database,
        args: [fromByteKey(ref.key)],
      };
      replica.write({
        work: commandRequest(command),
        requestId: null,
        deadline: Infinity as MonoMs,
        done,
      });
    }
  }

  #expire(replica: Replica, maxKeys?: number): void {
    const { stateMachine, group } = replica;
    if (!replica.isLeader || replica.unavailable || stateMachine === null) return;
    if (isFrozen(stateMachine) || this.#busy.has(group)) return;
    const now = this.#context.clusterClock.now();
    const next = stateMachine.state.nextExpiry();
    if (next === null || next > now) return;
    if (stateMachine.locks.isRestoringAny(stateMachine.state.descriptor.range)) return;
    this.#busy.add(group);
    const limit = maxKeys ?? limitShare(EXPIRY_BATCH, stateMachine.state.descriptor.range);
    stateMachine.state.findExpired(now, limit).then(
      (expired) => this.#purge(replica, expired, limit),
      (error: unknown) => {
        this.#busy.delete(group);
        // Too many concurrent scans, or a snapshot replaced the data. The next tick retries.
        if (error instanceof RkvError && error.kind === 'refused') return;
        replica.fail(error);
      },
    );
  }
}
