/**
 * Verifies stored records against their digests in the background, at a limited rate. A mismatch
 * quarantines the replica.
 *
 * A small store is verified in full after startup and then hourly. A larger one is verified one
 * bucket at a time over a day, with no store view open in between. The position is a bucket number
 * for the entire node, so splits, merges and snapshots do not invalidate it.
 */

import { type PeriodicTask, repeat } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import { type BucketRange, contains } from '../../shard/descriptor.js';
import type { GroupId } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import { isStoreCorruption, StoreFailed } from '../../storage/engine/ordered-store.js';
import type { NodeState } from '../../storage/store/node-state.js';
import { scrubCost } from '../../storage/store/scrub.js';
import type { NodeContext } from '../context.js';

const INITIAL_DELAY_MS = 2_000;
const HOUR_MS = 60 * 60 * 1000;
const BUCKET_INTERVAL_MS = (24 * HOUR_MS) / BUCKETS;
/** The largest `scrubCost` of a small store. It takes 13 s at the default rate. */
const SMALL_STORE_BYTES = 64 * 1024 * 1024;

export function startScrubber(
  context: NodeContext,
  raftStore: RaftStore,
  state: NodeState,
): PeriodicTask {
  const { clock, logger, nodeOptions } = context;

  function round(task: PeriodicTask): Promise<number> {
    let cost = 0;
    for (const shard of state.shards) {
      const { keys, bytes } = shard.counts();
      cost += scrubCost(keys, bytes);
    }
    return cost <= SMALL_STORE_BYTES ? scrubAll(task) : scrubNextBucket(task);
  }

  async function scrubAll(task: PeriodicTask): Promise<number> {
    for (const replica of [...raftStore.replicas.values()]) {
      if (task.isStopped) break;
      if (!replica.quarantined && replica.stateMachine !== null) await scrub(replica.group, task);
    }
    return HOUR_MS;
  }

  async function scrubNextBucket(task: PeriodicTask): Promise<number> {
    const nextRoundAt = clock.monotonic() + BUCKET_INTERVAL_MS;
    const bucket = state.scrubPosition;
    const owners = state.shards
      .map(({ descriptor }) => descriptor)
      .filter(({ spans }) => spans.some(({ range }) => contains(range, bucket)));
    let isDone = true;
    for (const { shard } of owners) {
      if (task.isStopped || raftStore.replicas.get(shard)?.quarantined) continue;
      const outcome = await scrub(shard, task, { first: bucket, last: bucket });
      if (outcome === 'interrupted') isDone = false;
    }
    if (isDone && !task.isStopped) state.advanceScrubPosition();
    return Math.max(0, nextRoundAt - clock.monotonic());
  }

  /**
   * The store reports mismatches through its `onCorrupt` hook, which quarantines the replica.
   *
   * @returns `interrupted` if no bucket was finished because of low disk space, a shutdown or a change
   * of owner. Only then is a bucket retried: one that cannot be read must not hold up the others.
   */
  async function scrub(
    group: GroupId,
    task: PeriodicTask,
    buckets?: BucketRange,
  ): Promise<'finished' | 'interrupted' | 'failed'> {
    const bytesPerSecond = nodeOptions.options.scrubBytesPerSecond;
    const stopped = () => task.isStopped;
    try {
      const result = await state.scrub(group, { buckets, bytesPerSecond, stopped });
      logger.debug(
        { group, buckets, rows: result.records, bytes: result.bytes, wrong: result.problem },
        'scrubbed',
      );
      return result.buckets > 0 ? 'finished' : 'interrupted';
    } catch (error) {
      if (isStoreCorruption(error)) {
        logger.error({ group, error: String(error) }, 'the scrubber found a damaged table');
        return 'failed';
      }
      if (error instanceof StoreFailed && !task.isStopped) {
        logger.error({ group, error: String(error) }, 'the scrubber cannot read the store');
        return 'failed';
      }
      // The replica may have been removed or replaced during the scrub.
      logger.debug({ group, error: String(error) }, 'scrub ended early');
      return error instanceof RkvError && error.code === 'NOT_FOUND' ? 'interrupted' : 'failed';
    }
  }

  return repeat(clock, round, INITIAL_DELAY_MS);
}
