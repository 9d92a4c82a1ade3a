/** Which node leads each shard, and how busy that makes it. The input of the rules in leaders.ts. */
import { preferredLeader } from '../../shard/preferred-leader.js';
import type { ShardRecord } from '../metadata/cluster-metadata.js';
import { hasVoterOn } from '../metadata/shards.js';
import { type ClusterView, PlannerIndex, shardStats } from './cluster-view.js';
import { gainsFromSharding, hasHeadroom, isSaturated, mostlySpansShards } from './workload.js';

/** Lower request rates are ignored, so that occasional commands move no leader. */
const IDLE_REQUESTS_PER_SECOND = 20;
/** Up to this CPU time, forwarding a request costs about as much as executing it. */
const CHEAP_REQUEST_MS = 2;

export const preferredLeaderNode = ({ members, preferredLeader: chosen }: ShardRecord) =>
  preferredLeader(members, chosen?.node ?? null);

export const isPinned = (shard: ShardRecord): boolean => shard.preferredLeader?.by === 'operator';

export interface NodeLoad {
  readonly id: number;
  /** Requests per second from clients that do not follow leaders. */
  readonly requests: number;
  readonly waitPercent: number;
  readonly isSaturated: boolean;
  readonly hasHeadroom: boolean;

  // The fields above are measured. Those below assume that the planned transfers have completed.
  /** An upper bound: a node that takes a leader also stops following and forwarding to it. */
  cpuPercent: number;
  /** The part of `cpuPercent` that is attributed to the shards that the node leads. */
  leadingPercent: number;
  /** The shards that the node leads, except pinned ones, costliest first. */
  readonly shards: ShardRecord[];
  pinnedShards: number;
}

export class LeaderLoads {
  readonly index: PlannerIndex;
  readonly nodes = new Map<number, NodeLoad>();
  /** Costliest first. */
  readonly shards: readonly ShardRecord[];
  readonly gainsFromSharding: boolean;
  readonly mostlySpansShards: boolean;
  readonly #view: ClusterView;
  readonly #maxRequests: number;
  readonly #clientBoundRequests: number;

  constructor(view: ClusterView) {
    this.#view = view;
    this.index = new PlannerIndex(view);
    this.shards = view.metadata.shards.toSorted(
      (a, b) => this.cpuPercentOf(b) - this.cpuPercentOf(a),
    );
    for (const { id } of view.metadata.nodes) {
      const load = view.nodes.get(id)?.load ?? { requests: 0, cpuPercent: 0, waitPercent: 0 };
      const measured = { ...load, isSaturated: isSaturated(load), hasHeadroom: hasHeadroom(load) };
      this.nodes.set(id, { id, ...measured, leadingPercent: 0, shards: [], pinnedShards: 0 });
    }
    for (const shard of this.shards) this.#chargeToLeader(shard);

    const loads = [...view.nodes.values()].flatMap(({ load }) => load ?? []);
    this.gainsFromSharding = gainsFromSharding(loads);
    this.mostlySpansShards = mostlySpansShards(loads);
    this.#maxRequests = Math.max(0, ...loads.map(({ requests }) => requests));
    const totalRequests = loads.reduce((sum, it) => sum + it.requests + it.followingRequests, 0);
    const totalPercent = this.shards.reduce((sum, shard) => sum + this.cpuPercentOf(shard), 0);
    const cores = Math.min(1, ...loads.map(({ cpuCores }) => cpuCores));
    const cpuMsPerSecond = 1000 * cores * Math.min(1, totalPercent / 100);
    this.#clientBoundRequests = Math.max(1, cpuMsPerSecond / CHEAP_REQUEST_MS, totalRequests / 2);
  }

  #chargeToLeader(shard: ShardRecord): void {
    const leader = this.leaderOf(shard);
    if (leader === undefined) return;
    if (isPinned(shard)) leader.pinnedShards++;
    else leader.shards.push(shard);
    const cost = this.cpuPercentOf(shard);
    leader.leadingPercent += cost;
    // While a transfer is pending, the cost is still part of the previous leader's measurement.
    const measuredOn = this.nodes.get(shardStats(this.#view, shard.id).leader?.node ?? 0);
    if (measuredOn === undefined) return;
    measuredOn.cpuPercent -= cost;
    leader.cpuPercent += cost;
  }

  /** The percentage of a node's CPU that leading the shard takes. */
  cpuPercentOf({ id }: ShardRecord): number {
    return shardStats(this.#view, id).leader?.cpuPercent ?? 0;
  }

  /** Whether the node receives at least half as many requests as any other, or the cluster is idle. */
  isNearClients({ requests }: NodeLoad): boolean {
    return this.#maxRequests <= Math.max(2 * requests, IDLE_REQUESTS_PER_SECOND);
  }

  /**
   * Whether the node's own clients send at least half of all requests, and those are cheap. Giving
   * its leaders away would not relieve such a node, because it would have to forward the requests.
   *
   * @param margin - The factor by which the node must exceed that request rate.
   */
  isClientBound({ requests }: NodeLoad, margin = 1): boolean {
    return requests >= margin * this.#clientBoundRequests;
  }

  /** Whether the shard's leader is saturated by load that other leaders could share. */
  needsRelief(shard: ShardRecord): boolean {
    const leader = this.leaderOf(shard);
    return this.gainsFromSharding && leader?.isSaturated === true && !this.isClientBound(leader);
  }

  /** The preferred node, or the node that has taken over while the preferred one is down, slow or cordoned. */
  leaderOf(shard: ShardRecord): NodeLoad | undefined {
    const preferred = preferredLeaderNode(shard) ?? 0;
    const elected = shardStats(this.#view, shard.id).leader?.node ?? 0;
    const isImpaired = !this.index.acceptsLeadership(preferred);
    const hasFailedOver = isImpaired && !isPinned(shard) && hasVoterOn(shard, elected);
    const current = this.nodes.get(hasFailedOver ? elected : preferred);
    // A node that only the balancer cannot reach may still be leading.
    const isUnknown =
      current && !this.index.isUp(current.id) && this.index.canKeepVoter(current.id);
    return isUnknown ? undefined : current;
  }

  /** The voters that may take the leadership. */
  eligibleVoters({ members }: ShardRecord): readonly NodeLoad[] {
    return this.eligibleAmong(members.flatMap(({ node, role }) => (role === 'voter' ? node : [])));
  }

  /** The nodes that may lead, restricted to the leader zone if it has any. */
  eligibleAmong(ids: readonly number[]): readonly NodeLoad[] {
    const nodes = ids
      .filter((id) => this.index.canAcceptVoter(id, 0) && !this.index.isSlow(id))
      .flatMap((id) => this.nodes.get(id) ?? []);
    const inZone = nodes.filter((node) => this.isInLeaderZone(node));
    return inZone.length > 0 ? inZone : nodes;
  }

  isInLeaderZone({ id }: NodeLoad): boolean {
    const { leaderZone } = this.#view.policy;
    return leaderZone === null || this.index.zone(id) === leaderZone;
  }
}
