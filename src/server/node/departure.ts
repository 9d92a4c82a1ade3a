/**
 * The last step of decommissioning a node. A drain job has moved its shards away; this waits until
 * it is no longer a voter of the metadata group and then removes it.
 */

import { findNode, findShard } from '../../cluster/metadata/cluster-metadata.js';
import { sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { META_GROUP, nodeId } from '../../common/ids.js';
import { type ConfirmedParts, confirmedMetadata } from './confirmed.js';
import { type GatherParts, reportOf } from './gather.js';
import type { MetaClient } from './meta-client.js';

export interface DepartureParts extends ConfirmedParts, GatherParts {
  readonly metaClient: MetaClient;
}

const POLL_MS = 50;

/**
 * Finds a shard that has moved to the node but is not yet shown there in the metadata. With a
 * replication factor of 1, that replica is the only copy. An unresponsive node is assumed to have
 * none.
 */
async function newcomer(parts: DepartureParts, id: number, timeoutMs: number) {
  const found = (await reportOf(parts, nodeId(id), timeoutMs))?.groups.find(
    ({ group, members, membersEpoch }) => {
      const known = findShard(parts.meta.metadata, group);
      return known && membersEpoch > known.membersEpoch && members.some(({ node }) => node === id);
    },
  );
  return found?.group;
}

/** Resolves once the node is no longer a member. Idempotent. */
export async function removeNode(
  parts: DepartureParts,
  id: number,
  timeoutMs: number,
): Promise<void> {
  const { clock, host, metaClient } = parts;
  const deadline = clock.monotonic() + timeoutMs;
  const votes = (): boolean => {
    const members = host.replicas.get(META_GROUP)?.descriptor.members;
    // Without a local replica the members are unknown, so assume that it votes.
    if (members === undefined || members.length === 0) return true;
    return members.some(
      ({ node, role, outgoing }) => node === id && (role === 'voter' || outgoing === 'voter'),
    );
  };
  const obstacle = async (): Promise<{ readonly why: string; readonly hint: string } | null> => {
    if (votes()) {
      const hint = 'retry shortly: another node takes over its vote after catching up';
      return { why: 'still votes in the metadata group', hint };
    }
    // Reserve half of the remaining time for the removal itself.
    const patience = Math.max(POLL_MS, (deadline - clock.monotonic()) / 2);
    const shard = await newcomer(parts, id, patience);
    if (shard === undefined) return null;
    return {
      why: `has just received a replica of shard ${shard}`,
      hint: 'retry shortly: that replica will be drained too',
    };
  };
  // The local copy may not yet show a drain that has just finished.
  const known = findNode(await confirmedMetadata(parts, timeoutMs), id);
  if (known?.lifecycle === 'serving') {
    throw new RkvError(
      'CONFLICT',
      `cannot remove node ${id}: it is still serving and must be drained first`,
      {
        hint: `rkv node drain ${id}`,
      },
    );
  }
  while (known !== undefined) {
    const found = await obstacle();
    if (found === null) break;
    if (clock.monotonic() >= deadline) {
      throw new RkvError('NOT_READY', `node ${id} ${found.why}`, { hint: found.hint });
    }
    await sleep(clock, POLL_MS);
  }
  const left = Math.max(POLL_MS, deadline - clock.monotonic());
  const reply = await metaClient.propose({ op: 'remove-node', node: id }, left);
  if (!reply.ok) throw new RkvError(reply.code, reply.message);
}
