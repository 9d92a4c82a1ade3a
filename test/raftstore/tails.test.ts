/** DESIGN section 5: without the log behind its copy a follower under load would never catch up. */
import { describe, expect, it } from 'vitest';
import {
  type GroupId,
  groupId,
  type LogIndex,
  logIndex,
  nodeId,
  replicaId,
} from '../../src/common/ids.js';
import { LogRetention, type LogRetentionDeps } from '../../src/raftstore/log-retention.js';

const group = groupId(1);
const [second, third] = [replicaId(2), replicaId(3)];

function setup() {
  const seen = {
    lastIndex: 1000,
    matches: new Map([
      [second, 0],
      [third, 0],
    ]),
    alive: true,
    held: null as LogIndex | null,
  };
  const replica = {
    where: { nodeOf: () => nodeId(2) },
    view: () => ({
      lastIndex: seen.lastIndex,
      progress: [...seen.matches].map(([one, match]) => ({ replica: one, match })),
    }),
  };
  const parts = {
    log: {
      hold(_: GroupId, index: LogIndex | null) {
        seen.held = index;
      },
    },
    replica: () => replica,
    alive: () => seen.alive,
  } as unknown as LogRetentionDeps;
  return { seen, tails: new LogRetention(parts) };
}

describe('the log behind a snapshot', () => {
  it('stays until its receiver has caught up, and goes with it', () => {
    const { seen, tails } = setup();
    tails.begin(group, second, logIndex(500));
    tails.onTick();
    expect(seen.held).toBe(500);
    seen.lastIndex = 5000;
    seen.matches.set(second, 500);
    tails.end(group, second, 'installed');
    tails.onTick();
    expect(seen.held).toBe(500);
    seen.matches.set(second, 3000);
    tails.onTick();
    expect(seen.held).toBe(3000);
    seen.matches.set(second, 4990);
    tails.onTick();
    expect(seen.held).toBeNull();
  });

  it('of several stays for the one that is furthest behind', () => {
    const { seen, tails } = setup();
    tails.begin(group, second, logIndex(500));
    tails.begin(group, third, logIndex(700));
    expect(seen.held).toBe(500);
    tails.end(group, second, 'failed');
    expect(seen.held).toBe(700);
    tails.end(group, third, 'failed');
    expect(seen.held).toBeNull();
  });

  it.each(['is silent', 'is no member any more'])('is let go when its receiver %s', (what) => {
    const { seen, tails } = setup();
    tails.begin(group, second, logIndex(500));
    tails.end(group, second, 'installed');
    tails.onTick();
    expect(seen.held).toBe(500);
    if (what === 'is silent') seen.alive = false;
    else seen.matches.clear();
    tails.onTick();
    expect(seen.held).toBeNull();
  });
});
