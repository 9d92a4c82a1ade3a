/**
 * The last step of a node's way out. Its shards have left it by then (a drain is a job); what is
 * left is its vote in the meta group, without which the others must be able to decide.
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
 * A shard that has come to the node by a change which the catalogue has not heard of yet: with one
 * copy of each shard it is the only one. Who does not answer has got nothing of late.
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

/** Resolves when the cluster has no such node any more, also when it had none before. */
export async function removeNode(
  parts: DepartureParts,
  id: number,
  timeoutMs: number,
): Promise<void> {
  const { clock, host, metaClient } = parts;
  const deadline = clock.monotonic() + timeoutMs;
  const votes = (): boolean => {
    const members = host.replicas.get(META_GROUP)?.descriptor.members;
    // Who has no replica of the group yet cannot tell.
    if (members === undefined || members.length === 0) return true;
    return members.some(
      ({ node, role, outgoing }) => node === id && (role === 'voter' || outgoing === 'voter'),
    );
  };
  const obstacle = async (): Promise<{ readonly why: string; readonly hint: string } | null> => {
    if (votes()) {
      const hint = 'ask again: another node takes its place as soon as it has caught up';
      return { why: 'still votes in the meta group', hint };
    }
    // Half of the time stays for the removal itself.
    const patience = Math.max(POLL_MS, (deadline - clock.monotonic()) / 2);
    const shard = await newcomer(parts, id, patience);
    if (shard === undefined) return null;
    return { why: `has just got shard ${shard}`, hint: 'ask again: the shard leaves it, too' };
  };
  // Its drain may have ended a moment ago, which this node has not heard yet.
  const known = findNode(await confirmedMetadata(parts, timeoutMs), id);
  if (known?.lifecycle === 'serving') {
    throw new RkvError('CONFLICT', `node ${id} serves: its replicas have to leave it first`, {
      hint: `rkv node drain ${id}`,
    });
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
