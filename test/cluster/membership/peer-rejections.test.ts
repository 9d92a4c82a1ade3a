import { describe, expect, it } from 'vitest';
import { PeerRejections } from '../../../src/cluster/membership/peer-rejections.js';
import { nodeId } from '../../../src/common/ids.js';

const newTracker = (bootstrapped = true, nodes = 3) =>
  new PeerRejections({ nodeCount: () => nodes, bootstrapped: () => bootstrapped });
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
