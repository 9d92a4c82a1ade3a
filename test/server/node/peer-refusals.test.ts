import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../src/common/ids.js';
import { PeerRefusals } from '../../../src/server/node/peer-refusals.js';

const refusals = (bootstrapped = true, nodes = 3) =>
  new PeerRefusals({ nodes: () => nodes, bootstrapped: () => bootstrapped });
const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];

describe('a node that peers refuse ends', () => {
  it('when a majority knows another disk, counting those that do so now', () => {
    const all = refusals();
    expect(all.judge(one, 'wrong-disk', false)).toBeNull();
    expect(all.judge(one, 'wrong-disk', false)).toBeNull();
    all.onPeerUp(one);
    expect(all.judge(three, 'wrong-disk', false)).toBeNull();
    expect(all.judge(one, 'wrong-disk', false)).toContain('another disk');
  });

  it('at the word of one that has met a boot which it lacks', () => {
    expect(refusals(true, 5).judge(two, 'old-boot', false)).toContain('an old copy');
  });

  it('not at the word of one that lacks a boot itself, but of a majority of such', () => {
    const all = refusals();
    expect(all.judge(one, 'old-boot', true)).toBeNull();
    expect(all.judge(three, 'old-boot', true)).toContain('an old copy');
  });

  it('at the word of any while the cluster is not founded', () => {
    expect(refusals(false).judge(two, 'wrong-disk', false)).toContain('another disk');
  });

  it('for no reason that may pass', () => {
    const all = refusals(false);
    for (const reason of ['no-common-version', 'old-link', 'closing', 'unknown-node']) {
      expect(all.judge(two, reason, false)).toBeNull();
    }
  });
});
