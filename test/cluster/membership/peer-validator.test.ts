import { describe, expect, it } from 'vitest';
import type { DataDir } from '../../../src/cluster/membership/data-dir.js';
import type { PeerBoot } from '../../../src/cluster/membership/identity-file.js';
import { PeerRejections, PeerValidator } from '../../../src/cluster/membership/peer-validator.js';
import {
  type ClusterMetadata,
  NO_USERS,
  type NodeLifecycle,
} from '../../../src/cluster/metadata/cluster-metadata.js';
import { MetadataState } from '../../../src/cluster/metadata/metadata-state.js';
import type { PeerHello } from '../../../src/rpc/transport/transport.js';
import { type LogIndex, logIndex, type NodeId, nodeId } from '../../../src/shard/ids.js';

function setup(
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
  const deps = { self: nodeId(2), meta: new MetadataState(metadata), dataDir };
  const validator = new PeerValidator({ ...deps, applied: () => applied });
  /** Simulates a completed connection for every accepted handshake. */
  const check = (hello: PeerHello) => {
    const rejection = validator.check(hello);
    if (rejection === null) validator.onPeerUp(hello.node, hello, 0);
    return rejection;
  };
  return { check, boots, validator, meta: deps.meta };
}

const hello = (bootId: string, bootCount: number, diskId = 'disk', node = 2): PeerHello => ({
  node: nodeId(node),
  clusterId: 'c',
  diskId,
  bootId,
  bootCount,
  versions: { min: 13, max: 13 },
  advertise: 'a:1',
  metadataAt: 0,
  earlierBoots: [],
  earlierBootEnds: [],
});

describe('PeerValidator', () => {
  it('believes a claim of newer metadata only with authentication, once there are users', () => {
    const { validator, meta } = setup();
    const unknown = { ...hello('x', 1, 'disk', 9), metadataAt: 21 };
    expect(validator.check({ ...unknown, isUnauthenticated: true })).toBeNull();
    meta.adopt({ ...meta.metadata, users: { ...NO_USERS, version: 1 } });
    expect(validator.check({ ...unknown, isUnauthenticated: true })).toBe('unknown-node');
    expect(validator.check(unknown)).toBeNull();
    expect(validator.check({ ...hello('x', 1), isUnauthenticated: true })).toBeNull();
  });

  it('lets no unauthenticated hello displace a connected member, once there are users', () => {
    const { check, validator, meta } = setup();
    meta.adopt({ ...meta.metadata, users: { ...NO_USERS, version: 1 } });
    const plaintext = (bootId: string, count: number) =>
      check({ ...hello(bootId, count), isUnauthenticated: true });
    expect(check(hello('x', 1))).toBeNull();
    expect([plaintext('forged', 9), plaintext('x', 1)]).toEqual(Array(2).fill('already-connected'));
    // The member is rolled back to a build without authentication, and opens several streams.
    validator.onPeerDown(nodeId(2));
    expect([plaintext('y', 2), plaintext('y', 2)]).toEqual([null, null]);
    expect(plaintext('forged', 9)).toBe('already-connected');
    expect(check(hello('z', 3))).toBeNull();
  });

  it('rejects an unknown node', () => {
    expect(setup().check(hello('x', 1, 'disk', 9))).toBe('unknown-node');
  });

  it.each([
    [[99, 8], 'old-boot'],
    [[99, 9], null],
    [[99, 0], null],
    [[], null],
  ])('compares the highest frame of a boot with its end in %j', (earlierBootEnds, expected) => {
    const { check, validator, boots } = setup();
    check(hello('x', 1));
    for (const frame of [3, 9, 5]) validator.onSyncedFrame(nodeId(2), frame, 0);
    const later = { ...hello('z', 3), earlierBoots: ['y', 'x'], earlierBootEnds };
    expect(validator.check(later)).toBe(expected);
    validator.onPeerDown(nodeId(2));
    check(hello('x', 1));
    expect(setup(boots).check(later)).toBe(expected);
  });

  it('counts no frame toward another boot or disk', () => {
    const { check, validator, boots } = setup();
    check(hello('x', 1));
    validator.onSyncedFrame(nodeId(2), 9, 0);
    validator.onPeerDown(nodeId(2));
    validator.onSyncedFrame(nodeId(2), 50, 60_000);
    expect(boots.get(2)?.frame).toBe(9);
    validator.onPeerUp(nodeId(2), hello('y', 1, 'new disk'), 0);
    expect(boots.get(2)?.frame).toBe(0);
  });

  describe.each([true, false])('with a copy connected (disk seen before: %s)', (isKnown) => {
    const peer = nodeId(2);
    const current = { ...hello('current', 2), earlierBoots: ['x'] };
    function connectCopy() {
      const { check, validator } = setup();
      if (isKnown) check(hello('x', 1));
      check({ ...current, bootId: 'copy' });
      return validator;
    }

    it('accepts the current directory once the copy has left without taking part', () => {
      const validator = connectCopy();
      validator.onHeartbeat(peer, 9_999);
      expect(validator.check(current)).toBe('already-connected');
      validator.onPeerDown(peer);
      expect(validator.check(current)).toBeNull();
      expect(validator.check({ ...current, diskId: 'other' })).toBe('wrong-disk');
    });

    it.each<[string, (validator: PeerValidator) => void]>([
      ['sent a Raft message', (validator) => validator.recordBoot(peer)],
      ['synced a frame', (validator) => validator.onSyncedFrame(peer, 1, 0)],
      ['stayed connected', (validator) => validator.onHeartbeat(peer, 10_000)],
    ])('rejects any other directory once the copy has %s', (_, takePart) => {
      const validator = connectCopy();
      takePart(validator);
      validator.onPeerDown(peer);
      expect(validator.check(current)).toBe('old-boot');
    });
  });

  it('rejects a removed node', () => {
    expect(setup().check(hello('x', 1, 'disk', 7))).toBe('removed-node');
  });

  it('accepts the same boot repeatedly, and a newer one', () => {
    const { check } = setup();
    expect(check(hello('x', 1))).toBeNull();
    expect(check(hello('x', 1))).toBeNull();
    expect(check(hello('y', 2))).toBeNull();
  });

  it('does not record a boot from an inbound handshake alone', () => {
    const { check, validator } = setup();
    expect(check(hello('x', 1))).toBeNull();
    const claims = { ...hello('impostor', 2 ** 40), earlierBoots: ['x'] };
    expect(validator.check({ ...claims, metadataAt: 2 ** 40 })).toBeNull();
    expect(check({ ...hello('y', 2), earlierBoots: ['x'] })).toBeNull();
  });

  it('recognizes a running peer by its boot ID after a local restart', () => {
    const { boots } = setup();
    boots.set(2, { count: 5, bootId: 'x', diskId: 'disk' });
    expect(setup(boots).check(hello('x', 5))).toBeNull();
  });

  it('rejects a stale copy whose boot count has not advanced', () => {
    for (const count of [4, 5]) {
      const boots = new Map([[2, { count: 5, bootId: 'x', diskId: 'disk' }]]);
      expect(setup(boots).check(hello('copy', count))).toBe('old-boot');
    }
  });

  it('rejects a stale copy that lacks the last seen boot, whatever its count', () => {
    const seen = { count: 5, bootId: 'e', diskId: 'disk' };
    const checkHistory = (bootCount: number, ...earlierBoots: readonly string[]) =>
      setup(new Map([[2, seen]])).check({ ...hello('new', bootCount), earlierBoots });
    expect(checkHistory(6, 'e', 'd')).toBeNull();
    // Boots that this node never saw.
    expect(checkHistory(8, 'g', 'f', 'e', 'd')).toBeNull();
    expect(checkHistory(6, 'copy 5', 'd')).toBe('old-boot');
    expect(checkHistory(8, 'copy 7', 'copy 6', 'copy 5', 'd')).toBe('old-boot');
    // The last seen boot is older than the peer's history.
    expect(checkHistory(8, 'g', 'f')).toBeNull();
    expect(checkHistory(5, 'd')).toBe('old-boot');
  });

  it('rejects a disk that differs from the registered or first seen one', () => {
    expect(setup(new Map(), 'other').check(hello('x', 1))).toBe('wrong-disk');
    const { check } = setup();
    check(hello('x', 1, 'disk-a'));
    expect(check(hello('y', 2, 'disk-b'))).toBe('wrong-disk');
  });

  it('accepts any disk before bootstrap and remembers the last one', () => {
    const boots = new Map<number, PeerBoot>();
    const bootstrapping = setup(boots, null, 'serving', null, false);
    expect(bootstrapping.check(hello('x', 1, 'disk-a'))).toBeNull();
    expect(bootstrapping.check(hello('y', 1, 'disk-b'))).toBeNull();
    expect(setup(boots).check(hello('z', 1, 'disk-a'))).toBe('wrong-disk');
    expect(setup(boots).check(hello('z', 2, 'disk-b'))).toBeNull();
  });

  it('rejects a lost disk, and accepts its replacement once that has joined', () => {
    const boots = new Map([[2, { count: 9, bootId: 'x', diskId: 'disk' }]]);
    const { check } = setup(boots, 'disk', 'lost');
    expect(check(hello('y', 10))).toBe('wrong-disk');
    expect(check(hello('z', 1, 'new'))).toBe('unknown-node');
    const later = setup(boots, 'new');
    expect(later.check(hello('z', 1, 'new'))).toBeNull();
    expect(later.check(hello('y', 10))).toBe('wrong-disk');
  });

  it('trusts a peer with newer metadata, unless it is removed or a stale copy', () => {
    const later = { metadataAt: 21 };
    const { check } = setup(new Map(), 'other');
    for (const metadataAt of [0, 20]) {
      expect(check({ ...hello('x', 1), metadataAt })).toBe('wrong-disk');
      expect(check({ ...hello('x', 1, 'disk', 9), metadataAt })).toBe('unknown-node');
    }
    expect(check({ ...hello('x', 1), ...later })).toBeNull();
    expect(check({ ...hello('x', 1, 'disk', 9), ...later })).toBeNull();
    expect(check({ ...hello('x', 1, 'disk', 7), ...later })).toBe('removed-node');
    expect(check({ ...hello('copy', 1), ...later })).toBe('old-boot');
    expect(setup(new Map(), 'other', 'lost').check({ ...hello('x', 1), ...later })).toBeNull();
    // Without a local replica there is no index to compare.
    const without = setup(new Map(), 'other', 'serving', null);
    expect(without.check({ ...hello('x', 1), ...later })).toBe('wrong-disk');
  });

  it('advertises its metadata index only if the metadata lists its disk', () => {
    expect(setup(new Map(), 'disk').validator.metadataAt).toBe(20);
    expect(setup(new Map(), 'disk', 'draining').validator.metadataAt).toBe(20);
    expect(setup(new Map(), 'disk', 'lost').validator.metadataAt).toBe(0);
    expect(setup(new Map(), 'other').validator.metadataAt).toBe(0);
    expect(setup().validator.metadataAt).toBe(0);
    expect(setup(new Map(), 'disk', 'serving', null).validator.metadataAt).toBe(0);
  });
});

function newTracker(bootstrapped = true, nodeCount = 3) {
  const rejections = new PeerRejections();
  return {
    onPeerUp: (peer: NodeId) => rejections.onPeerUp(peer),
    onRejected: (peer: NodeId, reason: string, mutual: boolean) =>
      rejections.onRejected(peer, reason, mutual, { nodeCount, bootstrapped }),
  };
}
const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];

describe('a rejected node', () => {
  it('stops when a majority currently rejects its disk', () => {
    const tracker = newTracker();
    expect(tracker.onRejected(one, 'wrong-disk', false)).toBeNull();
    expect(tracker.onRejected(one, 'wrong-disk', false)).toBeNull();
    tracker.onPeerUp(one);
    expect(tracker.onRejected(three, 'wrong-disk', false)).toBeNull();
    expect(tracker.onRejected(one, 'wrong-disk', false)).toContain('a different disk');
  });

  it('stops when one peer has seen a boot that it lacks', () => {
    expect(newTracker(true, 5).onRejected(two, 'old-boot', false)).toContain('an old copy');
  });

  it('needs a majority if the stale-copy rejection is mutual', () => {
    const tracker = newTracker();
    expect(tracker.onRejected(one, 'old-boot', true)).toBeNull();
    expect(tracker.onRejected(three, 'old-boot', true)).toContain('an old copy');
  });

  it('stops on a single rejection before bootstrap', () => {
    expect(newTracker(false).onRejected(two, 'wrong-disk', false)).toContain('a different disk');
  });

  it('keeps running on transient rejections', () => {
    const tracker = newTracker(false);
    for (const reason of ['no-common-version', 'old-link', 'closing', 'unknown-node']) {
      expect(tracker.onRejected(two, reason, false)).toBeNull();
    }
  });
});
