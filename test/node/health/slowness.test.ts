import { describe, expect, it } from 'vitest';
import { type Delays, SlownessDetector, type Usage } from '../../../src/node/health/slowness.js';

const HEALTHY: Delays = { disk: 1, reads: 0, link: 0, cpu: 10, cores: 4 };
const LIGHT_LOAD: Usage = {
  idleShare: 0.9,
  usedCores: 0.1,
  reads: { perSecond: 0, meanMs: 0 },
  readIops: 0,
};

interface Conditions {
  readonly own?: Partial<Delays>;
  readonly usage?: Partial<Usage>;
  readonly peers?: readonly Partial<Delays>[];
}

/** Returns a function that lets the conditions last for some seconds, and returns the cause found. */
function createNode() {
  const detector = new SlownessDetector();
  let now = 0;
  return (seconds: number, { own, usage, peers = [{}, {}] }: Conditions = {}) => {
    const others = peers.map((peer) => ({ ...HEALTHY, ...peer }));
    let cause: string | null = null;
    for (let i = 0; i < seconds; i++, now += 1_000)
      cause =
        detector.update({ ...HEALTHY, ...own }, { ...LIGHT_LOAD, ...usage }, others, now)?.cause ??
        null;
    return cause;
  };
}

describe('the cause after a minute', () => {
  const throttled = { own: { cpu: 800, disk: 80 }, usage: { idleShare: 0.05, usedCores: 0.15 } };
  const reading = (disk: number, perSecond: number, meanMs: number) => ({
    own: { disk },
    usage: { reads: { perSecond, meanMs } },
  });

  it.each<[string, string | null, Conditions]>([
    ['a slow disk', 'disk', { own: { disk: 200 } }],
    ['two slow disks of three', 'disk', { own: { disk: 200 }, peers: [{ disk: 200 }, {}] }],
    ['syncs that queue behind cold reads', null, reading(60, 3000, 15)],
    ['syncs far slower than cold reads', 'disk', reading(200, 3000, 15)],
    ['a disk that is slow with few reads', 'disk', reading(200, 40, 200)],
    ['few and slow reads', 'reads', { own: { reads: 2000 }, usage: { readIops: 6 } }],
    ['reads that use up the IOPS', null, { own: { reads: 5000 }, usage: { readIops: 80 } }],
    [
      'queued reads on equally slow disks',
      null,
      { own: { reads: 60_000 }, peers: [{ reads: 2000 }] },
    ],
    ['a slow link', 'link', { own: { link: 100 } }],
    ['a far smaller CPU quota', 'cpu', throttled],
    ['the same CPU quota', null, { ...throttled, peers: [{ cores: 0.15 }, { cores: 0.15 }] }],
    ['one overloaded machine', null, { ...throttled, peers: [{ cpu: 400 }, { cpu: 500 }] }],
    ['a disk below the floor', null, { own: { disk: 15 } }],
    ['similar disks', null, { own: { disk: 200 }, peers: [{ disk: 80 }, { disk: 100 }] }],
    ['no healthy peer', null, { own: { disk: 200 }, peers: [] }],
    [
      'a saturated event loop',
      null,
      { own: { disk: 200, link: 200 }, usage: { idleShare: 0.02, usedCores: 1 } },
    ],
  ])('of %s is %s', (_title, cause, conditions) => {
    expect(createNode()(60, conditions)).toBe(cause);
  });
});

it('ignores short episodes', () => {
  const run = createNode();
  for (let i = 0; i < 10; i++) {
    expect(run(3, { own: { disk: 500 } })).toBeNull();
    run(1);
  }
});

it('recovers only well below the threshold', () => {
  const run = createNode();
  run(10, { own: { disk: 200 } });
  expect(run(60, { own: { disk: 15 } })).toBe('disk');
  expect(run(11, { own: { disk: 5 } })).toBeNull();
});

it('takes longer to recover after each relapse, until it has been healthy for ten minutes', () => {
  const run = createNode();
  const secondsToRecover = (): number => {
    run(10, { own: { disk: 200 } });
    let seconds = 0;
    while (run(1) !== null) seconds++;
    return seconds;
  };
  expect(Array.from({ length: 7 }, secondsToRecover)).toEqual([10, 20, 40, 80, 160, 320, 320]);
  run(600);
  expect(secondsToRecover()).toBe(10);
});
