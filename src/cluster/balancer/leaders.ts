/**
 * Plans where leaders are placed (ADR 27). Most of the cost of a small write is per message and per
 * sync, so leaders stay together, near their clients, until one main thread is not enough.
 *
 * Plans cannot cycle. Gathering ranks nodes by their clients' requests, then by their leaders and IDs. It moves a
 * leader only up that ranking, and never to a node that spreading would relieve.
 * Spreading takes load off a saturated node, and leaves every node involved with less to lead
 * than that node had. Spread leaders gather again only once one node could lead them all with ease.
 */
import type { BalanceStep, NodeLeadership } from '../../api/balance.js';
import { minBy } from '../../common/ranking.js';
import { preferredLeader } from '../../shard/preferred-leader.js';
import type { LeaderPreference, ShardRecord } from '../metadata/cluster-metadata.js';
import { hasVoterOn } from '../metadata/shards.js';
import type { NodeLoadReport } from '../status/reports.js';
import { type ClusterView, PlannerIndex, shardStats } from './cluster-view.js';
import { gainsFromSharding, hasHeadroom, isSaturated, mostlySpansShards } from './workload.js';

/** Leaders gather, and shards merge, only while their node stays below this CPU usage. */
const GATHER_PERCENT = 60;
/** Spreading leaves the other nodes at most this fraction of what the saturated node leads. */
const SPREAD_MARGIN = 0.95;
/** A node attracts leaders if it has this many times the requests of their current node. */
const ATTRACTION_FACTOR = 2;
/** Lower request rates all count as this one, so that occasional commands move nothing. */
const IDLE_REQUESTS_PER_SECOND = 10;
/**
 * A node is bound by its own clients if they send this share of the cluster's requests, and at least
 * this many per percent of a core (2 ms each). Forwarding such cheap requests costs about as much as
 * executing them, so spreading would not relieve it.
 */
const CLIENT_BOUND = { share: 0.5, requestsPerPercent: 5 };
/** Beyond this multiple of `CLIENT_BOUND`, a node takes leaders however busy it is. */
const CLIENT_BOUND_MARGIN = 1.5;

export const LEADER_REASONS = {
  place: 'leader on a serving node in the preferred zone',
  follow: 'leader on the node that receives most requests',
  gather: 'leaders together',
  spread: 'leader off a saturated node',
} as const;

export const preferredLeaderNode = ({ members, preferredLeader: chosen }: ShardRecord) =>
  preferredLeader(members, chosen?.node ?? null);

type Transfer = BalanceStep & { readonly do: 'lead' };

/** The preference that the metadata records for a planned transfer. */
export const toPreference = ({ to, why }: Transfer): LeaderPreference => ({
  node: to,
  by: 'balancer',
  ...(why === LEADER_REASONS.spread && { isSpread: true }),
});

const isPinned = (shard: ShardRecord): boolean => shard.preferredLeader?.by === 'operator';

/** A node's workload, as it will be once the pending transfers have completed. */
interface NodeLoad {
  readonly id: number;
  readonly requests: number;
  readonly waitPercent: number;
  /** As measured, before the pending transfers. */
  readonly isSaturated: boolean;
  readonly hasHeadroom: boolean;
  /** An upper bound: a node that takes a leader also stops following and forwarding to it. */
  cpuPercent: number;
  /** The part of `cpuPercent` that is attributed to the shards that the node leads. */
  leadingPercent: number;
  /** The shards that the node leads and that the balancer is free to place, costliest first. */
  readonly shards: ShardRecord[];
  pinned: number;
}

const NO_LOAD: NodeLoadReport = {
  requests: 0,
  followingRequests: 0,
  cpuPercent: 0,
  waitPercent: 0,
};

const busyPercent = (node: NodeLoad): number => node.cpuPercent + node.waitPercent;

export class LeaderPlanner {
  readonly #view: ClusterView;
  readonly #index: PlannerIndex;
  readonly #nodes = new Map<number, NodeLoad>();
  /** Costliest first. */
  readonly #shards: readonly ShardRecord[];
  readonly #gainsFromSharding: boolean;
  readonly #mostlySpansShards: boolean;
  readonly #maxRequests: number;
  /** The request rate from which a node is bound by its own clients. */
  readonly #clientBoundRequests: number;

  constructor(view: ClusterView) {
    this.#view = view;
    this.#index = new PlannerIndex(view);
    this.#shards = view.metadata.shards.toSorted(
      (a, b) => this.#leaderCpuPercent(b) - this.#leaderCpuPercent(a),
    );
    for (const { id } of view.metadata.nodes) {
      const load = view.nodes.get(id)?.load ?? NO_LOAD;
      const measured = { ...load, isSaturated: isSaturated(load), hasHeadroom: hasHeadroom(load) };
      this.#nodes.set(id, { id, ...measured, leadingPercent: 0, shards: [], pinned: 0 });
    }
    for (const shard of this.#shards) this.#addToLeadingNode(shard);

    const loads = [...view.nodes.values()].flatMap(({ load }) => load ?? []);
    this.#gainsFromSharding = gainsFromSharding(loads);
    this.#mostlySpansShards = mostlySpansShards(loads);
    this.#maxRequests = Math.max(0, ...loads.map(({ requests }) => requests));
    const totalRequests = sum(loads.map((load) => load.requests + load.followingRequests));
    const totalPercent = sum(this.#shards.map((shard) => this.#leaderCpuPercent(shard)));
    const cores = Math.min(1, ...loads.map(({ cpuCores = 1 }) => cpuCores));
    const cheapRequests = Math.min(100, totalPercent) * cores * CLIENT_BOUND.requestsPerPercent;
    this.#clientBoundRequests = Math.max(1, cheapRequests, totalRequests * CLIENT_BOUND.share);
  }

  #addToLeadingNode(shard: ShardRecord): void {
    const current = this.#leadingNode(shard);
    if (current === undefined) return;
    if (isPinned(shard)) current.pinned++;
    else current.shards.push(shard);
    current.leadingPercent += this.#leaderCpuPercent(shard);
    const { leader } = shardStats(this.#view, shard.id);
    const measuredOn = leader && this.#nodes.get(leader.node);
    if (!measuredOn) return;
    measuredOn.cpuPercent -= leader.cpuPercent;
    current.cpuPercent += leader.cpuPercent;
  }

  /** Returns the most urgent transfer or chain of transfers, or none if every leader is in place. */
  nextTransfers(): readonly Transfer[] {
    for (const reason of ['place', 'spread', 'gather'] as const) {
      for (const shard of this.#shards) {
        const current = this.#leadingNode(shard);
        if (current === undefined || this.#index.isBusy(shard)) continue;
        const transfers = this.#transfersFor(reason, shard, current);
        if (transfers.length > 0) return transfers;
      }
    }
    return [];
  }

  #transfersFor(
    reason: 'place' | 'spread' | 'gather',
    shard: ShardRecord,
    current: NodeLoad,
  ): readonly Transfer[] {
    if (reason === 'place') return transfer(shard, this.#requiredTarget(shard, current), reason);
    if (isPinned(shard)) return [];
    if (reason === 'spread') return this.#spreadChain(shard, this.#leaderCpuPercent(shard));
    // After a failover the new leader is confirmed, so that a returning node does not take it.
    const to = this.#gatherTarget(shard, current) ?? current;
    return transfer(shard, to, this.#attracts(to) && !this.#attracts(current) ? 'follow' : reason);
  }

  /** Whether the shard's leader is saturated by load that other leaders could share. */
  needsRelief(shard: ShardRecord): boolean {
    const current = this.#leadingNode(shard);
    return (
      this.#gainsFromSharding && current?.isSaturated === true && !this.#isClientBound(current)
    );
  }

  /** Whether a transfer could relieve the shard's leader if the shard were halved. */
  canSpreadHalf(shard: ShardRecord): boolean {
    return this.#spreadChain(shard, this.#leaderCpuPercent(shard) / 2).length > 0;
  }

  /** The nodes that could lead a part of the shard, if necessary after receiving a replica. */
  possibleLeaders(shard: ShardRecord): readonly Pick<NodeLoad, 'hasHeadroom'>[] {
    const index = this.#index;
    return index.mayRebalance ? this.#eligibleAmong(index.eligibleNodes) : this.#candidates(shard);
  }

  /**
   * Finds the shortest chain of transfers that takes the shard, which costs `percent`, off a saturated
   * node and ends on a node with headroom. Each node in between passes on one of its own leaders.
   */
  #spreadChain(first: ShardRecord, percent: number): readonly Transfer[] {
    const current = this.#leadingNode(first);
    if (current === undefined || percent === 0 || !this.needsRelief(first)) return [];
    const limit = current.leadingPercent * SPREAD_MARGIN;
    const visited = new Set([current]);
    const queue = [{ shard: first, cost: percent, before: [] as readonly Transfer[] }];
    // Breadth-first search: array iteration also visits elements added during the loop.
    for (const { shard, cost, before } of queue) {
      const targets = this.#candidates(shard)
        .filter((node) => !visited.has(node) && !(node.isSaturated && this.#isClientBound(node)))
        .sort((a, b) => busyPercent(a) - busyPercent(b));
      for (const node of targets) {
        const chain = [...before, ...transfer(shard, node, 'spread')];
        const excess = node.leadingPercent + cost - limit;
        if (excess <= 0 && node.hasHeadroom) return chain;
        visited.add(node);
        // The node must end within the limit and, without headroom, pass on as much as it takes.
        const minCost = Math.max(excess, node.hasHeadroom ? 0 : cost);
        for (const own of node.shards) {
          const ownCost = this.#leaderCpuPercent(own);
          if (ownCost >= minCost && !this.#index.isBusy(own))
            queue.push({ shard: own, cost: ownCost, before: chain });
        }
      }
    }
    return [];
  }

  /** Whether merging the shards would give up no relief for a busy node. */
  canLeadBoth(target: ShardRecord, source: ShardRecord): boolean {
    const current = this.#leadingNode(target);
    if (current === undefined) return false;
    // Cross-shard transactions cost more than a second leader contributes.
    if (this.#mostlySpansShards) return true;
    if (this.needsRelief(target) || this.needsRelief(source)) return false;
    if (current === this.#leadingNode(source))
      return !this.#gainsFromSharding || current.hasHeadroom || this.#isClientBound(current);
    return current.cpuPercent + this.#leaderCpuPercent(source) <= GATHER_PERCENT;
  }

  /** Describes every node's leaders and workload, for `rkv balance --dry-run`. */
  explain(): readonly NodeLeadership[] {
    return [...this.#nodes.values()].map((node) => ({
      node: node.id,
      leaders: node.shards.length + node.pinned,
      requestsPerSecond: node.requests,
      cpuPercent: this.#view.nodes.get(node.id)?.load?.cpuPercent ?? 0,
      why: this.#describe(node),
    }));
  }

  #describe(node: NodeLoad): string {
    const { leaderZone } = this.#view.policy;
    if (!this.#index.isUp(node.id)) return 'not responding';
    if (!this.#index.canAcceptVoter(node.id, 0)) return 'draining, full or not voting';
    if (this.#index.isSlow(node.id)) return 'slow';
    if (node.pinned > 0) return `${node.pinned} transferred here by an operator`;
    if (leaderZone !== null && this.#index.zone(node.id) !== leaderZone)
      return `outside the leader zone, ${leaderZone}`;
    if (node.isSaturated)
      return this.#isClientBound(node) ? 'saturated by its own clients' : 'saturated';
    if (node.shards.length === 0) return 'leaders stay together on other nodes';
    if ([...this.#nodes.values()].every((other) => other === node || !this.#attracts(other)))
      return 'receives most requests';
    const hasMost = [...this.#nodes.values()].every(
      ({ shards }) => shards.length <= node.shards.length,
    );
    return hasMost ? 'leaders stay together' : 'leads what does not fit on other nodes';
  }

  /** Where a leader must go, if it is on a draining or lost node or outside the leader zone. */
  #requiredTarget(shard: ShardRecord, current: NodeLoad): NodeLoad | undefined {
    const candidates = this.#candidates(shard);
    const isInZone = (node: NodeLoad): boolean => this.#isInZone(node);
    const isMisplaced = !isPinned(shard) && !isInZone(current) && candidates.some(isInZone);
    if (this.#index.canKeepVoter(current.id) && !isMisplaced) return undefined;
    return this.#gatherTarget(shard, current) ?? leastBusy(candidates);
  }

  /** The best-ranked node that already leads the shard or could take it. */
  #gatherTarget(shard: ShardRecord, current: NodeLoad): NodeLoad | undefined {
    // The CPU estimate is too pessimistic to keep a leader from its clients, unless it was spread.
    const mayFollow = !shard.preferredLeader?.isSpread && !this.#attracts(current);
    const candidates = this.#candidates(shard);
    const staysSpread =
      this.#gainsFromSharding &&
      sum(candidates.map((node) => node.leadingPercent)) > GATHER_PERCENT &&
      candidates.some(({ shards }) => shards.some((own) => own.preferredLeader?.isSpread));
    const hasRoom = (node: NodeLoad): boolean =>
      !node.isSaturated && node.cpuPercent + this.#leaderCpuPercent(shard) <= GATHER_PERCENT;
    const fits = (node: NodeLoad): boolean =>
      node === current ||
      (mayFollow && this.#attracts(node) && !node.isSaturated) ||
      (!staysSpread && hasRoom(node)) ||
      this.#isClientBound(node, CLIENT_BOUND_MARGIN);
    const fitting = candidates.filter(fits);
    return minBy(fitting, (node) => [this.#attracts(node) ? 0 : 1, -node.shards.length, node.id]);
  }

  /** Whether the node's request rate is close to the highest. All nodes tie in an idle cluster. */
  #attracts({ requests }: NodeLoad): boolean {
    return Math.max(requests, IDLE_REQUESTS_PER_SECOND) * ATTRACTION_FACTOR >= this.#maxRequests;
  }

  #isClientBound({ requests }: NodeLoad, margin = 1): boolean {
    return requests >= margin * this.#clientBoundRequests;
  }

  /** The preferred node, or the node that has taken over while the preferred one is down or slow. */
  #leadingNode(shard: ShardRecord): NodeLoad | undefined {
    const preferred = preferredLeaderNode(shard) ?? 0;
    const elected = shardStats(this.#view, shard.id).leader?.node ?? 0;
    const isImpaired = !this.#index.isUp(preferred) || this.#index.isSlow(preferred);
    const hasFailedOver = isImpaired && !isPinned(shard) && hasVoterOn(shard, elected);
    const current = this.#nodes.get(hasFailedOver ? elected : preferred);
    // A node that only the balancer cannot reach may still be leading.
    const isUnknown =
      current && !this.#index.isUp(current.id) && this.#index.canKeepVoter(current.id);
    return isUnknown ? undefined : current;
  }

  /** The voters that may take the leadership. */
  #candidates({ members }: ShardRecord): readonly NodeLoad[] {
    return this.#eligibleAmong(members.flatMap(({ node, role }) => (role === 'voter' ? node : [])));
  }

  /** The nodes that may lead, restricted to the leader zone if it has any. */
  #eligibleAmong(ids: readonly number[]): readonly NodeLoad[] {
    const nodes = ids
      .filter((id) => this.#index.canAcceptVoter(id, 0) && !this.#index.isSlow(id))
      .flatMap((id) => this.#nodes.get(id) ?? []);
    const inZone = nodes.filter((node) => this.#isInZone(node));
    return inZone.length > 0 ? inZone : nodes;
  }

  #isInZone({ id }: NodeLoad): boolean {
    const { leaderZone } = this.#view.policy;
    return leaderZone === null || this.#index.zone(id) === leaderZone;
  }

  #leaderCpuPercent({ id }: ShardRecord): number {
    return shardStats(this.#view, id).leader?.cpuPercent ?? 0;
  }
}

/** The step that makes `to` the shard's preferred leader, or none if nothing would change. */
function transfer(
  shard: ShardRecord,
  to: NodeLoad | undefined,
  reason: keyof typeof LEADER_REASONS,
): readonly Transfer[] {
  const from = preferredLeaderNode(shard);
  if (from === null || to === undefined || to.id === from) return [];
  return [{ do: 'lead', shard: shard.id, from, to: to.id, why: LEADER_REASONS[reason] }];
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

const leastBusy = (nodes: readonly NodeLoad[]): NodeLoad | undefined =>
  minBy(nodes, (node) => [busyPercent(node)]);
