import { describe, expect, it } from 'vitest';
import { PeerRejections } from '../../../src/cluster/membership/peer-rejections.js';
import { nodeId } from '../../../src/common/ids.js';

const refusals = (bootstrapped = true, nodes = 3) =>
  new PeerRejections({ nodeCount: () => nodes, bootstrapped: () => bootstrapped });
const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];

describe('a rejected node', () => {
  it('stops when a majority currently rejects its disk', () => {
    const all = refusals();
    expect(all.onRejected(one, 'wrong-disk', false)).toBeNull();
    expect(all.onRejected(one, 'wrong-disk', false)).toBeNull();
    all.onPeerUp(one);
    expect(all.onRejected(three, 'wrong-disk', false)).toBeNull();
    expect(all.onRejected(one, 'wrong-disk', false)).toContain('a different disk');
  });

  it('stops when one peer has seen a boot that it lacks', () => {
    expect(refusals(true, 5).onRejected(two, 'old-boot', false)).toContain('an old copy');
  });

  it('needs a majority if the stale-copy rejection is mutual', () => {
    const all = refusals();
    expect(all.onRejected(one, 'old-boot', true)).toBeNull();
    expect(all.onRejected(three, 'old-boot', true)).toContain('an old copy');
  });

  it('stops on a single rejection before bootstrap', () => {
    expect(refusals(false).onRejected(two, 'wrong-disk', false)).toContain('a different disk');
  });

  it('keeps running on transient rejections', () => {
    const all = refusals(false);
    for (const reason of ['no-common-version', 'old-link', 'closing', 'unknown-node']) {
      expect(all.onRejected(two, reason, false)).toBeNull();
    }
  });
});
