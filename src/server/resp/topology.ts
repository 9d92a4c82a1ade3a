/**
 * Presents the topology in Redis Cluster terms, with each slot assigned to its shard's leader.
 * Nodes are advertised by their cluster listener. A wildcard host is replaced by the node's peer
 * host or the address that the client connected to.
 */
import { isWildcard, splitAddress } from '../../common/address.js';
import type { BucketRange } from '../../common/shard/descriptor.js';
import { BUCKETS, keySlot, SLOTS_PER_BUCKET, slotToBucket } from '../../common/shard/slot.js';
import type { Client } from './client.js';
import { keyIndexes, type RegisteredCommand } from './registry.js';
import type { RespNodeView, RespPeerInfo, RespShardInfo } from './types.js';

export interface Endpoint {
  readonly node: number;
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly alive: boolean;
}

export interface SlotRange {
  readonly shard: RespShardInfo;
  /** The leader first; at least one. */
  readonly endpoints: readonly Endpoint[];
}

/** An IPv6 listener reports IPv4 addresses in mapped form. */
const unmapIpv4 = (host: string): string => host.replace(/^::ffff:/, '');

type Listener = 'redis' | 'redisCluster';
/** The address that the client connected to. */
type Via = Pick<Client, 'localAddress'>;

/** Returns null if the node's listener is disabled or not yet known. */
function advertisedEndpoint(
  node: RespNodeView,
  peer: RespPeerInfo,
  client: Via,
  listener: Listener = 'redisCluster',
): Endpoint | null {
  const address = peer[listener];
  if (address === null) return null;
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
  node: RespNodeView,
  client: Via,
  listener?: Listener,
): Map<number, Endpoint> {
  const result = new Map<number, Endpoint>();
  for (const peer of node.nodes()) {
    const endpoint = advertisedEndpoint(node, peer, client, listener);
    if (endpoint !== null) result.set(peer.id, endpoint);
  }
  return result;
}

/** The replicas that ROLE and INFO list: the other reachable nodes that hold a voter. */
export function connectedReplicas(node: RespNodeView, client: Client): Endpoint[] {
  const voters = new Set(node.shards().flatMap((shard) => shard.nodes));
  const all = endpoints(node, client, client.mode === 'cluster' ? 'redisCluster' : 'redis');
  return [...all.values()].filter(
    (it) => it.node !== node.nodeId && it.alive && voters.has(it.node),
  );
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
export function slotRanges(node: RespNodeView, client: Client): SlotRange[] {
  const byNode = endpoints(node, client);
  const ranges: SlotRange[] = [];
  for (const shard of [...node.shards()].sort((a, b) => a.firstSlot - b.firstSlot)) {
    const rank = (id: number): number =>
      id === shard.leader ? 0 : byNode.get(id)?.alive === true ? 1 : 2;
    const members = [...new Set([...(shard.leader === null ? [] : [shard.leader]), ...shard.nodes])]
      .sort((a, b) => rank(a) - rank(b) || a - b)
      .flatMap((id) => byNode.get(id) ?? []);
    if (members.length > 0) ranges.push({ shard, endpoints: members });
  }
  return ranges;
}

export const ALL_BUCKETS: readonly BucketRange[] = [{ first: 0, last: BUCKETS - 1 }];

/**
 * Returns the buckets that a keyspace-wide command covers on this node. Cluster clients query every
 * master and combine the replies, so each node covers only its advertised slots. The range
 * containing `cursorBucket` is included even if its leader changed, so that a running SCAN finishes
 * it.
 */
export function visibleBuckets(
  node: RespNodeView,
  client: Client,
  cursorBucket?: number,
): readonly BucketRange[] {
  if (client.mode === 'standalone') return ALL_BUCKETS;
  const owned = slotRanges(node, client)
    .map(({ shard: { firstSlot, lastSlot }, endpoints: [master] }) => ({
      first: Math.floor(firstSlot / SLOTS_PER_BUCKET),
      last: Math.floor(lastSlot / SLOTS_PER_BUCKET),
      isOwn: master?.node === node.nodeId,
    }))
    .filter(
      ({ first, last, isOwn }) =>
        isOwn || (cursorBucket !== undefined && first <= cursorBucket && cursorBucket <= last),
    );
  return mergeAdjacent(owned, () => true);
}

/** Returns null if the command has no keys or spans several slots. */
function commonSlot(
  entry: RegisteredCommand,
  args: readonly Uint8Array[],
): ReturnType<typeof keySlot> | null {
  if (entry.singleKeyIndex >= 0) return keySlot(args[entry.singleKeyIndex] as Uint8Array);
  const indexes = keyIndexes(entry, args);
  const first = indexes?.[0];
  if (indexes === null || first === undefined) return null;
  const slot = keySlot(args[first] as Uint8Array);
  return indexes.every((i) => keySlot(args[i] as Uint8Array) === slot) ? slot : null;
}

/**
 * Redirects cluster clients to a key's leader with MOVED. Cross-slot commands are served locally,
 * as on the standalone listener.
 *
 * Returns the MOVED error, or null to serve the command here. A client with watched keys is never
 * redirected: it would continue on another connection, whose EXEC would ignore the WATCH.
 */
export function checkRedirect(
  node: RespNodeView,
  client: Client,
  entry: RegisteredCommand,
  args: readonly Uint8Array[],
): string | null {
  if (client.mode === 'standalone' || client.watched !== null) return null;
  // Every node serves every shard channel.
  if (entry.spec.group === 'pubsub') return null;
  const slot = commonSlot(entry, args);
  if (slot === null) return null;
  const bucket = slotToBucket(slot);
  const leader = node.leaderOf(bucket);
  // If the leader is unknown, the router waits for one until the request's deadline.
  if (leader === null || leader === node.nodeId) return null;
  if (client.readonlyReads && !entry.writes && node.hasVoter(bucket)) return null;
  const peer = node.nodes().find((candidate) => candidate.id === leader);
  const endpoint = peer === undefined ? null : advertisedEndpoint(node, peer, client);
  return endpoint === null ? null : `MOVED ${slot} ${endpoint.host}:${endpoint.port}`;
}
