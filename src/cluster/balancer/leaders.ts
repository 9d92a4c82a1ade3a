/**
 * Plans where leaders are placed (ADR 27). Most of the cost of a small write is per message and per
 * sync, so leaders stay together, near their clients, until one main thread is not enough.
 *
 * Plans cannot cycle. Gathering moves a leader to a higher rank, and spreading only moves load off a
 * saturated node to one that stays less busy. A leader that was spread is gathered again only if that
 * leaves its new node far from saturation.
 */
import type { BalanceStep, NodeLeadership } from '../../api/balance.js';
import { minBy } from '../../common/ranking.js';
import { preferredLeader } from '../../shard/preferred-leader.js';
import type { LeaderPreference, ShardRecord } from '../metadata/cluster-metadata.js';
import { hasVoterOn } from '../metadata/shards.js';
import { type ClusterView, PlannerIndex, shardStats } from './cluster-view.js';

/** A main thread that runs for this percentage of the time is saturated. */
const SATURATED_PERCENT = 85;
/** A main thread has headroom up to this percentage, which includes waiting for a core. */
const HEADROOM_PERCENT = 60;
/** A node attracts leaders if it has this many times the requests of their current node. */
const ATTRACTION_FACTOR = 2;
/** Lower request rates all count as this one, so that occasional commands move nothing. */
const IDLE_REQUESTS_PER_SECOND = 10;
/**
 * A node is bound by its own clients if they send this share of the cluster's requests, and at least
 * this many per CPU percent (2 ms each). Forwarding such cheap requests costs about as much as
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
  /** An upper bound: a node that takes a leader also stops following and forwarding to it. */
  cpuPercent: number;
  /** Leaders that the balancer is free to place. */
  leaders: number;
  pinned: number;
}

const NO_LOAD = { requests: 0, followingRequests: 0, cpuPercent: 0, waitPercent: 0 };

const busyPercent = (node: NodeLoad): number => node.cpuPercent + node.waitPercent;

export class LeaderPlanner {
  /** Whether at least half of the requests come from clients that go to wherever the leaders are. */
  readonly clientsFollow: boolean;
  readonly #view: ClusterView;
  readonly #index: PlannerIndex;
  readonly #nodes = new Map<number, NodeLoad>();
  readonly #maxRequests: number;
  /** The request rate from which a node is bound by its own clients. */
  readonly #clientBoundRequests: number;

  constructor(view: ClusterView) {
    this.#view = view;
    this.#index = new PlannerIndex(view);
    let totalRequests = 0;
    let totalFollowing = 0;
    let totalCost = 0;
    for (const { id } of view.metadata.nodes) {
      const { followingRequests, ...load } = view.nodes.get(id)?.load ?? NO_LOAD;
      totalRequests += load.requests + followingRequests;
      totalFollowing += followingRequests;
      const isSaturated = load.cpuPercent >= SATURATED_PERCENT;
      this.#nodes.set(id, { id, ...load, isSaturated, leaders: 0, pinned: 0 });
    }
    for (const shard of view.metadata.shards) {
      const { leader } = shardStats(view, shard.id);
      totalCost += this.#leaderCpuPercent(shard);
      const host = this.#host(shard);
      if (host === undefined) continue;
      host[isPinned(shard) ? 'pinned' : 'leaders']++;
      const measuredOn = leader && this.#nodes.get(leader.node);
      if (!measuredOn) continue;
      measuredOn.cpuPercent -= leader.cpuPercent;
      host.cpuPercent += leader.cpuPercent;
    }
    this.clientsFollow = 2 * totalFollowing >= totalRequests;
    this.#maxRequests = Math.max(...[...this.#nodes.values()].map(({ requests }) => requests));
    const cheapRequests = Math.min(100, totalCost) * CLIENT_BOUND.requestsPerPercent;
    this.#clientBoundRequests = Math.max(1, cheapRequests, totalRequests * CLIENT_BOUND.share);
  }

  /** Returns the most urgent transfer, or null if every leader is where it should be. */
  nextTransfer(): Transfer | null {
    const shards = this.#view.metadata.shards
      .filter((shard) => !this.#index.isBusy(shard))
      .sort((a, b) => this.#leaderCpuPercent(b) - this.#leaderCpuPercent(a));
    for (const reason of ['place', 'spread', 'gather'] as const) {
      for (const shard of shards) {
        const from = preferredLeaderNode(shard);
        const host = this.#host(shard);
        if (from === null || host === undefined) continue;
        let to: NodeLoad | undefined;
        if (reason === 'place') to = this.#requiredTarget(shard, host);
        else if (isPinned(shard)) continue;
        else if (reason === 'spread') to = this.spreadTarget(shard, 1);
        // After a failover the new leader is confirmed, so that a returning node does not take it.
        else to = this.#gatherTarget(shard, host) ?? host;
        if (to === undefined || to.id === from) continue;
        const follows = reason === 'gather' && this.#attracts(to) && !this.#attracts(host);
        const why = LEADER_REASONS[follows ? 'follow' : reason];
        return { do: 'lead', shard: shard.id, from, to: to.id, why };
      }
    }
    return null;
  }

  /** If the shard's leader is saturated, returns a node that could take `fraction` of the shard. */
  spreadTarget(shard: ShardRecord, fraction: number): NodeLoad | undefined {
    const host = this.#host(shard);
    const cost = this.#leaderCpuPercent(shard) * fraction;
    if (!host?.isSaturated || cost === 0) return undefined;
    if (host.cpuPercent < SATURATED_PERCENT || this.#isClientBound(host)) return undefined;
    const limit = Math.min(HEADROOM_PERCENT, host.cpuPercent - cost);
    return leastBusy(this.#candidates(shard).filter((node) => busyPercent(node) < limit));
  }

  /** Whether merging the shards would give up no relief for a busy node. */
  canLeadBoth(target: ShardRecord, source: ShardRecord): boolean {
    const host = this.#host(target);
    if (host === undefined) return false;
    if (host === this.#host(source))
      return [target, source].every((shard) => this.spreadTarget(shard, 1 / 2) === undefined);
    return host.cpuPercent + this.#leaderCpuPercent(source) <= HEADROOM_PERCENT;
  }

  /** Describes every node's leaders and workload, for `rkv balance --dry-run`. */
  explain(): readonly NodeLeadership[] {
    return [...this.#nodes.values()].map((node) => ({
      node: node.id,
      leaders: node.leaders + node.pinned,
      requestsPerSecond: node.requests,
      cpuPercent: this.#view.nodes.get(node.id)?.load?.cpuPercent ?? 0,
      why: this.#describe(node),
    }));
  }

  #describe(node: NodeLoad): string {
    const { leaderZone } = this.#view.policy;
    if (!this.#index.isUp(node.id)) return 'not responding';
    if (!this.#index.canAcceptVoter(node.id, 0)) return 'draining, full or not voting';
    if (node.pinned > 0) return `${node.pinned} transferred here by an operator`;
    if (leaderZone !== null && this.#index.zone(node.id) !== leaderZone)
      return `outside the leader zone, ${leaderZone}`;
    if (node.isSaturated)
      return this.#isClientBound(node) ? 'saturated by its own clients' : 'saturated';
    if (node.leaders === 0) return 'leaders stay together on other nodes';
    if ([...this.#nodes.values()].every((other) => other === node || !this.#attracts(other)))
      return 'receives most requests';
    const hasMost = [...this.#nodes.values()].every(({ leaders }) => leaders <= node.leaders);
    return hasMost ? 'leaders stay together' : 'leads what does not fit on other nodes';
  }

  /** Where a leader must go, if it is on a draining or lost node or outside the leader zone. */
  #requiredTarget(shard: ShardRecord, host: NodeLoad): NodeLoad | undefined {
    const candidates = this.#candidates(shard);
    const isInZone = (node: NodeLoad): boolean => this.#isInZone(node);
    const isMisplaced = !isPinned(shard) && !isInZone(host) && candidates.some(isInZone);
    if (this.#index.canKeepVoter(host.id) && !isMisplaced) return undefined;
    return this.#gatherTarget(shard, host) ?? leastBusy(candidates);
  }

  /** The best-ranked node that already leads the shard or could take it. */
  #gatherTarget(shard: ShardRecord, host: NodeLoad): NodeLoad | undefined {
    // The CPU estimate is too pessimistic to keep a leader from its clients, unless it was spread.
    const mayFollow = !shard.preferredLeader?.isSpread && !this.#attracts(host);
    const fits = (node: NodeLoad): boolean =>
      node === host ||
      (mayFollow && this.#attracts(node) && !node.isSaturated) ||
      node.cpuPercent + this.#leaderCpuPercent(shard) <= HEADROOM_PERCENT ||
      this.#isClientBound(node, CLIENT_BOUND_MARGIN);
    const fitting = this.#candidates(shard).filter(fits);
    return minBy(fitting, (node) => [this.#attracts(node) ? 0 : 1, -node.leaders, node.id]);
  }

  /** Whether the node's request rate is close to the highest. All nodes tie in an idle cluster. */
  #attracts({ requests }: NodeLoad): boolean {
    return Math.max(requests, IDLE_REQUESTS_PER_SECOND) * ATTRACTION_FACTOR >= this.#maxRequests;
  }

  #isClientBound({ requests }: NodeLoad, margin = 1): boolean {
    return requests >= margin * this.#clientBoundRequests;
  }

  /** The preferred node, or the node that has taken over while the preferred one is down. */
  #host(shard: ShardRecord): NodeLoad | undefined {
    const preferred = preferredLeaderNode(shard) ?? 0;
    const elected = shardStats(this.#view, shard.id).leader?.node ?? 0;
    const hasFailedOver =
      !this.#index.isUp(preferred) && !isPinned(shard) && hasVoterOn(shard, elected);
    const host = this.#nodes.get(hasFailedOver ? elected : preferred);
    // A node that only the balancer cannot reach may still be leading.
    const isUnknown = host && !this.#index.isUp(host.id) && this.#index.canKeepVoter(host.id);
    return isUnknown ? undefined : host;
  }

  /** The voters that may take the leadership, restricted to the leader zone if it has any. */
  #candidates({ members }: ShardRecord): readonly NodeLoad[] {
    const voters = members
      .filter(({ node, role }) => role === 'voter' && this.#index.canAcceptVoter(node, 0))
      .flatMap(({ node }) => this.#nodes.get(node) ?? []);
    const inZone = voters.filter((node) => this.#isInZone(node));
    return inZone.length > 0 ? inZone : voters;
  }

  #isInZone({ id }: NodeLoad): boolean {
    const { leaderZone } = this.#view.policy;
    return leaderZone === null || this.#index.zone(id) === leaderZone;
  }

  #leaderCpuPercent({ id }: ShardRecord): number {
    return shardStats(this.#view, id).leader?.cpuPercent ?? 0;
  }
}

const leastBusy = (nodes: readonly NodeLoad[]): NodeLoad | undefined =>
  minBy(nodes, (node) => [busyPercent(node)]);
