import { describe, expect, it } from 'vitest';
import type { DataDir } from '../../../src/cluster/membership/data-dir.js';
import type { PeerBoot } from '../../../src/cluster/membership/identity-file.js';
import { PeerValidator } from '../../../src/cluster/membership/peer-validator.js';
import type {
  ClusterMetadata,
  NodeLifecycle,
} from '../../../src/cluster/metadata/cluster-metadata.js';
import { MetadataState } from '../../../src/cluster/metadata/metadata-state.js';
import { type LogIndex, logIndex, nodeId } from '../../../src/common/ids.js';
import type { PeerHello } from '../../../src/rpc/transport/types.js';

function rules(
  boots = new Map<number, PeerBoot>(),
  diskId: string | null = null,
  lifecycle: NodeLifecycle = 'serving',
  applied: LogIndex | null = logIndex(20),
  bootstrapped = true,
) {
  const node = { id: 2, diskId, lifecycle };
  const metadata = { nodes: [node], removedNodes: [7] } as unknown as ClusterMetadata;
  const dataDir = {
    identity: { diskId: 'disk', bootstrapped },
    peerBoot: (peer: number) => boots.get(peer) ?? null,
    recordPeerBoot: async (peer: number, boot: PeerBoot) => void boots.set(peer, boot),
  } as unknown as DataDir;
  const parts = { self: nodeId(2), meta: new MetadataState(metadata), dataDir };
  const validator = new PeerValidator({ ...parts, applied: () => applied });
  /** Simulates a completed connection for every accepted handshake. */
  const check = (hello: PeerHello) => {
    const refusal = validator.check(hello);
    if (refusal === null) validator.onPeerUp(hello.node, hello);
    return refusal;
  };
  return { check, boots, validator };
}

const hello = (bootId: string, bootCount: number, diskId = 'disk', node = 2): PeerHello => ({
  node: nodeId(node),
  clusterId: 'c',
  diskId,
  bootId,
  bootCount,
  versions: { min: 1, max: 1 },
  advertise: 'a:1',
  metadataAt: 0,
  earlierBoots: [],
});

describe('PeerValidator', () => {
  it('rejects an unknown node', () => {
    expect(rules().check(hello('x', 1, 'disk', 9))).toBe('unknown-node');
  });

  it('rejects a removed node', () => {
    expect(rules().check(hello('x', 1, 'disk', 7))).toBe('removed-node');
  });

  it('accepts the same boot repeatedly, and a newer one', () => {
    const { check } = rules();
    expect(check(hello('x', 1))).toBeNull();
    expect(check(hello('x', 1))).toBeNull();
    expect(check(hello('y', 2))).toBeNull();
  });

  it('does not record a boot from an inbound handshake alone', () => {
    const { check, validator } = rules();
    expect(check(hello('x', 1))).toBeNull();
    const claims = { ...hello('impostor', 2 ** 40), earlierBoots: ['x'] };
    expect(validator.check({ ...claims, metadataAt: 2 ** 40 })).toBeNull();
    expect(check({ ...hello('y', 2), earlierBoots: ['x'] })).toBeNull();
  });

  it('recognizes a running peer by its boot ID after a local restart', () => {
    const { boots } = rules();
    boots.set(2, { count: 5, bootId: 'x', diskId: 'disk' });
    expect(rules(boots).check(hello('x', 5))).toBeNull();
  });

  it('rejects a stale copy whose boot count has not advanced', () => {
    for (const count of [4, 5]) {
      const boots = new Map([[2, { count: 5, bootId: 'x', diskId: 'disk' }]]);
      expect(rules(boots).check(hello('copy', count))).toBe('old-boot');
    }
  });

  it('rejects a stale copy that lacks the last seen boot, whatever its count', () => {
    const seen = { count: 5, bootId: 'e', diskId: 'disk' };
    const met = (bootCount: number, ...earlierBoots: readonly string[]) =>
      rules(new Map([[2, seen]])).check({ ...hello('new', bootCount), earlierBoots });
    expect(met(6, 'e', 'd')).toBeNull();
    // Boots that this node never saw.
    expect(met(8, 'g', 'f', 'e', 'd')).toBeNull();
    expect(met(6, 'copy 5', 'd')).toBe('old-boot');
    expect(met(8, 'copy 7', 'copy 6', 'copy 5', 'd')).toBe('old-boot');
    // The last seen boot is older than the peer's history.
    expect(met(8, 'g', 'f')).toBeNull();
    expect(met(5, 'd')).toBe('old-boot');
  });

  it('rejects a disk that differs from the registered or first seen one', () => {
    expect(rules(new Map(), 'other').check(hello('x', 1))).toBe('wrong-disk');
    const { check } = rules();
    check(hello('x', 1, 'disk-a'));
    expect(check(hello('y', 2, 'disk-b'))).toBe('wrong-disk');
  });

  it('accepts any disk before bootstrap and remembers the last one', () => {
    const boots = new Map<number, PeerBoot>();
    const unborn = rules(boots, null, 'serving', null, false);
    expect(unborn.check(hello('x', 1, 'disk-a'))).toBeNull();
    expect(unborn.check(hello('y', 1, 'disk-b'))).toBeNull();
    expect(rules(boots).check(hello('z', 1, 'disk-a'))).toBe('wrong-disk');
    expect(rules(boots).check(hello('z', 2, 'disk-b'))).toBeNull();
  });

  it('rejects a lost disk, and accepts its replacement once that has joined', () => {
    const boots = new Map([[2, { count: 9, bootId: 'x', diskId: 'disk' }]]);
    const { check } = rules(boots, 'disk', 'lost');
    expect(check(hello('y', 10))).toBe('wrong-disk');
    expect(check(hello('z', 1, 'new'))).toBe('unknown-node');
    const later = rules(boots, 'new');
    expect(later.check(hello('z', 1, 'new'))).toBeNull();
    expect(later.check(hello('y', 10))).toBe('wrong-disk');
  });

  it('trusts a peer with newer metadata, unless it is removed or a stale copy', () => {
    const later = { metadataAt: 21 };
    const { check } = rules(new Map(), 'other');
    for (const metadataAt of [0, 20]) {
      expect(check({ ...hello('x', 1), metadataAt })).toBe('wrong-disk');
      expect(check({ ...hello('x', 1, 'disk', 9), metadataAt })).toBe('unknown-node');
    }
    expect(check({ ...hello('x', 1), ...later })).toBeNull();
    expect(check({ ...hello('x', 1, 'disk', 9), ...later })).toBeNull();
    expect(check({ ...hello('x', 1, 'disk', 7), ...later })).toBe('removed-node');
    expect(check({ ...hello('copy', 1), ...later })).toBe('old-boot');
    expect(rules(new Map(), 'other', 'lost').check({ ...hello('x', 1), ...later })).toBeNull();
    // Without a local replica there is no index to compare.
    const without = rules(new Map(), 'other', 'serving', null);
    expect(without.check({ ...hello('x', 1), ...later })).toBe('wrong-disk');
  });

  it('advertises its metadata index only if the metadata lists its disk', () => {
    expect(rules(new Map(), 'disk').validator.metadataAt).toBe(20);
    expect(rules(new Map(), 'disk', 'draining').validator.metadataAt).toBe(20);
    expect(rules(new Map(), 'disk', 'lost').validator.metadataAt).toBe(0);
    expect(rules(new Map(), 'other').validator.metadataAt).toBe(0);
    expect(rules().validator.metadataAt).toBe(0);
    expect(rules(new Map(), 'disk', 'serving', null).validator.metadataAt).toBe(0);
  });
});
