/**
 * Verifies stored records against their digests in the background, at a limited rate: shortly after
 * startup, and then periodically. A mismatch quarantines the replica.
 */

import { type PeriodicTask, repeat } from '../common/clock.js';
import type { RaftStore } from '../raftstore/raft-store.js';
import type { GroupId } from '../shard/ids.js';
import { isStoreCorruption, StoreFailed } from '../storage/engine/ordered-store.js';
import type { NodeState } from '../storage/store/node-state.js';
import type { NodeContext } from './context.js';

const INITIAL_DELAY_MS = 2_000;
const INTERVAL_MS = 60 * 60 * 1000;

export function startScrubber(
  context: NodeContext,
  raftStore: RaftStore,
  state: NodeState,
): PeriodicTask {
  const { clock, logger, failure, nodeOptions } = context;

  async function round(task: PeriodicTask): Promise<number> {
    for (const replica of [...raftStore.replicas.values()]) {
      if (task.isStopped) break;
      if (!replica.quarantined && replica.stateMachine !== null) await scrub(replica.group, task);
    }
    return INTERVAL_MS;
  }

  /** The store reports mismatches through its `onCorrupt` hook, which quarantines the replica. */
  async function scrub(group: GroupId, task: PeriodicTask): Promise<void> {
    const bytesPerSecond = nodeOptions.options.scrubBytesPerSecond;
    try {
      const result = await state.scrub(group, { bytesPerSecond, stopped: () => task.isStopped });
      logger.debug(
        { group, rows: result.records, bytes: result.bytes, wrong: result.problem },
        'scrubbed',
      );
    } catch (error) {
      if (isStoreCorruption(error)) {
        logger.error({ group, error: String(error) }, 'the scrubber found a damaged table');
        // Only a new store repairs this, which takes a restart. That must not cost a quorum.
        if (isDispensable(raftStore)) failure.report(error);
        return;
      }
      if (error instanceof StoreFailed && !task.isStopped) {
        logger.error({ group, error: String(error) }, 'the scrubber cannot read the store');
        return;
      }
      // The replica may have been removed or replaced during the scrub.
      logger.debug({ group, error: String(error) }, 'scrub ended early');
    }
  }

  return repeat(clock, round, INITIAL_DELAY_MS);
}

/** Whether every local group has a quorum of live voters on other nodes. */
const isDispensable = ({ replicas, heartbeats, node: self }: RaftStore): boolean =>
  [...replicas.values()].every(({ descriptor }) => {
    const voters = descriptor.members.filter(({ role }) => role === 'voter');
    const others = voters.filter(({ node }) => node !== self && heartbeats.isAlive(node));
    return 2 * others.length > voters.length;
  });
