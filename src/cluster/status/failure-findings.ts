/** Findings about failed or failing nodes, disks, links and replicas. */

import { BLOCK_INDEX_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import {
  type ClusterStatus,
  type Finding,
  groupName,
  type MemberStatus,
  type NodeStatus,
  type ShardStatus,
} from '../../api/status.js';
import { mayVote } from '../metadata/cluster-metadata.js';
import { includesNode } from '../metadata/shards.js';
import {
  aboutNodes,
  conditionsOf,
  type Observations,
  seconds,
  stoppedBalancer,
  subject,
  votersOf,
} from './observations.js';

const MAX_NAMED_GROUPS = 5;
/** Far above any SSD or network volume, so that a burst of large writes does not reach it. */
const SLOW_SYNC_MS = 100;
const LONG_COMMAND_MS = 1000;
/** As for the alert RkvCertificateExpiring. */
const CERTIFICATE_NOTICE_MS = 14 * 24 * 3_600_000;

export const failureFindings = (observed: Observations): Finding[] => [
  ...leaderlessGroups(observed),
  ...unknownTime(observed),
  ...unhealthyReplicas(observed),
  ...indexProblems(observed),
  ...observed.status.nodes.flatMap((node) =>
    [
      ...reachability(node, observed),
      ...diskProblems(node, observed),
      ...requestProblems(node, observed),
      ...setupProblems(node, observed),
    ].map((finding) => ({ ...finding, nodes: [node.id] })),
  ),
  ...blockedRequests(observed),
  ...underReplicated(observed),
];

type NodeFindings = Iterable<Omit<Finding, 'nodes'>>;

const missingVoters = (group: ShardStatus) =>
  votersOf(group).filter(({ state }) => state === 'down');
const nodesOf = (members: readonly MemberStatus[], { status }: Observations): NodeStatus[] =>
  status.nodes.filter(({ id }) => includesNode(members, id));

function groupNames(groups: readonly ShardStatus[]): string {
  const named = groups.slice(0, MAX_NAMED_GROUPS).map(({ id }) => groupName(id));
  const omitted = groups.length - named.length;
  return named.join(', ') + (omitted > 0 ? ` and ${omitted} more` : '');
}

function leaderlessGroups(observed: Observations): Finding[] {
  const { meta, shards } = observed.status;
  const leaderless = [meta, ...shards].filter(({ leader }) => leader === null);
  // A node that responds may just not have created its replica yet, as after a split.
  const silentVoters = (group: ShardStatus) =>
    missingVoters(group).filter(({ node }) => !observed.reports.has(node));
  const lost = leaderless.filter(
    (group) => 2 * silentVoters(group).length >= votersOf(group).length,
  );
  const electing = leaderless.filter((group) => !lost.includes(group));
  const missing = nodesOf(lost.flatMap(silentVoters), observed);
  return [
    ...aboutNodes(missing, {
      kind: 'quorum-lost',
      summary: `${subject(missing, 'does', 'do')} not respond, which leaves no quorum for ${groupNames(lost)}.`,
      remedy:
        'Start the missing nodes or repair the network, which loses nothing. If they are running, ask them with `rkv status --endpoints HOST:GRPC` (`--wide` lists the ports), because this node may be the one that is cut off. ' +
        'Only if their disks are gone for good, stop all nodes and run `rkv recover plan DIR... --out FILE`, or restore a backup. Both can lose writes.',
    }),
    ...aboutNodes(nodesOf(electing.flatMap(votersOf), observed), {
      kind: 'no-leader',
      summary: `There is no leader for ${groupNames(electing)}, although most voters respond.`,
      remedy:
        'An election takes a few seconds. If this lasts, resolve the findings about disks, replicas and links.',
    }),
  ];
}

function unknownTime(observed: Observations): Finding[] {
  const waiting = observed.status.nodes.filter(
    (node) => conditionsOf(node, observed).missingClocks,
  );
  return aboutNodes(waiting, {
    kind: 'time-unknown',
    summary: `${subject(waiting, 'waits', 'wait')} for more clocks, because fewer than half of the voting nodes cannot tell how long the cluster was down.`,
    remedy:
      'Start at least half of the voting nodes. Only if the others are gone for good, stop all nodes and run `rkv recover plan DIR... --out FILE`.',
  });
}

function unhealthyReplicas(observed: Observations): Finding[] {
  const { meta, shards } = observed.status;
  const find = (matches: (member: MemberStatus, group: ShardStatus) => boolean) => {
    const matching = (group: ShardStatus) =>
      group.members.filter((member) => matches(member, group));
    const groups = [meta, ...shards].filter((group) => matching(group).length > 0);
    return { nodes: nodesOf(groups.flatMap(matching), observed), groups: groupNames(groups) };
  };
  const halted = find(({ applyFailure }) => applyFailure !== undefined);
  const damaged = find(({ quarantined, applyFailure }) => quarantined === true && !applyFailure);
  const behind = find(
    ({ node, state, quarantined }, { leader }) =>
      leader !== null && state !== 'replicate' && !quarantined && observed.reports.has(node),
  );
  return [
    ...aboutNodes(halted.nodes, {
      kind: 'replica-halted',
      summary: `${subject(halted.nodes, 'has', 'have')} halted at a log entry of ${halted.groups} that cannot be applied.`,
      remedy:
        'Keep the data directories. Restart with a fixed rkv to lose nothing, or stop all nodes and run `rkv recover plan DIR... --out FILE`.',
    }),
    ...aboutNodes(damaged.nodes, {
      kind: 'replica-quarantined',
      summary: `${subject(damaged.nodes, 'has', 'have')} a damaged replica of ${damaged.groups}.`,
      remedy:
        "It is rebuilt from a healthy replica. Without one, restore a backup. The node's log gives the reason; check its disk and memory.",
    }),
    ...aboutNodes(behind.nodes, {
      kind: 'replica-catching-up',
      summary: `${subject(behind.nodes, 'is', 'are')} catching up on ${behind.groups}.`,
      remedy: 'Run `rkv health --wait 5m` before you stop another node.',
    }),
  ];
}

/** Names no index, because every user sees the findings. */
function indexProblems({ status, reports }: Observations): Finding[] {
  const repaired = status.nodes.filter(({ id }) => reports.get(id)?.indexes?.hasRecentRepair);
  const paused = status.nodes.filter(({ id }) => reports.get(id)?.indexes?.isBackfillPaused);
  return [
    ...unavailableIndexes(status),
    ...aboutNodes(repaired, {
      kind: 'index-repaired',
      summary: `${subject(repaired, 'has', 'have')} recently found damage in an index.`,
      remedy:
        "The index is rebuilt from the keys. Check the node's disk and memory. If several nodes are affected, report a bug.",
    }),
    ...aboutNodes(paused, {
      kind: 'index-paused',
      summary: `${subject(paused, 'has', 'have')} too little disk space to finish filling an index.`,
      remedy: 'Grow the volume, delete keys, or drop an index. Filling resumes by itself.',
    }),
  ];
}

function unavailableIndexes({ cluster, indexes = [], shards }: ClusterStatus): Finding[] {
  // A shard without a leader has its own finding, and is the reason why an index lacks its report.
  if (shards.some(({ state }) => state === 'no-leader')) return [];
  const waiting = indexes.filter(({ state }) => state !== 'ready');
  if (waiting.length === 0) return [];
  const percent = Math.floor(100 * Math.min(...waiting.map(({ progress }) => progress)));
  const subject = waiting.length === 1 ? 'An index' : `${waiting.length} indexes`;
  return [
    {
      kind: 'index-unavailable',
      nodes: [...new Set(waiting.flatMap(({ fillingNodes }) => fillingNodes))].sort(
        (a, b) => a - b,
      ),
      summary: `${subject} cannot answer queries until filled (${percent}% done).`,
      remedy:
        cluster.version < BLOCK_INDEX_CLUSTER_VERSION
          ? `Filling starts at cluster version ${BLOCK_INDEX_CLUSTER_VERSION}. Finish the upgrade, or roll it back.`
          : 'To wait for that, run `rkv health --indexes --wait 30m`.',
    },
  ];
}

function* reachability(node: NodeStatus, observed: Observations): NodeFindings {
  const { id, state } = node;
  if (state === 'down')
    yield {
      kind: 'node-down',
      summary: `Node ${id} is down.`,
      // Membership changes need a quorum.
      remedy: [observed.status.meta, ...observed.status.shards].some(
        ({ leader }) => leader === null,
      )
        ? 'Read the end of its log, and start it.'
        : `Read the end of its log, and start it. If its disk is lost, run \`rkv node replace ${id}\`. If it will not return, add another and run \`rkv node remove ${id}\`.`,
    };
  if (state === 'joining')
    yield {
      kind: 'replacement-missing',
      summary: `Node ${id} is being replaced, and has not joined with a new disk.`,
      remedy: `Start it with an empty data directory and \`--node-id ${id} --join ADDRESS\`.`,
    };
  const { silentPeers = [] } = conditionsOf(node, observed);
  const running = silentPeers.filter((peer) => observed.reports.has(peer));
  if (running.length > 0)
    yield {
      kind: 'peer-unreachable',
      summary: `Node ${id} gets no heartbeats from running ${running.length === 1 ? 'node' : 'nodes'} ${running.join(', ')}.`,
      remedy: 'Check `--advertise-peer`, and that the peer ports are open in both directions.',
    };
}

function* diskProblems(node: NodeStatus, observed: Observations): NodeFindings {
  const { id, nearlyFull, slow } = node;
  const { isDiskStalled, meanSyncMs = 0 } = conditionsOf(node, observed);
  const damage = observed.reports.get(id)?.storeDamage;
  if (damage)
    yield {
      kind: 'store-damaged',
      summary: `The store of node ${id} is ${damage.kind}, and is not being rebuilt yet: ${damage.blocker}.`,
      remedy:
        'Start any node that is down; the rebuild then needs no command. If no intact copy is left, keep the data directories and see "A damaged store" in the recovery guide.',
    };
  if (nearlyFull)
    yield {
      kind: 'disk-full',
      summary: `Node ${id} is out of disk space, and rejects writes that add data.`,
      remedy: 'Grow the volume or delete keys. Never delete files from the data directory.',
    };
  if (isDiskStalled)
    yield {
      kind: 'disk-stalled',
      summary: `Node ${id} has a disk write that does not complete.`,
      remedy: `Check the kernel log and the volume. If the device has failed, stop the node and run \`rkv node replace ${id}\`.`,
    };
  // `slow` compares a node with its peers, and so misses a single node, or disks that are all slow.
  else if (meanSyncMs >= SLOW_SYNC_MS && slow?.cause !== 'disk')
    yield {
      kind: 'slow-sync',
      summary: `Node ${id} takes ${Math.round(meanSyncMs)} ms per disk sync. Every write waits for a sync on most of its replicas.`,
      remedy: 'Look for other users of its disk or an exhausted IOPS quota, or use a faster disk.',
    };
}

function* requestProblems(node: NodeStatus, observed: Observations): NodeFindings {
  const { shedPerSecond = 0, oldestCommand: command } = conditionsOf(node, observed);
  if (command && command.ageMs >= LONG_COMMAND_MS)
    yield {
      kind: 'long-command',
      summary: `Node ${node.id} has been running ${command.name.toUpperCase()} for ${seconds(command.ageMs)}. Requests for the keys that it has locked may wait.`,
      remedy: `See it with \`rkv command list\`. \`rkv command cancel ${node.id}-${command.id}\` stops it and discards its writes.`,
    };
  if (shedPerSecond > 0)
    yield {
      kind: 'shedding-load',
      summary: `Node ${node.id} refuses ${shedPerSecond} requests per second because of overload.`,
      remedy:
        'Find the source with `rkv shard list --hot` and `rkv slowlog`. Make clients back off, or add capacity.',
    };
}

/** `long-command` misses a recurring command between its runs. */
function blockedRequests(observed: Observations): Finding[] {
  const nodes = observed.status.nodes.filter(
    (node) => conditionsOf(node, observed).hasBlockedRequests,
  );
  return aboutNodes(nodes, {
    kind: 'blocked-requests',
    summary: `${subject(nodes, 'has', 'have')} had requests wait for a long script, transaction or command in the last minute.`,
    remedy:
      'Find it among the slowest entries of `rkv slowlog`, or in `rkv command list` if it still runs, and make it shorter.',
  });
}

function* setupProblems(node: NodeStatus, observed: Observations): NodeFindings {
  const { id, clockSkewMs } = node;
  const { tls, ignoredSettings = [] } = conditionsOf(node, observed);
  if (clockSkewMs !== undefined)
    yield {
      kind: 'clock-skew',
      summary: `The clock of node ${id} is off by ${seconds(Math.abs(clockSkewMs))}. Key expiry relies on most clocks being right.`,
      remedy: 'Repair time synchronization on its host, while the cluster is running.',
    };
  if (tls && tls.expiresAt - observed.now < CERTIFICATE_NOTICE_MS)
    yield {
      kind: 'certificate-expiring',
      summary: `The certificate of node ${id}, or its CA, is valid only until ${new Date(tls.expiresAt).toISOString()}.`,
      remedy: 'Replace the files with renewed ones. No restart is needed.',
    };
  if (tls?.hasReloadFailed)
    yield {
      kind: 'tls-reload-failed',
      summary: `Node ${id} has invalid TLS files. It uses its previous certificate, but would not start again.`,
      remedy: 'Repair the files. The log line "TLS reload failed" gives the reason.',
    };
  if (ignoredSettings.length > 0)
    yield {
      kind: 'setting-ignored',
      summary: `Node ${id} ignores the cluster's value of ${ignoredSettings.join(', ')}.`,
      remedy: `\`rkv config get\` gives the reason. Set another value, or run \`rkv config reset ${ignoredSettings.join(' ')}\`.`,
    };
}

function underReplicated(observed: Observations): Finding[] {
  const { nodes, removedNodes, replicationFactor } = observed.metadata;
  // A cluster that has only ever had one node is not meant to survive its failure.
  if (nodes.length + removedNodes.length === 1) return [];
  const shards = observed.status.shards.filter(
    (shard) => votersOf(shard).length < replicationFactor,
  );
  const voting = nodes.filter((node) => mayVote(node) && node.lifecycle !== 'draining');
  return aboutNodes(nodesOf(shards.flatMap(votersOf), observed), {
    kind: 'under-replicated',
    summary: `There are fewer than ${replicationFactor} voting replicas of ${groupNames(shards)}, so fewer failures are tolerated.`,
    remedy:
      voting.length < replicationFactor
        ? `Add nodes until ${replicationFactor} can vote.`
        : (stoppedBalancer(observed) ??
          'Replicas are added once enough nodes are up. `rkv job list` shows the progress.'),
  });
}
