/** Linearizable reads (§6.4): rounds, forwarding, leases. */
import { describe, expect, it } from 'vitest';
import { describeMessage, describeRead } from '../../src/raft/describe.js';
import type { Message } from '../../src/raft/types.js';
import { at, id, members, TestReplica } from './support/build.js';
import { Network } from './support/network.js';

const PRE_VOTE_CHECK_QUORUM = { preVote: true, checkQuorum: true };
const reads = (net: Network, n: number): string[] => net.nodes.get(n)!.reads.map(describeRead);
const electedGroup = (ids = [1, 2, 3], config = {}): Network => {
  const net = new Network(ids, { config: { ...PRE_VOTE_CHECK_QUORUM, ...config } });
  net.campaign(1).propose(1).tickAll();
  net.sent = [];
  return net;
};

describe('read index', () => {
  it('ReadOnlyOptionSafe: queued reads share one heartbeat round', () => {
    const net = electedGroup();
    net.raft(1).readIndex(71);
    net.raft(1).readIndex(72);
    net.stabilize();
    expect(reads(net, 1)).toEqual(['ctx=71 index=2', 'ctx=72 index=2']);
    expect(net.sent).toEqual([
      'heartbeat 1>2 t1 commit=2 round=1',
      'heartbeat 1>3 t1 commit=2 round=1',
      'heartbeat-reply 2>1 t1 round=1',
      'heartbeat-reply 3>1 t1 round=1',
    ]);
  });

  it('a follower read takes one round trip in a group of three', () => {
    const net = electedGroup();
    const start = net.nodes.get(2)!.reads.length;
    net.raft(2).readIndex(5);
    net.raft(2).readIndex(6);
    net.stabilize();
    expect(reads(net, 2).slice(start)).toEqual(['ctx=5 index=2', 'ctx=6 index=2']);
    expect(net.sent.map((text) => text.replace(/ctx=\d+/, 'ctx=N'))).toEqual([
      'read-index 2>1 t1 ctx=N',
      'read-index-reply 1>2 t1 ctx=N index=2',
    ]);
  });

  it('a follower request does not confirm the reads of the leader', () => {
    const node = new TestReplica({}, PRE_VOTE_CHECK_QUORUM).becomeLeader();
    node.step('append-reply', 2, 1, { result: { ok: true, match: at(1) }, round: 0 });
    node.drain();
    // The request was sent before the leader's own read arrived.
    node.step('read-index', 3, 1, { context: 9 });
    node.raft.readIndex(1);
    const ready = node.raft.ready();
    expect(ready.reads).toEqual([]);
    expect(ready.messages.map(describeMessage)).toContain('read-index-reply 1>3 t1 ctx=9 index=1');
    expect(ready.messages.map(describeMessage)).toContain('heartbeat 1>2 t1 commit=1 round=1');
    node.step('heartbeat-reply', 3, 1, { round: 1 });
    expect(node.raft.ready().reads).toEqual([{ context: 1, outcome: 'ok', index: 1 }]);
  });

  it('a follower commits up to a read index that overtook its entries, and no further', () => {
    const net = electedGroup();
    const delayed: Message[] = [];
    net.shouldDrop = (message) =>
      message.kind === 'append' && message.to === 3 && delayed.push(message) > 0;
    net.propose(1);
    net.raft(3).readIndex(5);
    net.stabilize();
    expect(reads(net, 3)).toEqual(['ctx=5 index=3']);
    net.propose(1);
    const appends = delayed.filter((each) => each.kind === 'append' && each.entries.length > 0);
    const commits = appends.map((append) => {
      net.raft(3).step(append);
      return net.status(3).commit;
    });
    expect(commits).toEqual([3, 3]);
  });

  it('a follower adopts the commit index only as far as its log matches', () => {
    const net = electedGroup();
    net.shouldDrop = ({ kind, to }) => kind === 'append' && to === 3;
    net.propose(1);
    net.shouldDrop = () => false;
    expect(net.status(3).commit).toBe(2);
    net.raft(3).readIndex(5);
    net.stabilize();
    expect(reads(net, 3)).toEqual(['ctx=5 index=3']);
    expect(net.status(3).commit).toBe(2);
    // Replica 2 has entry 3 and learns of its commit from the reply.
    const late = electedGroup();
    late.shouldDrop = (message) =>
      message.to === 2 && message.kind === 'append' && message.entries.length === 0;
    late.propose(1);
    late.shouldDrop = () => false;
    expect(late.status(2).commit).toBe(2);
    late.raft(2).readIndex(6);
    late.stabilize();
    expect(late.status(2).commit).toBe(3);
  });

  it('ReadOnlyForNewLeader: waits for the no-op of the term', () => {
    const node = new TestReplica(
      { term: 1, log: [1, 1], commit: 1 },
      PRE_VOTE_CHECK_QUORUM,
    ).becomeLeader();
    node.raft.readIndex(3);
    expect(node.drain().flatMap((ready) => ready.reads)).toEqual([]);
    node.step('append-reply', 2, 2, { result: { ok: true, match: at(3) }, round: 0 });
    node.drain();
    node.step('heartbeat-reply', 2, 2, { round: 1 });
    expect(node.drain().flatMap((ready) => ready.reads)).toEqual([
      { context: 3, outcome: 'ok', index: 3 },
    ]);
  });

  it('a sole voter confirms reads immediately', () => {
    const node = new TestReplica({ members: members([1]) });
    node.raft.campaign();
    node.drain();
    node.raft.readIndex(3);
    expect(node.raft.ready().reads).toEqual([{ context: 3, outcome: 'ok', index: 1 }]);
  });

  it('an ack for an earlier round does not confirm a later read', () => {
    const node = new TestReplica({}, PRE_VOTE_CHECK_QUORUM).becomeLeader();
    node.step('append-reply', 2, 1, { result: { ok: true, match: at(1) }, round: 0 });
    node.drain();
    node.raft.readIndex(1);
    node.drain();
    node.raft.readIndex(2);
    node.drain();
    node.step('heartbeat-reply', 2, 1, { round: 1 });
    expect(node.raft.ready().reads.map(({ context }) => context)).toEqual([1]);
    node.step('append-reply', 2, 1, { result: { ok: true, match: at(1) }, round: 2 });
    expect(node.raft.ready().reads.map(({ context }) => context)).toEqual([2]);
  });

  it('ReadOnlyWithLearner: a learner can read but does not count toward the quorum', () => {
    const net = new Network([1, 2, 3, 4], {
      config: PRE_VOTE_CHECK_QUORUM,
      members: members([1, 2, 3], { learners: [4] }),
    });
    net.campaign(1).propose(1).tickAll();
    net.sent = [];
    net.raft(4).readIndex(8);
    net.stabilize();
    expect(reads(net, 4)).toEqual(['ctx=8 index=2']);
    // Only the other two voters are asked.
    expect(net.sent.filter((text) => text.startsWith('heartbeat '))).toHaveLength(2);
    net.isolate(2).isolate(3);
    net.raft(4).readIndex(9);
    net.stabilize();
    expect(reads(net, 4)).toEqual(['ctx=8 index=2']);
  });

  it('ReadOnlyDuplicateRequest: a resent request completes the read once', () => {
    const net = electedGroup();
    let held: string[] = [];
    net.shouldDrop = ({ kind }) => kind === 'read-index';
    net.raft(2).readIndex(5);
    net.stabilize();
    held = net.sent.filter((text) => text.startsWith('read-index'));
    expect(held).toHaveLength(1);
    net.shouldDrop = () => false;
    // Lost requests are resent with the same context every heartbeat interval.
    net.tick(2);
    expect(net.sent.filter((text) => text.startsWith('read-index ')).at(-1)).toBe(held[0]);
    expect(reads(net, 2)).toEqual(['ctx=5 index=2']);
    net.tick(2, 3);
    expect(reads(net, 2)).toEqual(['ctx=5 index=2']);
  });

  it('NodeReadIndexToOldLeader: fails reads sent to a deposed leader', () => {
    const net = electedGroup();
    net.isolate(1);
    net.raft(1).readIndex(4);
    net.stabilize();
    expect(reads(net, 1)).toEqual([]);
    net.tick(1, 25);
    expect(reads(net, 1)).toEqual(['ctx=4 lost']);
    net.raft(3).readIndex(6);
    net.stabilize().tickAll(60);
    expect(reads(net, 3)).toContain('ctx=6 lost');
  });

  it('fails a read immediately when there is no leader', () => {
    const node = new TestReplica({ term: 2 });
    node.raft.readIndex(1);
    expect(node.describeNextReady()).toBe('ready 1\n  read ctx=1 lost');
  });

  it('a read in a joint configuration needs both halves', () => {
    const joint = members([1, 4, 5], { outgoing: [1, 2, 3] });
    const net = new Network([1, 2, 3, 4, 5], { config: PRE_VOTE_CHECK_QUORUM, members: joint });
    net.campaign(1).propose(1).tickAll();
    net.isolate(4).isolate(5);
    net.raft(1).readIndex(3);
    net.stabilize();
    expect(reads(net, 1)).toEqual([]);
    net.heal().tickAll(2);
    expect(reads(net, 1)).toEqual(['ctx=3 index=2']);
  });
});

describe('the promise not to vote', () => {
  /** Returns whether the heartbeats and appends that `act` causes ask for it. They are all lost. */
  function asksForPromise(net: Network, act: () => unknown): boolean[] {
    const asked = new Set<boolean>();
    net.shouldDrop = (message) => {
      if (message.kind === 'heartbeat' || message.kind === 'append') asked.add(!message.noPromise);
      return true;
    };
    act();
    net.stabilize();
    net.shouldDrop = () => false;
    return [...asked];
  }

  it('is not asked for without a lease', () => {
    const net = electedGroup();
    expect(asksForPromise(net, () => net.raft(1).readIndex(1, false))).toEqual([false]);
    net.raft(2).readIndex(2);
    net.stabilize();
    expect(asksForPromise(net, () => net.propose(1))).toEqual([false]);
  });

  it('is asked for in every message until the round for a lease is confirmed', () => {
    const net = electedGroup();
    expect(asksForPromise(net, () => net.raft(1).readIndex(7))).toEqual([true]);
    expect(asksForPromise(net, () => net.raft(1).readIndex(8, false))).toEqual([true]);
    expect(asksForPromise(net, () => net.propose(1))).toEqual([true]);
    net.tickAll(2);
    expect(reads(net, 1)).toEqual(['ctx=7 index=2', 'ctx=8 index=2']);
    expect(asksForPromise(net, () => net.raft(1).readIndex(9, false))).toEqual([false]);
  });

  it.each([true, false])('is asked for by a membership change after a lease (%s)', (isForLease) => {
    const net = electedGroup();
    net.raft(1).readIndex(7, isForLease);
    net.stabilize();
    const steps = [{ op: 'add-learner', replica: id(4) }] as const;
    const change = () =>
      net.raft(1).proposeConfChange({ kind: 'change', steps, autoLeave: true }, 1);
    expect(asksForPromise(net, change)).toEqual([isForLease]);
  });
});

describe('lease reads', () => {
  it('only a transfer overrides a withheld vote', () => {
    const vote = { lastIndex: at(0), lastTerm: 0 as never, forced: false };
    const node = new TestReplica({ term: 1 }, { isVoteWithheld: () => true });
    node.step('vote', 2, 2, vote);
    expect(node.raft.status().term).toBe(1);
    node.step('vote', 2, 2, { ...vote, forced: true });
    expect(node.messages().map(describeMessage)).toContain('vote-reply 1>2 t2 granted');
  });

  it('a transfer revokes the lease for the rest of the term', () => {
    const net = electedGroup();
    net.shouldDrop = ({ kind }) => kind === 'timeout-now';
    net.raft(1).transferLeader(id(2));
    net.stabilize();
    expect(net.raft(1).leaseIndex()).toBeNull();
    net.tickAll(15);
    expect(net.status(1)).toMatchObject({ role: 'leader', transferTo: null });
    expect(net.raft(1).leaseIndex()).toBeNull();
  });

  it('survives a transfer whose target never catches up', () => {
    const net = electedGroup().isolate(2).propose(1);
    net.raft(1).transferLeader(id(2));
    net.tickAll(15);
    expect(net.raft(1).leaseIndex()).toEqual({ index: 3, term: 1 });
  });

  it('offers a lease index only on a leader whose lease is not suspended', () => {
    const net = electedGroup();
    expect(net.raft(1).leaseIndex()).toEqual({ index: 2, term: 1 });
    expect(net.raft(2).leaseIndex()).toBeNull();
    net.raft(1).setLeaseAllowed(false);
    expect(net.raft(1).leaseIndex()).toBeNull();
    net.raft(1).setLeaseAllowed(true);
    expect(net.raft(1).leaseIndex()).toEqual({ index: 2, term: 1 });
  });

  it('offers no lease index before an entry of the term is applied', () => {
    const net = new Network([1, 2, 3]);
    net.shouldDrop = ({ kind }) => kind === 'append';
    expect(net.campaign(1).leaders()).toEqual([1]);
    expect(net.raft(1).leaseIndex()).toBeNull();
  });
});
