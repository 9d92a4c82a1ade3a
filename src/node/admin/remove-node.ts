/** Removes a node from the cluster, for the admin API. */

import type { ClusterContext } from '../../cluster/context.js';
import { findNode, findShard } from '../../cluster/metadata/cluster-metadata.js';
import { isMetaVoter } from '../../cluster/metadata/desired-state.js';
import { readLatestMetadata } from '../../cluster/metadata/linearizable-read.js';
import { accepted } from '../../cluster/metadata/meta-client.js';
import { fetchReport } from '../../cluster/status/collect-reports.js';
import { sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { nodeId } from '../../shard/ids.js';

const REMOVAL_POLL_MS = 50;

/**
 * Finds a shard that has moved to the node but is not yet shown there in the metadata. With a
 * replication factor of 1, that replica is the only copy. An unresponsive node is assumed to have
 * none.
 */
async function findUnreportedShard(cluster: ClusterContext, id: number, timeoutMs: number) {
  const found = (await fetchReport(cluster, nodeId(id), timeoutMs))?.groups.find(
    ({ group, members, membersEpoch }) => {
      const known = findShard(cluster.meta.metadata, group);
      return known && membersEpoch > known.membersEpoch && members.some(({ node }) => node === id);
    },
  );
  return found?.group;
}

/**
 * The last step of decommissioning a node. A drain job has moved its shards away; this waits until
 * it is no longer a voter of the metadata group and then removes it. Idempotent.
 */
export async function removeNode(
  cluster: ClusterContext,
  id: number,
  timeoutMs: number,
): Promise<void> {
  const { clock, raftStore, metaClient } = cluster;
  const deadline = clock.monotonic() + timeoutMs;
  const findBlocker = async () => {
    if (isMetaVoter(raftStore, id)) {
      const hint = 'retry shortly: another node takes over its vote after catching up';
      return { reason: 'still votes in the metadata group', hint };
    }
    // Reserve half of the remaining time for the removal itself.
    const reportTimeoutMs = Math.max(REMOVAL_POLL_MS, (deadline - clock.monotonic()) / 2);
    const shard = await findUnreportedShard(cluster, id, reportTimeoutMs);
    if (shard === undefined) return null;
    const hint = 'retry shortly: that replica will be drained too';
    return { reason: `has just received a replica of shard ${shard}`, hint };
  };
  // The local copy may not yet show a drain that has just finished.
  const known = findNode(await readLatestMetadata(cluster, timeoutMs), id);
  if (known?.lifecycle === 'serving') {
    const message = `cannot remove node ${id}: it is still serving and must be drained first`;
    throw new RkvError('CONFLICT', message, { hint: `rkv node drain ${id}` });
  }
  while (known !== undefined) {
    const blocker = await findBlocker();
    if (blocker === null) break;
    if (clock.monotonic() >= deadline) {
      throw new RkvError('NOT_READY', `node ${id} ${blocker.reason}`, { hint: blocker.hint });
    }
    await sleep(clock, REMOVAL_POLL_MS);
  }
  const remainingMs = Math.max(REMOVAL_POLL_MS, deadline - clock.monotonic());
  accepted(await metaClient.propose({ op: 'remove-node', node: id }, remainingMs));
}
