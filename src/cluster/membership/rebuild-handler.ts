/**
 * Answers a member that has a damaged store, and asks during its start whether it may discard the store
 * and rebuild it from snapshots. The member is not a peer at that point, so it asks through the join
 * protocol. Its side of the exchange is `prepareStore`.
 *
 * The member keeps its node ID, its replica IDs and its WAL. That is safe on two conditions:
 *
 * 1. The WAL still has every entry that the member has acknowledged (`findTruncatedLog`).
 * 2. Other nodes have a good copy of everything in the store (`findRebuildBlocker`).
 *
 * @see docs/internals/repair.md#damaged-stores
 */

import { nodeId } from '../../shard/ids.js';
import type { ClusterMetadata } from '../metadata/cluster-metadata.js';
import { readLatestMetadata } from '../metadata/linearizable-read.js';
import { collectReports } from '../status/collect-reports.js';
import type { GroupReport } from '../status/reports.js';
import type { JoinResponse, LogEnd, MemberRequest } from './join-protocol.js';
import { type MemberContext, membershipResponse, refuse } from './join-responses.js';
import { findRebuildBlocker } from './rebuild-approval.js';

/** For reading the metadata, and for collecting the reports. */
const STEP_TIMEOUT_MS = 2_000;

type HardStates = NonNullable<MemberRequest['hardStates']>;

/**
 * Tells a member whether it may set its store aside.
 *
 * @param logs - The last index of each Raft log in the member's WAL.
 * @param hardStates - The term and commit index of each of `logs`, in the same order.
 * @returns The membership, which is an approval unless it has a `rebuildBlocker`. A refusal with
 *   `CORRUPT` if waiting cannot help, because the disk is not a member's or its WAL has lost entries.
 * @throws {RkvError} `NO_LEADER` if this node does not know the disk, and cannot read newer metadata.
 */
export async function handleRebuildRequest(
  cluster: MemberContext,
  diskId: string,
  logs: readonly LogEnd[],
  hardStates: HardStates,
): Promise<JoinResponse> {
  // The metadata lacks the disk ID of a founding node until that has registered.
  const findMember = ({ nodes }: ClusterMetadata) =>
    nodes.find(
      (node) =>
        (node.diskId ?? cluster.dataDir.peerBoot(nodeId(node.id))?.diskId) === diskId &&
        node.lifecycle !== 'lost',
    );
  // The local copy comes first, because the metadata group may have no quorum until the member is back.
  const metadata = findMember(cluster.meta.metadata)
    ? cluster.meta.metadata
    : await readLatestMetadata(cluster, STEP_TIMEOUT_MS);
  const member = findMember(metadata);
  if (member === undefined)
    return refuse('CORRUPT', 'this data directory is not a member of the cluster');

  const reports = await collectReports(cluster, STEP_TIMEOUT_MS);
  const groupReports = [...reports.values()].flatMap(({ groups }) => groups);
  const truncated = findTruncatedLog(member.id, logs, hardStates, groupReports);
  if (truncated !== null)
    return refuse('CORRUPT', `the log of group ${truncated} has lost acknowledged entries`);

  const response = membershipResponse(cluster, member.id, false);
  if (response.kind !== 'member') return response;
  const replicas = logs.map(([group, , lastIndex], i) => ({
    group,
    commit: hardStates[i]?.commit ?? lastIndex,
    isServing: false,
  }));
  const request = { node: member.id, isStoreOpen: false, replicas };
  const rebuildBlocker = findRebuildBlocker(request, reports, metadata);
  if (rebuildBlocker === null) return response;
  return { ...response, member: { ...response.member, rebuildBlocker } };
}

/**
 * Returns a group whose log on the member has lost acknowledged entries, or null.
 *
 * A starting node normally notices a truncated WAL by comparing it with its store. With a damaged store
 * it cannot, but the leaders remember what it has acknowledged. If the leader of shard 5 has a match
 * index of 100 for node 3, and node 3's log ends at 90, ten entries are lost.
 *
 * A leader from an earlier term than the member's proves nothing:
 *
 * 1. Node 1 leads in term 7, and node 3 acknowledges its entries up to 100. They are not committed.
 * 2. Node 1 is deposed without noticing. The leader of term 8 replaces those entries with fewer of its
 *    own, so node 3's log rightly ends at 90.
 * 3. Node 1 still reports a match index of 100.
 */
function findTruncatedLog(
  memberId: number,
  logs: readonly LogEnd[],
  hardStates: HardStates,
  reports: readonly GroupReport[],
): number | null {
  for (const { group, term, members, progress } of reports) {
    const replicaId = members.find(({ node }) => node === memberId)?.replica;
    // Only a leader's report has `progress`.
    const acknowledged = progress.find(({ replica }) => replica === replicaId)?.match ?? 0;
    const at = logs.findIndex(([id, replica]) => id === group && replica === replicaId);
    const [, , lastIndex = 0] = logs[at] ?? [];
    const isFromEarlierTerm = term < (hardStates[at]?.term ?? 0);
    if (!isFromEarlierTerm && lastIndex < acknowledged) return group;
  }
  return null;
}
