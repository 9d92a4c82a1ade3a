/**
 * Presents the topology in Redis Cluster terms, with each slot assigned to its shard's leader.
 * Nodes are advertised by their cluster listener. A wildcard host is replaced by the node's peer
 * host or the address that the client connected to.
 */
import { isWildcard, splitAddress } from '../../common/address.js';
import type { Buckets } from '../../common/commands/buckets.js';
import { BUCKETS, SLOTS_PER_BUCKET } from '../../common/shard/slot.js';
import type { Client } from './client.js';
import { redisNodeId } from './info.js';
import type { DoorNode, DoorPeer, DoorShard } from './types.js';

export interface Endpoint {
  readonly node: number;
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly alive: boolean;
}

export interface SlotRange {
  readonly shard: DoorShard;
  /** The leader first; at least one. */
  readonly endpoints: readonly Endpoint[];
}

/** An IPv6 listener reports IPv4 addresses in mapped form. */
const withoutPrefix = (host: string): string => host.replace(/^::ffff:/, '');

/** Returns null if the node's cluster listener is disabled or not yet known. */
export function endpointOf(node: DoorNode, peer: DoorPeer, asker: Client): Endpoint | null {
  if (peer.redisCluster === null) return null;
  const { host, port } = splitAddress(peer.redisCluster);
  const beside = peer.host === null || isWildcard(peer.host) ? null : peer.host;
  const cameIn = withoutPrefix(splitAddress(asker.localAddress).host);
  const elsewhere = peer.id === node.nodeId ? cameIn : (beside ?? cameIn);
  return {
    node: peer.id,
    id: redisNodeId(node.clusterId, peer.id),
    host: isWildcard(host) ? elsewhere : withoutPrefix(host),
    port,
    alive: peer.alive,
  };
}

export function endpoints(node: DoorNode, asker: Client): Map<number, Endpoint> {
  const found = new Map<number, Endpoint>();
  for (const peer of node.nodes()) {
    const endpoint = endpointOf(node, peer, asker);
    if (endpoint !== null) found.set(peer.id, endpoint);
  }
  return found;
}

/** An inclusive range of slots. */
export interface SlotRun {
  readonly first: number;
  readonly last: number;
}

export function joined<T extends SlotRun>(runs: readonly T[], same: (a: T, b: T) => boolean): T[] {
  const found: T[] = [];
  for (const run of runs) {
    const before = found.at(-1);
    if (before !== undefined && before.last + 1 === run.first && same(before, run)) {
      found[found.length - 1] = { ...before, last: run.last };
    } else found.push(run);
  }
  return found;
}

/** Returns the shards in slot order, omitting those with no advertised node. */
export function slotRanges(node: DoorNode, asker: Client): SlotRange[] {
  const known = endpoints(node, asker);
  const ranges: SlotRange[] = [];
  for (const shard of [...node.shards()].sort((a, b) => a.firstSlot - b.firstSlot)) {
    const rank = (id: number): number =>
      id === shard.leader ? 0 : known.get(id)?.alive === true ? 1 : 2;
    const members = [...new Set([...(shard.leader === null ? [] : [shard.leader]), ...shard.nodes])]
      .sort((a, b) => rank(a) - rank(b) || a - b)
      .flatMap((id) => known.get(id) ?? []);
    if (members.length > 0) ranges.push({ shard, endpoints: members });
  }
  return ranges;
}

export const EVERY_BUCKET: readonly Buckets[] = [{ first: 0, last: BUCKETS - 1 }];

/**
 * Returns the buckets that a keyspace-wide command covers on this node. Cluster clients query every
 * master and combine the replies, so each node covers only its advertised slots. The range
 * containing `cursorBucket` is included even if its leader changed, so that a running SCAN finishes
 * it.
 */
export function bucketsFor(node: DoorNode, asker: Client, under?: number): readonly Buckets[] {
  if (asker.mode === 'standalone') return EVERY_BUCKET;
  const own = slotRanges(node, asker)
    .map(({ shard: { firstSlot, lastSlot }, endpoints: [master] }) => ({
      first: Math.floor(firstSlot / SLOTS_PER_BUCKET),
      last: Math.floor(lastSlot / SLOTS_PER_BUCKET),
      isOwn: master?.node === node.nodeId,
    }))
    .filter(
      ({ first, last, isOwn }) => isOwn || (under !== undefined && first <= under && under <= last),
    );
  return joined(own, () => true);
}
