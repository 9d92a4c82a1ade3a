import { expect, it } from 'vitest';
import { PeerAddresses } from '../../../src/cluster/membership/peer-addresses.js';
import { nodeId } from '../../../src/common/ids.js';
import { manualClock } from '../../support/manual-clock.js';

const at = (peer: string | null) => ({
  addresses: { grpc: null, redis: null, http: null, redisCluster: null, peer },
});
const two = nodeId(2);

function setup(listed: string | null) {
  const clock = manualClock();
  const seen = { up: false };
  const bootstrap = listed === null ? null : new Map([[two, listed]]);
  const where = new PeerAddresses({ clock, bootstrap, connected: () => seen.up });
  return { clock, seen, where };
}

it('who is not reached is looked for at both addresses, in turns', () => {
  const { clock, seen, where } = setup('new:1');
  const nodes = [{ id: 2, ...at('old:1') }];
  expect([where.dialAddress(two, at('old:1')), where.needsRedial(nodes)]).toEqual(['old:1', false]);
  clock.advance(3_000);
  expect([where.dialAddress(two, at('old:1')), where.needsRedial(nodes)]).toEqual(['new:1', true]);
  expect(where.needsRedial(nodes)).toBe(false);
  clock.advance(3_000);
  expect([where.dialAddress(two, at('old:1')), where.needsRedial(nodes)]).toEqual(['old:1', true]);
  clock.advance(3_000);
  seen.up = true;
  expect([where.dialAddress(two, at('old:1')), where.needsRedial(nodes)]).toEqual(['old:1', false]);
});

it('without another address the catalogue alone is asked', () => {
  for (const listed of [null, 'old:1']) {
    const { clock, where } = setup(listed);
    clock.advance(3_000);
    expect(where.dialAddress(two, at('old:1'))).toBe('old:1');
    expect(where.needsRedial([{ id: 2, ...at('old:1') }])).toBe(false);
    expect(where.dialAddress(two, at(null))).toBeNull();
  }
});
