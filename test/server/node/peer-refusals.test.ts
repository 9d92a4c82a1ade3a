import { describe, expect, it } from 'vitest';
import { PeerRejections } from '../../../src/cluster/membership/peer-rejections.js';
import { nodeId } from '../../../src/common/ids.js';

const refusals = (bootstrapped = true, nodes = 3) =>
  new PeerRejections({ nodeCount: () => nodes, bootstrapped: () => bootstrapped });
const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];

describe('a node that peers refuse ends', () => {
  it('when a majority knows another disk, counting those that do so now', () => {
    const all = refusals();
    expect(all.onRejected(one, 'wrong-disk', false)).toBeNull();
    expect(all.onRejected(one, 'wrong-disk', false)).toBeNull();
    all.onPeerUp(one);
    expect(all.onRejected(three, 'wrong-disk', false)).toBeNull();
    expect(all.onRejected(one, 'wrong-disk', false)).toContain('another disk');
  });

  it('at the word of one that has met a boot which it lacks', () => {
    expect(refusals(true, 5).onRejected(two, 'old-boot', false)).toContain('an old copy');
  });

  it('not at the word of one that lacks a boot itself, but of a majority of such', () => {
    const all = refusals();
    expect(all.onRejected(one, 'old-boot', true)).toBeNull();
    expect(all.onRejected(three, 'old-boot', true)).toContain('an old copy');
  });

  it('at the word of any while the cluster is not founded', () => {
    expect(refusals(false).onRejected(two, 'wrong-disk', false)).toContain('another disk');
  });

  it('for no reason that may pass', () => {
    const all = refusals(false);
    for (const reason of ['no-common-version', 'old-link', 'closing', 'unknown-node']) {
      expect(all.onRejected(two, reason, false)).toBeNull();
    }
  });
});
