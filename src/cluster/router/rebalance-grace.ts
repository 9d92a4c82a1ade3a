/**
 * Gives requests more time while their shard is being rebalanced and keeps making progress.
 *
 * When a shard splits or changes its leader, a request waits in the old leader's queue, then for an
 * election, and then behind everything that has piled up at a leader whose code and caches are cold.
 * On saturated nodes, each of these waits takes seconds. A shard that is down neither elects a leader
 * nor replies, so its requests still fail after one timeout.
 *
 * @see docs/internals/sharding.md, "Rebalancing under load"
 */

import type { Clock } from '../../common/clock.js';
import type { MonoMs } from '../../common/time.js';
import type { Options } from '../../config/options.js';
import type { GroupId } from '../../shard/ids.js';

/** How long a shard counts as being rebalanced after it was reassigned. */
const SETTLE_MS = 30_000;
/** Bounds the wait of a request that is stuck while others succeed, or while leaders keep changing. */
const MAX_EXTRA_TIMEOUTS = 3;

interface ShardActivity {
  readonly group: GroupId;
  readonly reassignedAt: MonoMs;
  /** The last reassignment or reply. */
  progressAt: MonoMs;
  /** Whether a try has failed since `progressAt`. This tells an unresponsive shard from an idle one. */
  isFailing: boolean;
}

export class RebalanceGrace {
  readonly #clock: Clock;
  readonly #options: Pick<Options, 'requestTimeoutMs'>;
  readonly #groupOf: (bucket: number) => GroupId | undefined;
  readonly #shards = new Map<GroupId, ShardActivity>();
  #moving: ReadonlySet<number> = new Set();

  constructor(
    clock: Clock,
    options: Pick<Options, 'requestTimeoutMs'>,
    groupOf: (bucket: number) => GroupId | undefined,
  ) {
    this.#clock = clock;
    this.#options = options;
    this.#groupOf = groupOf;
  }

  /** Call when a shard has a new leader or a new range. */
  onReassigned(group: GroupId): void {
    const now = this.#clock.monotonic();
    this.#shards.set(group, { group, reassignedAt: now, progressAt: now, isFailing: false });
  }

  /** Sets the IDs of the shards whose replicas are being moved. */
  setMoving(shards: readonly number[]): void {
    this.#moving = new Set(shards);
  }

  /** Call when the bucket's shard has answered a request that needs a leader. */
  onReply(bucket: number): void {
    const shard = this.#shardOf(bucket);
    if (shard === undefined) return;
    shard.progressAt = this.#clock.monotonic();
    shard.isFailing = false;
  }

  /** Call when a try at the bucket's shard has timed out or must be repeated. */
  onFailedTry(bucket: number): void {
    const shard = this.#shardOf(bucket);
    if (shard !== undefined) shard.isFailing = true;
  }

  /**
   * Returns the request's current deadline. While any of its shards is being rebalanced, the timeout
   * counts from the latest progress of any of them. If some are failing, it counts from the progress of
   * the one that has been silent longest, so that a healthy shard cannot hide an outage.
   * `deadlineAfter` decides which requests this applies to.
   *
   * @param deadline - The request's deadline before any such extension.
   */
  deadline(deadline: MonoMs, targets: readonly { readonly bucket: number }[]): MonoMs {
    const now = this.#clock.monotonic();
    let isRebalancing = false;
    let progressAt = -Infinity;
    let failingSince = Infinity;
    for (const { bucket } of targets) {
      const shard = this.#shardOf(bucket);
      if (shard === undefined) return deadline;
      isRebalancing ||= now < shard.reassignedAt + SETTLE_MS || this.#moving.has(shard.group);
      progressAt = Math.max(progressAt, shard.progressAt);
      if (shard.isFailing) failingSince = Math.min(failingSince, shard.progressAt);
    }
    if (!isRebalancing) return deadline;
    const timeoutMs = this.#options.requestTimeoutMs;
    const latest = deadline + MAX_EXTRA_TIMEOUTS * timeoutMs;
    const restarted = Math.min(progressAt, failingSince) + timeoutMs;
    return Math.max(deadline, Math.min(restarted, latest)) as MonoMs;
  }

  #shardOf(bucket: number): ShardActivity | undefined {
    const group = this.#groupOf(bucket);
    return group === undefined ? undefined : this.#shards.get(group);
  }
}
