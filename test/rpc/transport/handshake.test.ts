import { describe, expect, test } from 'vitest';
import type { HelloFrame } from '../../../src/rpc/codec/peer-codec.js';
import { commonVersion, Handshaker } from '../../../src/rpc/transport/handshake.js';
import { nodeId } from '../../../src/shard/ids.js';

function validateHello(context: ConstructorParameters<typeof Handshaker>[0], hello: HelloFrame) {
  return new Handshaker(context).check(hello);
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
    expect(validateHello(context, hello)).toBeNull();
  });

  test.each([
    ['wrong-cluster', { clusterId: 'other' }],
    ['wrong-node', { to: nodeId(3) }],
    ['wrong-node', { node: nodeId(1) }],
    ['no-common-version', { versions: { min: 4, max: 5 } }],
  ] as const)('refuses: %s %o', (reason, change) => {
    expect(validateHello(context, { ...hello, ...change })).toBe(reason);
  });

  test('calls checkPeer only after the cluster ID check', () => {
    const rejecting = { ...context, checkPeer: () => 'wrong-disk' as const };
    expect(validateHello(rejecting, hello)).toBe('wrong-disk');
    expect(validateHello(rejecting, { ...hello, clusterId: 'other' })).toBe('wrong-cluster');
  });

  test('the highest common version is used', () => {
    expect(commonVersion({ min: 1, max: 3 }, { min: 2, max: 5 })).toBe(3);
    expect(commonVersion({ min: 1, max: 1 }, { min: 2, max: 5 })).toBeNull();
  });
});
