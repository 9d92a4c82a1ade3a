import { describe, expect, it } from 'vitest';
import { groupId } from '../../src/common/ids.js';
import { ReadIndexBatcher } from '../../src/raftstore/read-index-batcher.js';
import { manualClock } from '../support/manual-clock.js';

const [A, B, C] = [groupId(1), groupId(2), groupId(3)] as const;

function setup() {
  const clock = manualClock();
  const woken: number[] = [];
  const gate = new ReadIndexBatcher(clock, (group) => void woken.push(group));
  const turn = (): void => gate.beginIteration();
  return { clock, woken, gate, turn };
}

describe('the gate of read rounds', () => {
  it('lets everybody of one turn in, and holds the others until the last answer of it', () => {
    const { woken, gate, turn } = setup();
    turn();
    expect(gate.canStartRound(A)).toBe(true);
    const a = gate.startRound(20);
    expect(gate.canStartRound(B)).toBe(true);
    const b = gate.startRound(1);
    turn();
    expect(gate.canStartRound(A)).toBe(false);
    expect(gate.canStartRound(C)).toBe(false);
    gate.endRound(a);
    expect(gate.canStartRound(C)).toBe(false);
    expect(woken).toEqual([]);
    gate.endRound(b);
    expect(woken).toEqual([A, C]);
    turn();
    expect(gate.canStartRound(A)).toBe(true);
  });

  it('holds nobody back while few reads are under way', () => {
    const { gate, turn } = setup();
    turn();
    gate.startRound(4);
    gate.startRound(3);
    turn();
    expect(gate.canStartRound(A)).toBe(true);
    gate.startRound(1);
    turn();
    expect(gate.canStartRound(A)).toBe(true);
  });

  it('waits for no answer that takes long: a peer that is away stops no other group', () => {
    const { clock, woken, gate, turn } = setup();
    turn();
    const lost = gate.startRound(50);
    turn();
    expect(gate.canStartRound(B)).toBe(false);
    clock.advance(1);
    expect(woken).toEqual([]);
    clock.advance(1);
    expect(woken).toEqual([B]);
    turn();
    expect(gate.canStartRound(B)).toBe(true);
    gate.startRound(50);
    turn();
    // What was given up says nothing about the batch that followed it.
    gate.endRound(lost);
    expect(gate.canStartRound(B)).toBe(false);
  });
});
