import { expect, it } from 'vitest';
import { findRebuildBlocker } from '../../../src/cluster/membership/rebuild-approval.js';

const members = [1, 2, 3].map((node) => ({ node, role: 'voter' }));
const range = { first: 0, last: 9 };
const SHARD = { id: 1, members, range, rangeEpoch: 2, mergeState: { kind: 'frozen' } };
const COPY = { group: 1, applied: 10, quarantined: false, members, range, rangeEpoch: 2 };
const PEERS = {
  intact: { groups: [COPY] },
  empty: { groups: [] },
  behind: { groups: [{ ...COPY, applied: 9 }] },
  'before a merge': { groups: [{ ...COPY, rangeEpoch: 1 }] },
  'past a merge': { groups: [{ ...COPY, group: 2, applied: 1, rangeEpoch: 3 }] },
  quarantined: { groups: [{ ...COPY, quarantined: true }] },
  corrupt: { groups: [COPY], storeDamage: { kind: 'corrupt', verifiedGroups: [1] } },
  unverified: { groups: [COPY], storeDamage: { kind: 'corrupt', verifiedGroups: [] } },
  unreadable: { groups: [COPY], hasFailingRead: true },
};

it.each([
  [1, 'closed', 'intact', 'empty', true],
  [1, 'closed', 'behind', 'quarantined', false],
  [1, 'closed', 'before a merge', 'empty', false],
  [1, 'closed', 'past a merge', 'empty', true],
  [1, 'closed', 'corrupt', 'empty', false],
  [3, 'closed', 'corrupt', 'corrupt', true],
  [1, 'open', 'intact', 'empty', false],
  [1, 'open', 'intact', 'quarantined', true],
  [1, 'open', 'intact', 'unreadable', true],
  [1, 'open', 'unreadable', 'unreadable', false],
  [1, 'open', 'corrupt', 'corrupt', true],
  [1, 'open', 'corrupt', 'unverified', true],
  [1, 'open', 'unverified', 'unverified', false],
  [2, 'open', 'corrupt', 'intact', false],
] as const)('node %i, store %s, peers %s and %s: rebuilds %s', (node, store, a, b, expected) => {
  const isStoreOpen = store === 'open';
  const peers = [1, 2, 3].filter((id) => id !== node);
  const reports = new Map([a, b].map((state, i) => [peers[i]!, PEERS[state] as never]));
  const request = {
    node,
    isStoreOpen,
    replicas: [{ group: 1, commit: 10, isServing: isStoreOpen }],
  };
  const blocker = findRebuildBlocker(request, reports, { merged: [], shards: [SHARD as never] });
  expect(blocker === null).toBe(expected);
});

it('keeps a store that has yet to split off a shard of which no copy exists', () => {
  const request = { node: 1, isStoreOpen: false, replicas: [] };
  const metadata = { merged: [], shards: [SHARD as never] };
  expect(findRebuildBlocker(request, new Map(), metadata)).toContain('shard 1');
});
