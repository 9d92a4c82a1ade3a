/** Cordons and uncordons a node, for the admin API. See docs/internals/sharding.md. */

import { groupName } from '../../api/status.js';
import type { ClusterContext } from '../../cluster/context.js';
import { findMerge } from '../../cluster/jobs/merges.js';
import { findNode, isCordoned } from '../../cluster/metadata/cluster-metadata.js';
import { readLatestMetadata } from '../../cluster/metadata/linearizable-read.js';
import { accepted } from '../../cluster/metadata/meta-client.js';
import { shardsOnOrMovingTo } from '../../cluster/metadata/shards.js';
import { collectReports } from '../../cluster/status/collect-reports.js';
import { clusterStatus } from '../../cluster/status/reports.js';
import {
  type Blocker,
  findDependentGroup,
  groupsWithVoter,
  type PlannedStop,
} from '../../cluster/status/stop-safety.js';
import { sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { nodeId } from '../../shard/ids.js';

const POLL_MS = 200;

/**
 * Cordons the node, and waits until it is safe to stop. Idempotent.
 *
 * @throws {RkvError} `CONFLICT` if a group depends on the node, which changes nothing.
 *   `OUTCOME_UNKNOWN` if the handover is unfinished after `timeoutMs`, which leaves the cordon set.
 */
export async function cordonNode(
  cluster: ClusterContext,
  node: number,
  timeoutMs: number,
): Promise<void> {
  const { clock } = cluster;
  const deadline = clock.monotonic() + timeoutMs;
  await checkAndCordon(cluster, node, deadline);
  let blocker: Blocker = { reason: 'the metadata group has no leader', hint: 'rkv status' };
  do {
    // The metadata group changes its leader too, so a failed read is repeated.
    const observed = await observe(cluster, node, deadline).catch((error) =>
      cluster.errors.tolerate('cannot check the progress of a cordon', error),
    );
    if (observed !== null) {
      if (!isCordoned(observed.metadata, node))
        throw new RkvError('CONFLICT', `another request has uncordoned node ${node}`);
      const found = findDependentGroup(observed) ?? findPendingHandover(observed);
      if (found === null) return;
      blocker = found;
    }
    await sleep(clock, POLL_MS);
  } while (clock.monotonic() + POLL_MS < deadline);
  const message = `node ${node} is cordoned, but ${blocker.reason}`;
  throw new RkvError('OUTCOME_UNKNOWN', message, { hint: blocker.hint });
}

/** Does not wait for leaders to return, since only pins and the balancer decide whether they do. */
export async function uncordonNode(
  cluster: ClusterContext,
  node: number,
  timeoutMs: number,
): Promise<void> {
  const { clock, metaClient } = cluster;
  const deadline = clock.monotonic() + timeoutMs;
  if (!isCordoned(await readMetadataWithNode(cluster, node, deadline), node)) return;
  accepted(await metaClient.propose({ op: 'uncordon-node', node }, deadline - clock.monotonic()));
}

async function checkAndCordon(cluster: ClusterContext, node: number, deadline: number) {
  const { clock, metaClient, options } = cluster;
  // Healthy followers are briefly not replicating after a change of leader.
  const refuseAt = Math.min(clock.monotonic() + options.electionMs, deadline - 2 * POLL_MS);
  for (;;) {
    const observed = await observe(cluster, node, deadline);
    const { cordonedNodes: ifCordoned = [] } = observed.metadata;
    const blocker = findDependentGroup(observed);
    if (blocker === null) {
      const command = { op: 'cordon-node', node, ifCordoned } as const;
      const reply = await metaClient.propose(command, deadline - clock.monotonic());
      if (reply.ok) return;
      if (reply.code !== 'CONDITION_FALSE') throw new RkvError(reply.code, reply.message);
    } else if (clock.monotonic() >= refuseAt) {
      const message = `node ${node} is not safe to stop: ${blocker.reason}`;
      throw new RkvError('CONFLICT', message, { hint: blocker.hint });
    }
    await sleep(clock, POLL_MS);
  }
}

async function readMetadataWithNode(cluster: ClusterContext, node: number, deadline: number) {
  const metadata = await readLatestMetadata(cluster, deadline - cluster.clock.monotonic());
  if (findNode(metadata, node) === undefined)
    throw new RkvError('NOT_FOUND', `there is no node ${node}`);
  return metadata;
}

async function observe(
  cluster: ClusterContext,
  node: number,
  deadline: number,
): Promise<PlannedStop> {
  const { clock, clusterId, options, raftStore } = cluster;
  const metadata = await readMetadataWithNode(cluster, node, deadline);
  const remainingMs = Math.max(POLL_MS, deadline - clock.monotonic());
  const reports = await collectReports(cluster, Math.min(options.electionMs, remainingMs));
  const isReachable = raftStore.heartbeats.isAlive(nodeId(node));
  const status = clusterStatus(clusterId, metadata, reports);
  return { node, isReachable, metadata, status, reports };
}

function findPendingHandover(observed: PlannedStop): Blocker | null {
  const { node, metadata, status } = observed;
  const hint = `rkv node cordon ${node} again, to keep waiting`;
  // A node that is cut off reports no leaderships, so another node must claim each of them.
  const led = groupsWithVoter(observed).find(({ leader }) => leader === null || leader === node);
  if (led !== undefined) return { reason: `no other node leads ${groupName(led.id)} yet`, hint };

  const hasOtherMaster = status.nodes.some(
    ({ id, state, addresses }) => state === 'up' && addresses.redis && !isCordoned(metadata, id),
  );
  if (metadata.sentinelMaster?.node === node && hasOtherMaster)
    return { reason: 'it is still the Sentinel master', hint };

  // A move changes the quorum that was checked, and a merge blocks writes until every replica responds.
  const changing = shardsOnOrMovingTo(metadata, node).find(
    ({ id, desired }) => desired !== null || findMerge(metadata, id) !== undefined,
  );
  if (changing === undefined) return null;
  return { reason: `a job is still moving or merging shard ${changing.id}`, hint };
}
