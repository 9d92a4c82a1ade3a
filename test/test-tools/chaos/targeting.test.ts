/** Tests which nodes and links a planned fault affects. */
import { describe, expect, it } from 'vitest';
import {
  affectedNodes,
  chooseVictim,
  describeFault,
  resolveFault,
} from '../../../src/test-tools/chaos/faults.js';
import type {
  PlannedFault,
  FaultSpec as TimedSpec,
} from '../../../src/test-tools/chaos/schedule.js';

type Untimed<Spec> = Spec extends unknown ? Omit<Spec, 'forMs'> : never;
type FaultSpec = Untimed<TimedSpec>;

const NODES = [1, 2, 3];
const planned = (spec: FaultSpec, change: Partial<PlannedFault> = {}): PlannedFault => ({
  atMs: 0,
  target: { kind: 'node', index: 1 },
  peerIndex: 0,
  mayBreakQuorum: false,
  spec: { ...spec, forMs: 700 },
  ...change,
});
const KILL: FaultSpec = { kind: 'kill' };
const clusterState = (disabled: number[] = [], leaders: number[] = [], nodes = NODES) =>
  [{ nodes, leaders: () => leaders }, new Set(disabled)] as const;

describe('chooseVictim', () => {
  it('picks the targeted node or leader', () => {
    expect(chooseVictim(planned(KILL), ...clusterState())).toBe(2);
    const target = { kind: 'leader', index: 4 } as const;
    expect(chooseVictim(planned(KILL, { target }), ...clusterState([], [3, 3, 1]))).toBe(3);
    expect(chooseVictim(planned(KILL, { target }), ...clusterState())).toBe(2);
  });

  it('picks an already disabled node rather than break quorum', () => {
    expect(chooseVictim(planned(KILL), ...clusterState([3]))).toBe(3);
    expect(chooseVictim(planned({ kind: 'slow-disk', delayMs: null }), ...clusterState([3]))).toBe(
      3,
    );
    const five = clusterState([3], [], [1, 2, 3, 4, 5]);
    expect(chooseVictim(planned(KILL), ...five)).toBe(2);
  });

  it('keeps the target if the fault may break quorum or disables no node', () => {
    expect(chooseVictim(planned(KILL, { mayBreakQuorum: true }), ...clusterState([3]))).toBe(2);
    expect(chooseVictim(planned({ kind: 'clock', offsetMs: 5 }), ...clusterState([3]))).toBe(2);
    expect(chooseVictim(planned({ kind: 'slow-disk', delayMs: 9 }), ...clusterState([3]))).toBe(2);
    const pair: FaultSpec = { kind: 'partition', shape: 'pair', clog: false };
    expect(chooseVictim(planned(pair), ...clusterState([3]))).toBe(2);
  });
});

describe('resolveFault', () => {
  const links = (spec: FaultSpec, peerIndex = 0): string => {
    const fault = resolveFault(planned(spec, { peerIndex }), 2, NODES);
    if (!('links' in fault)) return expect.fail('no links');
    return fault.links.map(({ from, to }) => `${from}>${to}`).join(' ');
  };
  const cut = (shape: 'isolate' | 'mute' | 'deaf' | 'pair' | 'one-way', other = 0): string =>
    links({ kind: 'partition', shape, clog: false }, other);

  it('selects the links for each shape', () => {
    expect(cut('isolate')).toBe('1>2 2>1 2>3 3>2');
    expect(cut('mute')).toBe('2>1 2>3');
    expect(cut('deaf')).toBe('1>2 3>2');
    expect(cut('pair')).toBe('1>2 2>1');
    expect(cut('pair', 1)).toBe('2>3 3>2');
    expect(cut('one-way', 3)).toBe('2>3');
    expect(links({ kind: 'delay', shape: 'isolate', delayMs: 5 })).toBe('1>2 2>1 2>3 3>2');
    expect(links({ kind: 'delay', shape: 'all', delayMs: 5 }).split(' ')).toHaveLength(6);
  });

  it.each<[FaultSpec, string, number[]]>([
    [KILL, 'node 2 killed, down for 700 ms', [2]],
    [{ kind: 'pause' }, 'node 2 paused for 700 ms', [2]],
    [{ kind: 'partition', shape: 'mute', clog: true }, 'clogged for 700 ms: 2>1 2>3', [2]],
    [{ kind: 'partition', shape: 'pair', clog: false }, 'cut for 700 ms: 1>2 2>1', [1, 2]],
    [
      { kind: 'delay', shape: 'isolate', delayMs: 5 },
      'delayed by 5 ms for 700 ms: 1>2 2>1 2>3 3>2',
      [2],
    ],
    [{ kind: 'slow-disk', delayMs: null }, 'disk of node 2 hangs for 700 ms', [2]],
    [{ kind: 'slow-disk', delayMs: 9 }, 'disk of node 2 slowed by 9 ms for 700 ms', [2]],
    [{ kind: 'clock', offsetMs: -60 }, 'clock of node 2 off by -60 ms for 700 ms', [2]],
  ])('describes %j and its affected nodes', (spec, description, nodes) => {
    const fault = resolveFault(planned(spec), 2, NODES);
    expect(describeFault(fault)).toBe(description);
    expect(affectedNodes(fault)).toEqual(nodes);
  });
});
