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
  duty: NodeLifecycle = 'serving',
  applied: LogIndex | null = logIndex(20),
  bootstrapped = true,
) {
  const node = { id: 2, diskId, duty };
  const metadata = { nodes: [node], removedNodes: [7] } as unknown as ClusterMetadata;
  const dataDir = {
    identity: { diskId: 'disk', bootstrapped },
    peerBoot: (peer: number) => boots.get(peer) ?? null,
    recordPeerBoot: async (peer: number, boot: PeerBoot) => void boots.set(peer, boot),
  } as unknown as DataDir;
  const parts = { self: nodeId(2), meta: new MetadataState(metadata), dataDir };
  const peerRules = new PeerValidator({ ...parts, applied: () => applied });
  /** Who is not refused is reached, too. */
  const check = (hello: PeerHello) => {
    const refusal = peerRules.check(hello);
    if (refusal === null) peerRules.onPeerUp(hello.node, hello);
    return refusal;
  };
  return { check, boots, peerRules };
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

describe('which peers are talked to', () => {
  it('a node nobody knows is not', () => {
    expect(rules().check(hello('x', 1, 'disk', 9))).toBe('unknown-node');
  });

  it('one that was removed is told so', () => {
    expect(rules().check(hello('x', 1, 'disk', 7))).toBe('removed-node');
  });

  it('the same boot may come again and again, a newer one replaces it', () => {
    const { check } = rules();
    expect(check(hello('x', 1))).toBeNull();
    expect(check(hello('x', 1))).toBeNull();
    expect(check(hello('y', 2))).toBeNull();
  });

  it('a hello alone is not remembered: anybody can say one', () => {
    const { check, peerRules } = rules();
    expect(check(hello('x', 1))).toBeNull();
    const claims = { ...hello('stranger', 2 ** 40), earlierBoots: ['x'] };
    expect(peerRules.check({ ...claims, metadataAt: 2 ** 40 })).toBeNull();
    expect(check({ ...hello('y', 2), earlierBoots: ['x'] })).toBeNull();
  });

  it('a peer that kept running while this node restarted is known by its boot id', () => {
    const { boots } = rules();
    boots.set(2, { count: 5, bootId: 'x', diskId: 'disk' });
    expect(rules(boots).check(hello('x', 5))).toBeNull();
  });

  it('an old copy of a directory comes with a count not above the last: refused', () => {
    for (const count of [4, 5]) {
      const boots = new Map([[2, { count: 5, bootId: 'x', diskId: 'disk' }]]);
      expect(rules(boots).check(hello('copy', count))).toBe('old-boot');
    }
  });

  it('an old copy lacks the boot that was seen last, however often it was started', () => {
    const seen = { count: 5, bootId: 'e', diskId: 'disk' };
    const met = (bootCount: number, ...earlierBoots: readonly string[]) =>
      rules(new Map([[2, seen]])).check({ ...hello('new', bootCount), earlierBoots });
    expect(met(6, 'e', 'd')).toBeNull();
    // Boots that met nobody, or others only.
    expect(met(8, 'g', 'f', 'e', 'd')).toBeNull();
    expect(met(6, 'copy 5', 'd')).toBe('old-boot');
    expect(met(8, 'copy 7', 'copy 6', 'copy 5', 'd')).toBe('old-boot');
    // Further back than it remembers, as after a start of an earlier build.
    expect(met(8, 'g', 'f')).toBeNull();
    expect(met(5, 'd')).toBe('old-boot');
  });

  it('another disk is refused, by the catalogue or by the first meeting', () => {
    expect(rules(new Map(), 'other').check(hello('x', 1))).toBe('wrong-disk');
    const { check } = rules();
    check(hello('x', 1, 'disk-a'));
    expect(check(hello('y', 2, 'disk-b'))).toBe('wrong-disk');
  });

  it('a founder that is not born yet takes the others as they come, and remembers the last', () => {
    const boots = new Map<number, PeerBoot>();
    const unborn = rules(boots, null, 'serving', null, false);
    expect(unborn.check(hello('x', 1, 'disk-a'))).toBeNull();
    expect(unborn.check(hello('y', 1, 'disk-b'))).toBeNull();
    expect(rules(boots).check(hello('z', 1, 'disk-a'))).toBe('wrong-disk');
    expect(rules(boots).check(hello('z', 2, 'disk-b'))).toBeNull();
  });

  it('a lost disk is refused at once, the next one as soon as it is let in, from its first boot on', () => {
    const boots = new Map([[2, { count: 9, bootId: 'x', diskId: 'disk' }]]);
    const { check } = rules(boots, 'disk', 'lost');
    expect(check(hello('y', 10))).toBe('wrong-disk');
    expect(check(hello('z', 1, 'new'))).toBe('unknown-node');
    const later = rules(boots, 'new');
    expect(later.check(hello('z', 1, 'new'))).toBeNull();
    expect(later.check(hello('y', 10))).toBe('wrong-disk');
  });

  it('a later catalogue than its own is believed: new nodes, new disks, but no removed one', () => {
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
    // Without a replica of its own it cannot tell which is later.
    const without = rules(new Map(), 'other', 'serving', null);
    expect(without.check({ ...hello('x', 1), ...later })).toBe('wrong-disk');
  });

  it('says how late its own catalogue is when that names its disk', () => {
    expect(rules(new Map(), 'disk').peerRules.metadataAt).toBe(20);
    expect(rules(new Map(), 'disk', 'draining').peerRules.metadataAt).toBe(20);
    expect(rules(new Map(), 'disk', 'lost').peerRules.metadataAt).toBe(0);
    expect(rules(new Map(), 'other').peerRules.metadataAt).toBe(0);
    expect(rules().peerRules.metadataAt).toBe(0);
    expect(rules(new Map(), 'disk', 'serving', null).peerRules.metadataAt).toBe(0);
  });
});
