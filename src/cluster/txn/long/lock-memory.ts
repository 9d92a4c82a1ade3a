/** Checks that every node with replicas has the memory for a long command's locks. */

import { type ErrorCode, RkvError } from '../../../common/errors.js';
import type { MemoryBudget } from '../../../memory/budget.js';
import type { NodeId } from '../../../shard/ids.js';
import type { ClusterContext } from '../../context.js';
import { shardsOnOrMovingTo } from '../../metadata/shards.js';
import type { Messenger } from '../../peers/messenger.js';

/** About 15,000 short keys, so most commands need no check. */
export const LOCK_BYTES_PER_CHECK = 2 * 1024 * 1024;
/** A leader has a key in its grant, its proposed chunks and its applied chunks. */
const LEADER_COPIES = 3;
/** A node that does not answer in time is assumed to have room. */
const LOCK_CHECK_TIMEOUT_MS = 1000;

/** Takes the `lockMemory` of a command's keys so far, and returns the error of a node without room. */
export type LockCheck = (bytes: number) => Promise<RkvError | null>;

/**
 * Keeps the key locks of long commands within every node's budget. Replicas hold them in memory and
 * cannot refuse a log entry, so the coordinator asks before it adds more.
 */
export function defineLockCheck(
  messenger: Messenger,
  memory: MemoryBudget,
  meta: Pick<ClusterContext['meta'], 'metadata'>,
  livePeers: () => NodeId[],
): LockCheck {
  const ask = messenger.define(
    'checkLockMemory',
    'binary',
    (bytes: number): [ErrorCode, string] | null => {
      memory.refresh();
      // With the margin, a command that can never fit fails here, and not with a retryable lack of room.
      const neededBytes = (LEADER_COPIES + 1) * bytes;
      if (neededBytes <= memory.sharedBytes && memory.freeBytes >= LOCK_BYTES_PER_CHECK)
        return null;
      const subject = `on node ${messenger.node}, locking the keys`;
      const { code, message } = memory.refusal(subject, neededBytes);
      return [code, message];
    },
  );
  return async (bytes) => {
    const hasReplicas = (node: NodeId) => shardsOnOrMovingTo(meta.metadata, node).length > 0;
    const nodes = [messenger.node, ...livePeers().filter(hasReplicas)];
    const answers = await Promise.all(nodes.map((node) => ask(node, bytes, LOCK_CHECK_TIMEOUT_MS)));
    const refusal = answers.find((answer) => answer);
    return refusal ? new RkvError(...refusal) : null;
  };
}
