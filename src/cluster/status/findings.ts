/**
 * Names what limits the cluster and what to do about it, for `rkv status` and the dashboard. It uses
 * the balancer's own tests of the workload, so that the advice agrees with what the balancer does.
 */

import {
  FINDING_SEVERITY,
  type Finding,
  type NodeStatus,
  type Slowness,
} from '../../api/status.js';
import { META_GROUP } from '../../shard/ids.js';
import {
  gainsFromSharding,
  hasHeadroom,
  isNearlyIdle,
  isSaturated,
  mostlySpansShards,
} from '../balancer/workload.js';
import { mayVote } from '../metadata/cluster-metadata.js';
import { sharesHost } from '../metadata/failure-domains.js';
import { includesNode } from '../metadata/shards.js';
import { backupFindings } from './backup-findings.js';
import { failureFindings } from './failure-findings.js';
import { ids, type Observations, stoppedBalancer, subject } from './observations.js';
import { procedureFindings } from './procedure-findings.js';
import type { NodeLoadReport, NodeReport } from './reports.js';

type MeasuredNode = NodeStatus & Pick<NodeReport, 'groups' | 'load'>;

/** Below this rate, a busy node is starting, compacting or copying, and limits no clients. */
const MIN_REQUESTS_PER_SECOND = 20;
/** A key is a bottleneck from this share of the commands that its node executes. */
const HOT_KEY_SHARE = 1 / 3;
/** Clients are concentrated on a node that receives this share of the cluster's requests. */
const ONE_NODE_SHARE = 2 / 3;
/** Shorter waits for a core also occur when a node is throttled just below its own CPU quota. */
const CONTENDED_WAIT_PERCENT = 30;
/** With shorter waits for its disk, a node would gain little from a faster one. */
const DISK_WAIT_PERCENT = 15;

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
const percent = (share: number): string => `${Math.min(100, Math.round(100 * share))}%`;
const requestRate = (load: NodeLoadReport): number => load.requests + load.followingRequests;

/** Names a quota below one core, because charts of CPU usage then look far from saturation. */
function atCpuLimit(nodes: readonly MeasuredNode[]): string {
  const [cores = 1, ...differing] = new Set(nodes.map(({ load }) => load.cpuCores));
  const quota = cores < 1 && differing.length === 0 ? ` of ${Number(cores.toFixed(2))} cores` : '';
  return `${subject(nodes, 'is at its', 'are at their')} CPU limit${quota}`;
}

/** Returns all findings, in the order in which to address them. */
export function diagnose(observed: Observations): Finding[] {
  const all = [
    ...failureFindings(observed),
    ...procedureFindings(observed),
    ...backupFindings(observed),
    ...capacityFindings(observed),
  ];
  return ['critical', 'warning', 'info'].flatMap((severity) =>
    all.filter(({ kind }) => FINDING_SEVERITY[kind] === severity),
  );
}

/** Slow nodes first, then bottlenecks, then placement. */
export const capacityFindings = (observed: Observations): Finding[] => [
  ...observed.status.nodes.flatMap(slowNode),
  ...observed.status.nodes.flatMap((node) => stockLevelDb(node, observed)),
  ...bottlenecks(observed),
  ...sharedHosts(observed),
  ...nodesWithoutReplicas(observed),
];

function slowNode({ id, slow }: NodeStatus): Finding[] {
  if (slow === undefined) return [];
  const { symptom, remedy } = explainSlowness(slow);
  const summary = `Node ${id} ${symptom}, against ${slow.peerDelayMs} ms on its peers. Leaders and reads avoid it.`;
  const kind = slow.cause === 'flapping' ? 'flapping-link' : (`slow-${slow.cause}` as const);
  return [{ kind, nodes: [id], summary, remedy }];
}

function explainSlowness({ cause, delayMs }: Slowness): { symptom: string; remedy: string } {
  switch (cause) {
    case 'disk':
      return {
        symptom: `took ${delayMs} ms per disk sync`,
        remedy: 'Look for other users of its disk, an exhausted IOPS quota or a failing device.',
      };
    case 'reads':
      return {
        symptom: `took ${delayMs} ms to read from its store`,
        remedy: 'Look for a failing device, or a volume that is still loading from a snapshot.',
      };
    case 'link':
      return {
        symptom: `took ${delayMs} ms longer than usual per network round trip`,
        remedy: 'Check its network. If the longer route is intended, restart the node.',
      };
    case 'flapping':
      return {
        symptom: `was cut off repeatedly, for ${delayMs} ms in total`,
        remedy: 'Check its cable, network interface and switch port.',
      };
    case 'cpu':
      return {
        symptom: `waited ${delayMs} ms per second for a core`,
        remedy: 'Raise its CPU quota, or move other programs off its machine.',
      };
  }
}

function stockLevelDb({ id }: NodeStatus, { reports }: Observations): Finding[] {
  if (reports.get(id)?.tables?.isPatched !== false) return [];
  return [
    {
      kind: 'stock-leveldb',
      nodes: [id],
      summary: `Node ${id} uses the stock LevelDB, which can return overwritten values from a damaged file.`,
      remedy:
        'For production, use the container image, or build rkv for this system with `npm run build -- --require-patch`.',
    },
  ];
}

function bottlenecks(observed: Observations): Finding[] {
  const nodes = observed.status.nodes.flatMap((node): MeasuredNode[] => {
    const report = observed.reports.get(node.id);
    return report === undefined ? [] : [{ ...node, groups: report.groups, load: report.load }];
  });
  if (sum(nodes.map(({ load }) => requestRate(load))) < MIN_REQUESTS_PER_SECOND) return [];
  return [...nodes.flatMap(diskBoundReads), ...cpuBottlenecks(nodes, observed)];
}

/** Reports a node that has CPU to spare, but spends nearly all of that time waiting for reads. */
function diskBoundReads({ id, load }: MeasuredNode): Finding[] {
  if (load.storeReads === undefined || isSaturated(load)) return [];
  const { diskWaitPercent, perSecond, meanMs } = load.storeReads;
  // If the main thread waits for a core, so do the threads that read.
  if (diskWaitPercent < Math.max(DISK_WAIT_PERCENT, load.waitPercent / 2)) return [];
  const occupiedPercent = load.cpuPercent + load.waitPercent + diskWaitPercent;
  if (!isSaturated({ ...load, cpuPercent: occupiedPercent })) return [];
  return [
    {
      kind: 'disk-bound-reads',
      nodes: [id],
      summary: `Node ${id} waits for its disk ${diskWaitPercent}% of the time, with ${perSecond} reads per second that take ${meanMs.toFixed(1)} ms on average.`,
      remedy:
        'Give it more memory or a disk with more IOPS, or add nodes and spread the reads with `rkv shard split N`.',
    },
  ];
}

function cpuBottlenecks(nodes: readonly MeasuredNode[], observed: Observations): Finding[] {
  const saturated = nodes.filter(({ load }) => isSaturated(load));
  if (saturated.length === 0) return cpuContention(nodes, observed);
  const causes = [
    ...saturated.flatMap(hotKey),
    ...saturated.flatMap((node) => clientsOnOneNode(node, nodes)),
    ...crossShardRequests(saturated, atCpuLimit(saturated), nodes, observed),
  ];
  const unexplained = saturated.filter(
    ({ id }) => !causes.some((cause) => cause.nodes.includes(id)),
  );
  const leads = ({ id }: NodeStatus) => observed.status.shards.some(({ leader }) => leader === id);
  return [
    ...causes,
    ...saturatedLeaders(unexplained.filter(leads), nodes, observed),
    ...saturatedNonLeaders(unexplained.filter((node) => !leads(node))),
  ];
}

function hotKey(node: MeasuredNode): Finding[] {
  const shards = node.groups.filter(({ group }) => group !== META_GROUP);
  const executed = sum(shards.map((it) => it.commandsPerSecond));
  // A node that mostly forwards is not limited by the few commands that it executes.
  const commands = Math.max(executed, requestRate(node.load));
  return shards.flatMap(({ group, hottest: [key] }): Finding[] => {
    if (key === undefined || key.requestsPerSecond < commands * HOT_KEY_SHARE) return [];
    return [
      {
        kind: 'hot-key',
        nodes: [node.id],
        summary: `${atCpuLimit([node])}, and ${percent(key.requestsPerSecond / commands)} of its commands use one key of shard ${group}.`,
        remedy:
          'A key cannot be split. Cache it in the clients, read it from followers, or spread its writes over several keys.',
        hotKey: key,
      },
    ];
  });
}

function clientsOnOneNode(node: MeasuredNode, nodes: readonly MeasuredNode[]): Finding[] {
  const share = node.load.requests / sum(nodes.map(({ load }) => requestRate(load)));
  if (nodes.length === 1 || share < ONE_NODE_SHARE) return [];
  return [
    {
      kind: 'clients-on-one-node',
      nodes: [node.id],
      summary: `${atCpuLimit([node])}, and clients send it ${percent(share)} of all requests.`,
      remedy:
        'Spread the connections over all nodes, or use a Redis Cluster client or the rkv client.',
    },
  ];
}

/** @param symptom - Says in what way the `busy` nodes lack CPU. */
function crossShardRequests(
  busy: readonly MeasuredNode[],
  symptom: string,
  nodes: readonly MeasuredNode[],
  { options }: Observations,
): Finding[] {
  const loads = nodes.map(({ load }) => load);
  if (nodes.length === 1 || gainsFromSharding(loads)) return [];
  const effect = mostlySpansShards(loads)
    ? 'Pipelines or multi-key commands span shards, which takes several times the CPU.'
    : 'The balancer does not split, because pipelines or multi-key commands would span shards.';
  const clientsFollow =
    sum(loads.map((load) => load.followingRequests)) > sum(loads.map((load) => load.requests));
  const forPipelines =
    options.redisOrder === 'slot' || clientsFollow
      ? ''
      : 'To gain from more nodes, use connection pools or a Redis Cluster client, or `rkv config set redisOrder slot` if pipelined commands on different keys may be reordered. ';
  return [
    {
      kind: 'cross-shard-requests',
      nodes: ids(busy),
      summary: `${symptom}. ${effect}`,
      remedy: `${forPipelines}Give keys that are used together the same hash tag.`,
    },
  ];
}

function saturatedLeaders(
  leaders: readonly MeasuredNode[],
  nodes: readonly MeasuredNode[],
  observed: Observations,
): Finding[] {
  if (leaders.length === 0) return [];
  return [
    {
      kind: 'saturated-leader',
      nodes: ids(leaders),
      summary: `${atCpuLimit(leaders)} as ${leaders.length === 1 ? 'a shard leader' : 'shard leaders'}.`,
      remedy: leaderRemedy(nodes, observed),
    },
  ];
}

function leaderRemedy(nodes: readonly MeasuredNode[], observed: Observations): string {
  const { leaderZone, splitLoad } = observed.options;
  const mayLead = (node: NodeStatus): boolean =>
    node.state === 'up' &&
    !node.cordoned &&
    mayVote(node) &&
    (leaderZone === null || node.labels.zone === leaderZone);
  const where = leaderZone === null ? '' : ` in the leader zone, ${leaderZone},`;
  if (!nodes.some((node) => mayLead(node) && hasHeadroom(node.load)))
    return `No other node${where} has CPU to spare. Add nodes, or raise any CPU quota.`;
  if (!canUseMoreLeaders(nodes.filter(mayVote), observed))
    return 'More shards on the same nodes would not help. Add as many nodes as a shard has replicas, or raise any CPU quota.';
  if (splitLoad === 0)
    return 'Splitting for load is off. Set splitLoad, or run `rkv shard split N`.';
  return (
    stoppedBalancer(observed) ??
    'The balancer spreads lasting load over the other nodes. `rkv balance --dry-run` shows its plan.'
  );
}

/** Whether a node has several leaders to spread, a follower is idle, or another shard would get its own nodes. */
function canUseMoreLeaders(nodes: readonly MeasuredNode[], { status }: Observations): boolean {
  const { shards } = status;
  const voters = shards.flatMap(({ members }) => members.filter(({ role }) => role === 'voter'));
  return (
    new Set(shards.map(({ leader }) => leader)).size < shards.length ||
    nodes.some(({ id, load }) => includesNode(voters, id) && isNearlyIdle(load)) ||
    nodes.length - voters.length >= voters.length / shards.length
  );
}

function saturatedNonLeaders(nodes: readonly MeasuredNode[]): Finding[] {
  if (nodes.length === 0) return [];
  return [
    {
      kind: 'saturated-node',
      nodes: ids(nodes),
      summary: `${atCpuLimit(nodes)} without leading a shard.`,
      remedy: 'Spread the connections over more nodes, or raise any CPU quota.',
    },
  ];
}

function cpuContention(nodes: readonly MeasuredNode[], observed: Observations): Finding[] {
  const starved = nodes.filter(
    ({ load }) =>
      load.waitPercent >= CONTENDED_WAIT_PERCENT &&
      isSaturated({ ...load, cpuPercent: load.cpuPercent + load.waitPercent }),
  );
  if (starved.length === 0) return [];
  const symptom = `${subject(starved, 'spends', 'spend')} much of the time waiting for a core`;
  const spansShards = mostlySpansShards(nodes.map(({ load }) => load));
  return [
    {
      kind: 'cpu-contention',
      nodes: ids(starved),
      summary: `${symptom}.`,
      remedy: 'Add cores, or move nodes or other programs to another machine.',
    },
    ...(spansShards ? crossShardRequests(starved, symptom, nodes, observed) : []),
  ];
}

function sharedHosts(observed: Observations): Finding[] {
  const { nodes, shards } = observed.status;
  const labeled = nodes.filter(({ labels }) => labels.host !== undefined);
  const colocated = shards.flatMap(({ members }) => {
    const voting = members.filter(({ role }) => role === 'voter');
    const voters = labeled.filter(({ id }) => includesNode(voting, id));
    return voters.filter((a) => voters.some((b) => a !== b && sharesHost(a.labels, b.labels)));
  });
  const affected = labeled.filter((node) => colocated.includes(node));
  if (affected.length === 0) return [];
  return [
    {
      kind: 'shared-host',
      nodes: ids(affected),
      summary: `Nodes ${ids(affected).join(', ')} keep replicas of the same shard on one host, so those fail together.`,
      remedy:
        stoppedBalancer(observed) ??
        'Add a node on another host, unless `rkv balance --dry-run` already shows a move.',
    },
  ];
}

function nodesWithoutReplicas(observed: Observations): Finding[] {
  const { nodes, shards } = observed.status;
  const used = new Set(shards.flatMap(({ members }) => members.map(({ node }) => node)));
  const byReason = new Map<string, { remedy: string; empty: NodeStatus[] }>();
  for (const node of nodes) {
    if (used.has(node.id) || !observed.reports.has(node.id)) continue;
    const { reason, remedy } = whyNoReplicas(node, observed);
    byReason.set(reason, { remedy, empty: [...(byReason.get(reason)?.empty ?? []), node] });
  }
  return [...byReason].map(([reason, { remedy, empty }]) => ({
    kind: 'no-replicas',
    nodes: ids(empty),
    summary: `${subject(empty, 'has', 'have')} no shard replicas, ${reason}.`,
    remedy,
  }));
}

function whyNoReplicas(
  node: NodeStatus,
  observed: Observations,
): { reason: string; remedy: string } {
  if (node.state === 'draining')
    return {
      reason: 'because of a drain',
      remedy: 'Run `rkv node remove ID`, or `rkv node drain ID --undo`.',
    };
  if (node.cordoned)
    return { reason: 'and a cordon keeps new ones away', remedy: 'Run `rkv node uncordon ID`.' };
  if (node.nearlyFull)
    return { reason: 'for lack of disk space', remedy: 'Free some space, or grow the volume.' };
  const seePlan =
    stoppedBalancer(observed) ?? '`rkv balance --dry-run` shows whether any will move.';
  if (!mayVote(node))
    return { reason: 'because a zone gets only one read replica of each shard', remedy: seePlan };
  const { shards } = observed.status;
  const voters = shards.flatMap(({ members }) => members.filter(({ role }) => role === 'voter'));
  if (new Set(voters.map((voter) => voter.node)).size < voters.length)
    return { reason: 'because the balancer has not moved any there', remedy: seePlan };
  return {
    reason: `because ${shards.length === 1 ? 'the only shard is' : 'all shards are'} fully replicated`,
    remedy:
      'Such a node serves clients and is a spare. Shards split for size or load, or with `rkv shard split N`.',
  };
}
