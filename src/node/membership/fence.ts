/**
 * Fences a node whose log cannot be reconciled with the cluster's: it stops, and its data directory
 * never starts again under the same replica IDs.
 *
 * @see docs/internals/repair.md#restored-disks
 */

import { groupName } from '../../api/status.js';
import type { NodeFence } from '../../cluster/membership/identity-file.js';
import { RkvError } from '../../common/errors.js';
import { CommitConflictError, LogRollbackError } from '../../raft/errors.js';
import type { GroupId, NodeId } from '../../shard/ids.js';
import type { NodeContext } from '../context.js';

/** The fix is part of the message, because a running node does not log hints. */
export function fencedNodeError(node: NodeId, { reason, conflictGroup }: NodeFence): RkvError {
  const replace = `run 'rkv node replace ${node}'`;
  const advice =
    conflictGroup === undefined
      ? `This data directory is an old copy, such as a restored snapshot. Start the node with its current directory, or ${replace} (without a quorum: 'rkv recover plan'). If this was the current directory, a copy has since run in its place: keep it, because it may hold writes that the cluster has lost`
      : `Acknowledged writes are missing from other nodes, probably after a disk was restored from a snapshot. To keep this node's writes, run 'rkv recover plan' on its directory; to discard them, ${replace}`;
  return new RkvError(
    'WRONG_IDENTITY',
    `node ${node} cannot rejoin: ${reason}. ${advice}. See "A disk restored from a snapshot" in the recovery guide`,
  );
}

/** Stops the replicas and fails the node. If `isPermanent`, also marks its data directory. */
export async function fenceNode(
  context: NodeContext,
  fenced: NodeFence,
  isPermanent = true,
): Promise<void> {
  const { self, dataDir, raftStore, failure, logger } = context;
  raftStore?.stop();
  if (isPermanent)
    await dataDir.update({ fenced }).catch((error: unknown) => {
      logger.error({ error: String(error) }, 'could not mark the directory; do not start it again');
    });
  failure.report(fencedNodeError(self, fenced));
}

/** Fences the node if the error calls for it, and otherwise just fails it. */
export function onRaftStoreFatal(context: NodeContext, error: unknown, group?: GroupId): void {
  const isConflict = error instanceof CommitConflictError;
  if (group !== undefined && (isConflict || error instanceof LogRollbackError)) {
    const reason = `in ${groupName(group)}, ${error.message}`;
    if (isConflict) void fenceNode(context, { reason, conflictGroup: group }, error.isProven);
    else void fenceNode(context, { reason });
  } else context.failure.report(error);
}
