import { describe, expect, test } from 'vitest';
import type { HelloFrame } from '../../../src/rpc/codec/peer-codec.js';
import { commonVersion, Handshaker } from '../../../src/rpc/transport/handshake.js';
import type { PeerProcess } from '../../../src/rpc/transport/transport.js';
import { nodeId } from '../../../src/shard/ids.js';

function validateHello(
  context: ConstructorParameters<typeof Handshaker>[0],
  hello: HelloFrame,
  lastSeen: Omit<PeerProcess, 'versions'> | null,
) {
  const handshaker = new Handshaker(context);
  if (lastSeen !== null) handshaker.lastConnected.set(hello.node, { ...hello, ...lastSeen });
  return handshaker.check(hello);
}

describe('handshake', () => {
  const hello: HelloFrame = {
    clusterId: 'c',
    node: nodeId(2),
    to: nodeId(1),
    diskId: 'd',
    bootId: 'b',
    bootCount: 5,
    versions: { min: 1, max: 2 },
    advertise: 'x:1',
    dialAttempt: 1,
    metadataAt: 0,
    earlierBoots: [],
    earlierBootEnds: [],
  };
  const identity = { ...hello, diskId: 'mine', bootId: 'mine', versions: { min: 2, max: 3 } };
  const context = { self: nodeId(1), identity, checkPeer: () => null };

  test('welcomes a member of the cluster', () => {
    expect(validateHello(context, hello, null)).toBeNull();
    for (const lastSeen of [
      { bootId: 'b', bootCount: 5, diskId: 'd' },
      { bootId: 'earlier', bootCount: 4, diskId: 'd' },
      { bootId: 'earlier', bootCount: 9, diskId: 'another' },
    ]) {
      expect(validateHello(context, hello, lastSeen)).toBeNull();
    }
  });

  test.each([
    ['wrong-cluster', { clusterId: 'other' }, null],
    ['wrong-node', { to: nodeId(3) }, null],
    ['wrong-node', { node: nodeId(1) }, null],
    ['no-common-version', { versions: { min: 4, max: 5 } }, null],
    ['old-boot', {}, { bootId: 'other', bootCount: 5, diskId: 'd' }],
    ['old-boot', {}, { bootId: 'other', bootCount: 6, diskId: 'd' }],
  ] as const)('refuses: %s %o', (reason, change, lastSeen) => {
    expect(validateHello(context, { ...hello, ...change }, lastSeen)).toBe(reason);
  });

  test('calls checkPeer only after the cluster ID check', () => {
    const rejecting = { ...context, checkPeer: () => 'wrong-disk' as const };
    expect(validateHello(rejecting, hello, null)).toBe('wrong-disk');
    expect(validateHello(rejecting, { ...hello, clusterId: 'other' }, null)).toBe('wrong-cluster');
  });

  test('the highest common version is used', () => {
    expect(commonVersion({ min: 1, max: 3 }, { min: 2, max: 5 })).toBe(3);
    expect(commonVersion({ min: 1, max: 1 }, { min: 2, max: 5 })).toBeNull();
  });
});
