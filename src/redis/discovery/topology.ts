/**
 * Presents the topology in Redis Cluster terms, with each slot assigned to its shard's leader.
 * Nodes are advertised by their cluster listener. A wildcard host is replaced by the node's peer
 * host or the address that the client connected to.
 */
import { isWildcard, splitAddress, unmapIpv4 } from '../../common/address.js';

/** One node's view of the shards and nodes. */
export interface Topology {
  readonly nodeId: number;
  readonly clusterId: string;
  shards(): readonly RespShardInfo[];
  nodes(): readonly RespPeerInfo[];
  /** The last known leader of the bucket's shard. */
  leaderOf(bucket: number): number | null;
  /** Whether this node hosts a voter of the bucket's shard. */
  hasVoter(bucket: number): boolean;
}

export interface RespShardInfo {
  readonly id: number;
  readonly firstSlot: number;
  readonly lastSlot: number;
  readonly rangeEpoch: number;
  readonly leader: number | null;
  /** Nodes that hold a voter. */
  readonly nodes: readonly number[];
}

interface RespPeerInfo {
  readonly id: number;
  /** host:port, or null if the listener is disabled or not yet known. */
  readonly redis: string | null;
  readonly redisCluster: string | null;
  readonly sentinel: string | null;
  /** The host of the node's peer address, if known. */
  readonly host: string | null;
  readonly alive: boolean;
  /**
   * When the peer connection was established, in Unix milliseconds. Null if disconnected or for
   * this node.
   */
  readonly connectedAt: number | null;
}

export interface Endpoint {
  readonly node: number;
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly alive: boolean;
}

/** A shard's slots, and the nodes that serve them. */
export interface SlotRange extends SlotRun {
  readonly shard: RespShardInfo;
  /** The leader first; at least one. */
  readonly endpoints: readonly Endpoint[];
}

type Listener = 'redis' | 'redisCluster' | 'sentinel';
/** The address that the client connected to. */
type ClientSocket = { readonly localAddress: string };

/** Returns null if the node's listener is disabled or not yet known. */
export function advertisedEndpoint(
  node: Topology,
  peer: RespPeerInfo,
  client: ClientSocket,
  listener: Listener = 'redisCluster',
): Endpoint | null {
  const address = peer[listener];
  if (!address) return null;
  const { host, port } = splitAddress(address);
  const peerHost = peer.host === null || isWildcard(peer.host) ? null : peer.host;
  const localHost = unmapIpv4(splitAddress(client.localAddress).host);
  const fallbackHost = peer.id === node.nodeId ? localHost : (peerHost ?? localHost);
  return {
    node: peer.id,
    id: redisNodeId(node.clusterId, peer.id),
    host: isWildcard(host) ? fallbackHost : unmapIpv4(host),
    port,
    alive: peer.alive,
  };
}

export function endpoints(
  node: Topology,
  client: ClientSocket,
  listener?: Listener,
): Map<number, Endpoint> {
  const result = new Map<number, Endpoint>();
  for (const peer of node.nodes()) {
    const endpoint = advertisedEndpoint(node, peer, client, listener);
    if (endpoint !== null) result.set(peer.id, endpoint);
  }
  return result;
}

/** The followers that have every acknowledged write: a quorum of the voters, minus the leader. */
export const quorumFollowers = (voters: readonly number[]): number => voters.length >> 1;

/** The count that WAIT can reach, whichever shards the connection has written. */
export function reachableFollowers(node: Topology): number {
  const live = new Set(node.nodes().flatMap(({ id, alive }) => (alive ? [id] : [])));
  const counts = node.shards().map(({ nodes }) => {
    const countable = nodes.filter((id) => live.has(id));
    return Math.max(quorumFollowers(nodes), countable.length - 1);
  });
  return counts.length === 0 ? 0 : Math.min(...counts);
}

/**
 * Keeps at most `count` live replicas, because clients such as Redisson pass their number to WAIT and
 * fail on a lower reply. Those that are reported as down stay.
 */
function limitLive(
  replicas: readonly Endpoint[],
  count: number,
  isUp = ({ alive }: Endpoint) => alive,
): Endpoint[] {
  const excess = replicas.filter(isUp).slice(count);
  return replicas.filter((it) => !excess.includes(it));
}

/**
 * The standard ports of the nodes that are presented as replicas of `master`. Each holds a voter.
 *
 * @param isUp - Whether the caller reports a replica as usable. By default, whether it is alive.
 */
export function standardReplicas(
  node: Topology,
  client: ClientSocket,
  master: number,
  isUp?: (replica: Endpoint) => boolean,
): Endpoint[] {
  const voters = new Set(node.shards().flatMap((shard) => shard.nodes));
  const others = [...endpoints(node, client, 'redis').values()].filter(
    (it) => it.node !== master && voters.has(it.node),
  );
  return limitLive(others, reachableFollowers(node), isUp);
}

/** The replicas that ROLE and INFO list. On the cluster port, they are those of CLUSTER NODES. */
export function connectedReplicas(
  node: Topology,
  client: ClientSocket & { readonly mode: string },
): Endpoint[] {
  if (client.mode !== 'cluster')
    return standardReplicas(node, client, node.nodeId).filter(({ alive }) => alive);
  const ranges = slotRanges(node, client);
  if (soleMaster(ranges)?.node !== node.nodeId) return [];
  return clusterReplicas(ranges).filter(({ alive }) => alive);
}

/** Derives a 40-digit hexadecimal Redis node ID from the cluster ID and the node ID. */
export function redisNodeId(clusterId: string, nodeId: number): string {
  const hex = clusterId.replace(/[^0-9a-f]/gi, '').toLowerCase();
  return hex.padEnd(32, '0').slice(0, 32) + nodeId.toString(16).padStart(8, '0');
}

/** An inclusive range of slots. */
export interface SlotRun {
  readonly first: number;
  readonly last: number;
}

export function mergeAdjacent<T extends SlotRun>(
  runs: readonly T[],
  canMerge: (a: T, b: T) => boolean,
): T[] {
  const result: T[] = [];
  for (const run of runs) {
    const previous = result.at(-1);
    if (previous !== undefined && previous.last + 1 === run.first && canMerge(previous, run)) {
      result[result.length - 1] = { ...previous, last: run.last };
    } else result.push(run);
  }
  return result;
}

/** Returns the shards in slot order, omitting those with no advertised node. */
export function slotRanges(node: Topology, client: ClientSocket): SlotRange[] {
  const byNode = endpoints(node, client);
  const ranges: SlotRange[] = [];
  for (const shard of [...node.shards()].sort((a, b) => a.firstSlot - b.firstSlot)) {
    const rank = (id: number): number =>
      id === shard.leader ? 0 : byNode.get(id)?.alive === true ? 1 : 2;
    const members = [...new Set([...(shard.leader === null ? [] : [shard.leader]), ...shard.nodes])]
      .sort((a, b) => rank(a) - rank(b) || a - b)
      .flatMap((id) => byNode.get(id) ?? []);
    const { firstSlot: first, lastSlot: last } = shard;
    if (members.length > 0) ranges.push({ first, last, shard, endpoints: members });
  }
  return ranges;
}

/**
 * Reports each node as a master or a replica, never both. redis-py and node-redis keep the first
 * role they see and send DBSIZE, KEYS and SCAN only to masters. redis-py also demotes a master when
 * one of its replicas leads a slot.
 *
 * Replicas therefore exist only while one node leads every shard, since clients would otherwise know
 * no other node to fail over to. Returns that node, if there is one.
 */
function soleMaster(ranges: readonly SlotRange[]): Endpoint | undefined {
  const master = ranges[0]?.endpoints[0];
  return ranges.every(({ endpoints: [first] }) => first?.node === master?.node)
    ? master
    : undefined;
}

/** The nodes that the cluster port presents as replicas of the sole master, if there is one. */
export function clusterReplicas(ranges: readonly SlotRange[]): Endpoint[] {
  if (soleMaster(ranges) === undefined) return [];
  const followers = ranges.map((range) => range.endpoints.slice(1));
  const liveCounts = followers.map((each) => each.filter(({ alive }) => alive).length);
  const distinct = [...new Set(followers.flat())].sort((a, b) => a.node - b.node);
  return limitLive(distinct, Math.min(...liveCounts));
}

/** Returns undefined unless the node is reported as a replica. */
export function masterOf(ranges: readonly SlotRange[], node: number): Endpoint | undefined {
  const master = soleMaster(ranges);
  return clusterReplicas(ranges).some((it) => it.node === node) ? master : undefined;
}
