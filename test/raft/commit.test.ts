/**
 * Commit, apply and persistence ordering. Title prefixes name the corresponding etcd-io/raft tests.
 */
import { describe, expect, it } from 'vitest';
import { describeMessage, describeReady } from '../../src/raft/describe.js';
import { at, entries, fixed, id, members, TestReplica, term } from './support/build.js';
import { Network } from './support/network.js';

describe('commit', () => {
  it('SingleNodeCommit: commits only after the local write is durable', () => {
    const node = new TestReplica({ members: members([1]) }, {}, fixed(0));
    node.raft.campaign();
    node.raft.propose([5]);
    expect(node.describeNextReady()).toBe(
      [
        'ready 1 sync',
        '  soft leader t1 leader=1',
        '  hard t1 vote=1 commit=0',
        '  entries [1/1! 2/1:5]',
      ].join('\n'),
    );
    expect(node.raft.hasReady()).toBe(false);
    node.raft.advance({ kind: 'durable', number: 1 });
    expect(node.raft.status().commit).toBe(2);
    expect(node.drainToText().split('\n')).toContain('  committed 1..2');
  });

  it('CannotCommitWithoutNewTermEntry, CommitWithoutNewTermEntry: the no-op commits earlier entries', () => {
    const net = new Network([1, 2, 3, 4, 5]);
    net.campaign(1);
    net.cut(1, 3).cut(1, 4).cut(1, 5).propose(1).propose(1);
    expect(net.status(1).commit).toBe(1);
    net.heal().cut(2, 3).cut(2, 4);
    // The new leader's appends are lost at first: the old term's entries stay uncommitted.
    net.shouldDrop = (message) => message.kind === 'append';
    net.campaign(2);
    expect(net.status(2)).toMatchObject({ role: 'leader', term: 2, commit: 1 });
    net.heal().tickAll(3);
    expect(net.status(2).commit).toBe(4);
  });

  it('learnCommit commits up to the given entry if the log contains it', () => {
    const node = new TestReplica({ log: entries([1, 1, 1]), commit: 0, applied: 0 });
    node.raft.learnCommit({ index: at(2), term: term(2) });
    expect(node.raft.status().commit).toBe(0);
    node.raft.learnCommit({ index: at(2), term: term(1) });
    expect(node.raft.status().commit).toBe(2);
    expect(node.drainToText()).toContain('  committed 1..2');
    // Entries that are already committed or beyond the log are ignored.
    node.raft.learnCommit({ index: at(1), term: term(1) });
    node.raft.learnCommit({ index: at(9), term: term(1) });
    expect(node.raft.status().commit).toBe(2);
  });

  it('CommitAfterRemoveNode: pending entries commit once the quorum shrinks', () => {
    const node = new TestReplica({ members: members([1, 2]) }).becomeLeader();
    const ack = (match: number) =>
      node.step('append-reply', 2, 1, { result: { ok: true, match: at(match) }, round: 0 });
    ack(1).drain();
    const change = {
      kind: 'change',
      steps: [{ op: 'remove', replica: id(2) }],
      autoLeave: false,
    } as const;
    expect(node.raft.proposeConfChange(change, 3)).toEqual({ ok: true, index: 2, term: 1 });
    expect(node.raft.propose([1])).toEqual({ ok: true, index: 3, term: 1 });
    node.drain();
    expect(node.raft.status().commit).toBe(1);
    ack(2);
    expect(node.raft.status().commit).toBe(2);
    node.drain();
    node.raft.applyConfChange(change, at(2));
    expect(node.raft.status().commit).toBe(3);
  });

  it('LogReplicationWithReorderedMessage: tolerates reordered acks', () => {
    const node = new TestReplica().becomeLeader();
    node.raft.propose([1, 1, 1]);
    node.drain();
    const commits = [3, 1, 4, 2].map((match) => {
      node.step('append-reply', 2, 1, { result: { ok: true, match: at(match) }, round: 0 });
      return node.raft.status().commit;
    });
    expect(commits).toEqual([3, 3, 4, 4]);
  });

  it('FastLogRejection: one round per differing term, not per entry', () => {
    const leader = [1, 2, 2, 4, 4, 4, 4];
    const follower = [1, 2, 2, 3, 3, 3, 3, 3, 3];
    const states = { 1: { term: 4, log: leader }, 2: { term: 4, log: follower }, 3: { term: 4 } };
    const net = new Network([1, 2, 3], { states });
    net.campaign(1);
    const refusals = net.sent.filter(
      (text) => text.startsWith('append-reply 2>1') && /rej/.test(text),
    );
    expect(refusals).toEqual(['append-reply 2>1 t5 rejected=7 hint=7/3']);
    expect(net.logs()[1]).toBe(net.logs()[0]);
  });

  it('NodeCommitPaginationAfterRestart: resumes applying right after the applied index', () => {
    const node = new TestReplica({ log: [1, 1, 1, 1, 1], commit: 5, applied: 2 });
    expect(node.raft.ready().committed).toEqual({ from: 3, to: 5 });
    expect(node.raft.hasReady()).toBe(false);
    const ahead = new TestReplica({ log: [1, 1, 1], commit: 1, applied: 3 });
    expect(ahead.raft.status()).toMatchObject({ commit: 3, applied: 3 });
  });

  it('bootstraps a group from a non-zero index and term', () => {
    const net = new Network([1, 2, 3], {
      states: Object.fromEntries(
        [1, 2, 3].map((n) => [n, { lastCompacted: [10, 5] as const, term: 5 }]),
      ),
    });
    net.campaign(1).propose(1);
    expect(net.status(1)).toMatchObject({ role: 'leader', term: 6, commit: 12, applied: 12 });
    expect(net.status(3).commit).toBe(12);
  });

  it('adopts the last log term if the hard state is older', () => {
    const node = new TestReplica({ lastCompacted: [10, 5], term: 3, vote: 2 });
    expect(node.describeNextReady()).toBe(
      'ready 1 sync\n  soft follower t5 leader=-\n  hard t5 vote=- commit=10',
    );
  });
});

describe('Readys in flight', () => {
  const append = (
    node: TestReplica,
    t: number,
    prev: [number, number],
    terms: number[],
    commit = 0,
  ) =>
    node.step('append', 2, t, {
      prevIndex: at(prev[0]),
      prevTerm: term(prev[1]),
      entries: entries(terms, prev[0] + 1),
      commit: at(commit),
      round: 0,
    });

  it('async_storage_writes_append_aba_race: a late completion does not mark overwritten entries durable', () => {
    const node = new TestReplica({ term: 1 });
    append(node, 1, [0, 0], [1, 1]);
    const first = node.raft.ready();
    append(node, 2, [1, 1], [2]);
    const second = node.raft.ready();
    node.step('append', 3, 3, {
      prevIndex: at(1),
      prevTerm: term(1),
      entries: entries([1, 3], 2),
      commit: at(3),
      round: 0,
    });
    const third = node.raft.ready();
    expect([first, second, third].map((ready) => ready.committed)).toEqual([null, null, null]);
    const applied = [first, second, third].map(({ number }) => {
      node.raft.advance({ kind: 'durable', number });
      return node.raft.ready().committed;
    });
    // After the first write only 1/1 is safe, because the in-flight second write overwrites 2/1.
    expect(applied).toEqual([{ from: 1, to: 1 }, null, { from: 2, to: 3 }]);
    expect(third.messagesAfterPersist.map(describeMessage)).toEqual([
      'append-reply 1>3 t3 match=3',
    ]);
  });

  it('holds each ack until its own Ready is durable', () => {
    const node = new TestReplica({ term: 1 });
    append(node, 1, [0, 0], [1]);
    expect(node.describeNextReady()).toBe(
      [
        'ready 1 sync',
        '  soft follower t1 leader=2',
        '  entries [1/1]',
        '  after append-reply 1>2 t1 match=1',
      ].join('\n'),
    );
    append(node, 1, [1, 1], [1], 1);
    expect(node.describeNextReady()).toBe(
      [
        'ready 2 sync',
        '  hard t1 vote=- commit=1',
        '  entries [2/1]',
        '  after append-reply 1>2 t1 match=2',
      ].join('\n'),
    );
    node.raft.advance({ kind: 'durable', number: 1 });
    expect(node.describeNextReady()).toBe('ready 3\n  committed 1..1');
  });

  it('holds heartbeat replies until a new term is durable', () => {
    const node = new TestReplica({ term: 1 });
    node.step('heartbeat', 2, 2, { commit: at(0), round: 0 });
    const first = node.raft.ready();
    expect(describeReady(first)).toBe(
      [
        'ready 1 sync',
        '  soft follower t2 leader=2',
        '  hard t2 vote=- commit=0',
        '  after heartbeat-reply 1>2 t2',
      ].join('\n'),
    );
    node.step('heartbeat', 2, 2, { commit: at(0), round: 0 });
    expect(node.describeNextReady()).toBe('ready 2\n  after heartbeat-reply 1>2 t2');
    node.raft.advance({ kind: 'durable', number: 1 });
    node.step('heartbeat', 2, 2, { commit: at(0), round: 0 });
    expect(node.describeNextReady()).toBe('ready 3\n  now heartbeat-reply 1>2 t2');
  });

  it('persists the commit index with entries, or alone after an idle tick', () => {
    const node = new TestReplica({ members: members([1]) }, {}, fixed(0));
    node.raft.campaign();
    const hard = node.drain().map(({ hardState, mustSync }) => [hardState?.commit, mustSync]);
    expect(hard).toEqual([
      [0, true],
      [undefined, false],
    ]);
    node.raft.propose([1]);
    expect(node.drain()[0]?.hardState?.commit).toBe(1);
    // Entries were written before the first tick; only the second is idle.
    node.tick();
    expect(node.drain().map(({ hardState }) => hardState)).toEqual([]);
    node.tick();
    const [idleReady] = node.drain();
    expect([idleReady?.hardState?.commit, idleReady?.mustSync]).toEqual([2, false]);
    node.tick(3);
    expect(node.drain()).toEqual([]);
  });

  it('rejects repeated completions and completions of unissued work', () => {
    const node = new TestReplica();
    expect(() => node.raft.advance({ kind: 'durable', number: 1 })).toThrow('not issued');
    node.becomeLeader();
    const { number } = node.raft.ready();
    node.raft.advance({ kind: 'durable', number });
    expect(() => node.raft.advance({ kind: 'durable', number })).toThrow('once, in order');
    expect(() => node.raft.advance({ kind: 'applied', index: at(9) })).toThrow(
      'applied index is beyond',
    );
  });

  it('batches proposals and the commit index into one append per follower', () => {
    const node = new TestReplica().becomeLeader();
    node.step('append-reply', 2, 1, { result: { ok: true, match: at(1) }, round: 0 });
    node.step('append-reply', 3, 1, { result: { ok: true, match: at(1) }, round: 0 });
    node.raft.propose([3]);
    node.raft.propose([4, 5]);
    expect(node.raft.ready().messages.map(describeMessage)).toEqual([
      'append 1>2 t1 prev=1/1 [2/1:3 3/1:4 4/1:5] commit=1',
      'append 1>3 t1 prev=1/1 [2/1:3 3/1:4 4/1:5] commit=1',
    ]);
  });

  it('does not reply to an append that only advances the commit index', () => {
    const net = new Network([1, 2, 3]);
    net.campaign(1);
    net.sent = [];
    net.propose(1);
    expect(net.sent.filter((text) => / 1>2 | 2>1 /.test(text))).toEqual([
      'append 1>2 t1 prev=1/1 [2/1:1] commit=1',
      'append-reply 2>1 t1 match=2',
      'append 1>2 t1 prev=2/1 [] commit=2',
    ]);
  });
});
