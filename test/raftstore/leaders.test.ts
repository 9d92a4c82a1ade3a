import { describe, expect, it } from 'vitest';
import { groupId, nodeId, term } from '../../src/common/ids.js';
import { LeaderCache } from '../../src/raftstore/leader-cache.js';

const group = groupId(3);

describe('who leads what', () => {
  it('the larger term wins, a late word of an older one is ignored', () => {
    const leaders = new LeaderCache();
    leaders.update(group, nodeId(1), term(5));
    leaders.update(group, nodeId(2), term(7));
    leaders.update(group, nodeId(1), term(6));
    expect(leaders.get(group)).toBe(2);
    expect(leaders.term(group)).toBe(7);
  });

  it('a term without a leader yet hides the old one', () => {
    const leaders = new LeaderCache();
    leaders.update(group, nodeId(1), term(5));
    leaders.update(group, null, term(6));
    expect(leaders.get(group)).toBeNull();
    leaders.update(group, nodeId(3), term(6));
    expect(leaders.get(group)).toBe(3);
    leaders.update(group, null, term(6));
    expect(leaders.get(group)).toBe(3);
  });

  it('a lost node leads nothing, and leads again when it says so in the same term', () => {
    const leaders = new LeaderCache();
    const told: number[] = [];
    leaders.onChange((changed) => told.push(changed));
    leaders.update(group, nodeId(1), term(5));
    leaders.invalidateNode(nodeId(1));
    expect(leaders.get(group)).toBeNull();
    leaders.update(group, nodeId(1), term(5));
    expect(leaders.get(group)).toBe(1);
    leaders.update(group, nodeId(1), term(5));
    expect(told).toEqual([3, 3, 3]);
  });
});
