/** Whether every group could still accept writes without a node. Shared by cordons and the status. */

import { groupName, type MemberStatus, type ShardStatus } from '../../api/status.js';
import { isCordoned } from '../metadata/cluster-metadata.js';
import { includesNode } from '../metadata/shards.js';
import { type Observations, votersOf } from './observations.js';

/** The cluster at one moment, with the node that is to be stopped. */
export interface PlannedStop extends Pick<Observations, 'status' | 'metadata' | 'reports'> {
  readonly node: number;
  /** Whether the observing node is in contact with it. */
  readonly isReachable: boolean;
}

/** Why the node is not safe to stop. */
export interface Blocker {
  readonly reason: string;
  readonly hint: string;
}

/** In a partial partition, a node that is silent here may still be in the quorum of another leader. */
const isAlive = ({ node, isReachable, reports }: PlannedStop): boolean =>
  isReachable ||
  [...reports.values()]
    .flatMap(({ groups }) => groups)
    .some(({ isLeader, members, progress }) => {
      const target = members.find((member) => member.node === node)?.replica;
      return (
        isLeader &&
        progress.some(({ replica, state }) => replica === target && state === 'replicate')
      );
    });

export const groupsWithVoter = ({ node, status }: PlannedStop): ShardStatus[] =>
  [...status.shards, status.meta].filter((group) => includesNode(votersOf(group), node));

/** Why a quorum cannot count on the voter, or null if it can. */
function findAbsence(
  { node, state, quarantined }: MemberStatus,
  { metadata, reports }: PlannedStop,
): Blocker | null {
  // A node with a stalled disk still counts as replicating, but acknowledges no entries.
  if (reports.get(node)?.conditions?.isDiskStalled)
    return { reason: `the disk of node ${node} is stalled`, hint: 'rkv status' };
  if (state !== 'replicate' || quarantined)
    return { reason: `node ${node} is down or catching up`, hint: 'rkv status' };
  // Checked last, since uncordoning helps only if the voter is otherwise healthy.
  if (isCordoned(metadata, node))
    return { reason: `node ${node} is cordoned`, hint: `rkv node uncordon ${node}` };
  return null;
}

/** Finds a group that could not accept writes if this node and all cordoned ones stopped. */
export function findDependentGroup(observed: PlannedStop): Blocker | null {
  const { node, status } = observed;
  // Stopping a node that is already down takes nothing away.
  if (!isAlive(observed)) return null;
  const fullNodes = status.nodes.flatMap(({ id, nearlyFull }) => (nearlyFull ? id : []));
  for (const group of groupsWithVoter(observed)) {
    const name = groupName(group.id);
    const voters = votersOf(group);
    const others = voters.filter((voter) => voter.node !== node);
    const healthy = others.filter((voter) => findAbsence(voter, observed) === null);
    if (2 * healthy.length <= voters.length) {
      const reason = `${name} would lose its quorum`;
      const [absence] = others.flatMap((voter) => findAbsence(voter, observed) ?? []);
      if (absence === undefined)
        return { reason, hint: `add nodes, or move its replicas with: rkv node drain ${node}` };
      return { reason: `${reason} while ${absence.reason}`, hint: absence.hint };
    }
    if (healthy.every((voter) => fullNodes.includes(voter.node)))
      return { reason: `the other voters of ${name} are low on disk space`, hint: 'rkv status' };
  }
  return null;
}
