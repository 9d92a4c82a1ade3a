import { describe, expect, it } from 'vitest';
import { LeaderCache } from '../../src/raftstore/leader-cache.js';
import { groupId, nodeId, term } from '../../src/shard/ids.js';

const group = groupId(3);

describe('LeaderCache', () => {
  it('ignores updates from older terms', () => {
    const leaders = new LeaderCache();
    leaders.update(group, nodeId(1), term(5));
    leaders.update(group, nodeId(2), term(7));
    leaders.update(group, nodeId(1), term(6));
    expect(leaders.get(group)).toBe(2);
  });

  it('forgets the old leader when a new term has none yet', () => {
    const leaders = new LeaderCache();
    leaders.update(group, nodeId(1), term(5));
    leaders.update(group, null, term(6));
    expect(leaders.get(group)).toBeNull();
    leaders.update(group, nodeId(3), term(6));
    expect(leaders.get(group)).toBe(3);
    leaders.update(group, null, term(6));
    expect(leaders.get(group)).toBe(3);
  });

  it('invalidates a node’s leadership until it is announced again', () => {
    const leaders = new LeaderCache();
    const notified: number[] = [];
    leaders.onChange((changed) => notified.push(changed));
    leaders.update(group, nodeId(1), term(5));
    leaders.invalidateNode(nodeId(1));
    expect(leaders.get(group)).toBeNull();
    leaders.update(group, nodeId(1), term(5));
    expect(leaders.get(group)).toBe(1);
    leaders.update(group, nodeId(1), term(5));
    expect(notified).toEqual([3, 3, 3]);
  });
});
