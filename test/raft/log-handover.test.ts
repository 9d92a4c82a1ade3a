import { expect, it } from 'vitest';
import { at, entries, type State, TestReplica } from './support/build.js';

function offerOf(state: State, after = 1) {
  const { raft } = new TestReplica(state);
  expect(raft.offerLog(at(after))).toBeNull();
  raft.setMayLead(false);
  return raft.offerLog(at(after))!;
}

it('persists a longer log with its commit index, and acknowledges nothing', () => {
  const { raft } = new TestReplica({ log: [1], commit: 1 });
  const offer = offerOf({ log: [1, 2, 2], commit: 2 });
  expect(raft.adoptLog(offer)).toBe(3);
  expect(raft.ready()).toMatchObject({
    entries: offer.entries,
    hardState: { term: 2, commit: 2 },
    messages: [],
    messagesAfterPersist: [],
  });
  expect(raft.adoptLog(offer)).toBeNull();
});

it.each<[string, State]>([
  ['is longer but older', { log: [1, 1, 1, 1] }],
  ['starts after a gap', { lastCompacted: [3, 2], log: [2] }],
])('keeps its entries if the other log %s', (_, state) => {
  const { raft } = new TestReplica({ log: [1, 2], commit: 1 });
  expect(raft.adoptLog(offerOf(state))).toBeNull();
  expect(raft.status()).toMatchObject({ lastIndex: 2, commit: 1 });
});

it('does not let a leader commit the replacement of an entry that it has matched', () => {
  const node = new TestReplica({ term: 4, log: [1, 2], commit: 1 });
  expect(node.raft.adoptLog(offerOf({ log: [1, 3] }))).toBe(2);
  node.step('heartbeat', 2, 4, { commit: at(2), round: 0 });
  expect(node.raft.status().commit).toBe(1);
});

it('offers its log while an unapplied configuration change keeps it from campaigning', () => {
  const log = [...entries([1, 1]), ...entries([1], 3, 'config')];
  const { raft } = new TestReplica({ log, commit: 3, applied: 1 });
  expect(raft.offerLog(at(1))?.entries).toEqual(log.slice(1));
});

it('adopts nothing while it has a leader', () => {
  const node = new TestReplica({ term: 4, log: [1], commit: 1 });
  node.step('heartbeat', 2, 4, { commit: at(1), round: 0 });
  expect(node.raft.adoptLog(offerOf({ log: [1, 3] }))).toBeNull();
});
