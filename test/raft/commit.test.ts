/**
 * Commit, apply and persistence ordering. Title prefixes name the corresponding etcd-io/raft tests.
 */
import { describe, expect, it } from 'vitest';
import { describeMessage, describeReady } from '../../src/raft/describe.js';
import { at, entries, fixed, id, members, Solo, term } from './support/build.js';
import { Net } from './support/net.js';

describe('commit', () => {
  it('SingleNodeCommit: commits only after the local write is durable', () => {
    const solo = new Solo({ members: members([1]) }, {}, fixed(0));
    solo.raft.campaign();
    solo.raft.propose([5]);
    expect(solo.show()).toBe(
      [
        'ready 1 sync',
        '  soft leader t1 leader=1',
        '  hard t1 vote=1 commit=0',
        '  entries [1/1! 2/1:5]',
      ].join('\n'),
    );
    expect(solo.raft.hasReady()).toBe(false);
    solo.raft.advance({ kind: 'durable', number: 1 });
    expect(solo.raft.status().commit).toBe(2);
    expect(solo.drained().split('\n')).toContain('  committed 1..2');
  });

  it('CannotCommitWithoutNewTermEntry, CommitWithoutNewTermEntry: the no-op commits earlier entries', () => {
    const net = new Net([1, 2, 3, 4, 5]);
    net.campaign(1);
    net.cut(1, 3).cut(1, 4).cut(1, 5).propose(1).propose(1);
    expect(net.view(1).commit).toBe(1);
    net.heal().cut(2, 3).cut(2, 4);
    // The new leader's appends are lost at first: the old term's entries stay uncommitted.
    net.drops = (message) => message.kind === 'append';
    net.campaign(2);
    expect(net.view(2)).toMatchObject({ role: 'leader', term: 2, commit: 1 });
    net.heal().tickAll(3);
    expect(net.view(2).commit).toBe(4);
  });

  it('learnCommit commits up to the given entry if the log contains it', () => {
    const solo = new Solo({ log: entries([1, 1, 1]), commit: 0, applied: 0 });
    solo.raft.learnCommit({ index: at(2), term: term(2) });
    expect(solo.raft.status().commit).toBe(0);
    solo.raft.learnCommit({ index: at(2), term: term(1) });
    expect(solo.raft.status().commit).toBe(2);
    expect(solo.drained()).toContain('  committed 1..2');
    // Entries that are already committed or beyond the log are ignored.
    solo.raft.learnCommit({ index: at(1), term: term(1) });
    solo.raft.learnCommit({ index: at(9), term: term(1) });
    expect(solo.raft.status().commit).toBe(2);
  });

  it('CommitAfterRemoveNode: pending entries commit once the quorum shrinks', () => {
    const solo = new Solo({ members: members([1, 2]) }).lead();
    const ack = (match: number) =>
      solo.step('append-reply', 2, 1, { result: { ok: true, match: at(match) }, round: 0 });
    ack(1).drain();
    const change = {
      kind: 'change',
      steps: [{ op: 'remove', replica: id(2) }],
      autoLeave: false,
    } as const;
    expect(solo.raft.proposeConfChange(change, 3)).toEqual({ ok: true, index: 2, term: 1 });
    expect(solo.raft.propose([1])).toEqual({ ok: true, index: 3, term: 1 });
    solo.drain();
    expect(solo.raft.status().commit).toBe(1);
    ack(2);
    expect(solo.raft.status().commit).toBe(2);
    solo.drain();
    solo.raft.applyConfChange(change, at(2));
    expect(solo.raft.status().commit).toBe(3);
  });

  it('LogReplicationWithReorderedMessage: tolerates reordered acks', () => {
    const solo = new Solo().lead();
    solo.raft.propose([1, 1, 1]);
    solo.drain();
    const commits = [3, 1, 4, 2].map((match) => {
      solo.step('append-reply', 2, 1, { result: { ok: true, match: at(match) }, round: 0 });
      return solo.raft.status().commit;
    });
    expect(commits).toEqual([3, 3, 4, 4]);
  });

  it('FastLogRejection: one round per differing term, not per entry', () => {
    const leader = [1, 2, 2, 4, 4, 4, 4];
    const follower = [1, 2, 2, 3, 3, 3, 3, 3, 3];
    const states = { 1: { term: 4, log: leader }, 2: { term: 4, log: follower }, 3: { term: 4 } };
    const net = new Net([1, 2, 3], { states });
    net.campaign(1);
    const refusals = net.sent.filter(
      (text) => text.startsWith('append-reply 2>1') && /rej/.test(text),
    );
    expect(refusals).toEqual(['append-reply 2>1 t5 rejected=7 hint=7/3']);
    expect(net.logs()[1]).toBe(net.logs()[0]);
  });

  it('NodeCommitPaginationAfterRestart: resumes applying right after the applied index', () => {
    const solo = new Solo({ log: [1, 1, 1, 1, 1], commit: 5, applied: 2 });
    expect(solo.raft.ready().committed).toEqual({ from: 3, to: 5 });
    expect(solo.raft.hasReady()).toBe(false);
    const ahead = new Solo({ log: [1, 1, 1], commit: 1, applied: 3 });
    expect(ahead.raft.status()).toMatchObject({ commit: 3, applied: 3 });
  });

  it('bootstraps a group from a non-zero index and term', () => {
    const net = new Net([1, 2, 3], {
      states: Object.fromEntries([1, 2, 3].map((n) => [n, { floor: [10, 5] as const, term: 5 }])),
    });
    net.campaign(1).propose(1);
    expect(net.view(1)).toMatchObject({ role: 'leader', term: 6, commit: 12, applied: 12 });
    expect(net.view(3).commit).toBe(12);
  });

  it('adopts the last log term if the hard state is older', () => {
    const solo = new Solo({ floor: [10, 5], term: 3, vote: 2 });
    expect(solo.show()).toBe(
      'ready 1 sync\n  soft follower t5 leader=-\n  hard t5 vote=- commit=10',
    );
  });
});

describe('Readys in flight', () => {
  const append = (solo: Solo, t: number, prev: [number, number], terms: number[], commit = 0) =>
    solo.step('append', 2, t, {
      prevIndex: at(prev[0]),
      prevTerm: term(prev[1]),
      entries: entries(terms, prev[0] + 1),
      commit: at(commit),
      round: 0,
    });

  it('async_storage_writes_append_aba_race: a late completion does not mark overwritten entries durable', () => {
    const solo = new Solo({ term: 1 });
    append(solo, 1, [0, 0], [1, 1]);
    const first = solo.raft.ready();
    append(solo, 2, [1, 1], [2]);
    const second = solo.raft.ready();
    solo.step('append', 3, 3, {
      prevIndex: at(1),
      prevTerm: term(1),
      entries: entries([1, 3], 2),
      commit: at(3),
      round: 0,
    });
    const third = solo.raft.ready();
    expect([first, second, third].map((ready) => ready.committed)).toEqual([null, null, null]);
    const applied = [first, second, third].map(({ number }) => {
      solo.raft.advance({ kind: 'durable', number });
      return solo.raft.ready().committed;
    });
    // After the first write only 1/1 is safe, because the in-flight second write overwrites 2/1.
    expect(applied).toEqual([{ from: 1, to: 1 }, null, { from: 2, to: 3 }]);
    expect(third.messagesAfterPersist.map(describeMessage)).toEqual([
      'append-reply 1>3 t3 match=3',
    ]);
  });

  it('holds each ack until its own Ready is durable', () => {
    const solo = new Solo({ term: 1 });
    append(solo, 1, [0, 0], [1]);
    expect(solo.show()).toBe(
      [
        'ready 1 sync',
        '  soft follower t1 leader=2',
        '  entries [1/1]',
        '  after append-reply 1>2 t1 match=1',
      ].join('\n'),
    );
    append(solo, 1, [1, 1], [1], 1);
    expect(solo.show()).toBe(
      [
        'ready 2 sync',
        '  hard t1 vote=- commit=1',
        '  entries [2/1]',
        '  after append-reply 1>2 t1 match=2',
      ].join('\n'),
    );
    solo.raft.advance({ kind: 'durable', number: 1 });
    expect(solo.show()).toBe('ready 3\n  committed 1..1');
  });

  it('holds heartbeat replies until a new term is durable', () => {
    const solo = new Solo({ term: 1 });
    solo.step('heartbeat', 2, 2, { commit: at(0), round: 0 });
    const first = solo.raft.ready();
    expect(describeReady(first)).toBe(
      [
        'ready 1 sync',
        '  soft follower t2 leader=2',
        '  hard t2 vote=- commit=0',
        '  after heartbeat-reply 1>2 t2',
      ].join('\n'),
    );
    solo.step('heartbeat', 2, 2, { commit: at(0), round: 0 });
    expect(solo.show()).toBe('ready 2\n  after heartbeat-reply 1>2 t2');
    solo.raft.advance({ kind: 'durable', number: 1 });
    solo.step('heartbeat', 2, 2, { commit: at(0), round: 0 });
    expect(solo.show()).toBe('ready 3\n  now heartbeat-reply 1>2 t2');
  });

  it('persists the commit index with entries, or alone after an idle tick', () => {
    const solo = new Solo({ members: members([1]) }, {}, fixed(0));
    solo.raft.campaign();
    const hard = solo.drain().map(({ hardState, mustSync }) => [hardState?.commit, mustSync]);
    expect(hard).toEqual([
      [0, true],
      [undefined, false],
    ]);
    solo.raft.propose([1]);
    expect(solo.drain()[0]?.hardState?.commit).toBe(1);
    // Entries were written before the first tick; only the second is idle.
    solo.tick();
    expect(solo.drain().map(({ hardState }) => hardState)).toEqual([]);
    solo.tick();
    const [rest] = solo.drain();
    expect([rest?.hardState?.commit, rest?.mustSync]).toEqual([2, false]);
    solo.tick(3);
    expect(solo.drain()).toEqual([]);
  });

  it('rejects repeated completions and completions of unissued work', () => {
    const solo = new Solo();
    expect(() => solo.raft.advance({ kind: 'durable', number: 1 })).toThrow('not issued');
    solo.lead();
    const { number } = solo.raft.ready();
    solo.raft.advance({ kind: 'durable', number });
    expect(() => solo.raft.advance({ kind: 'durable', number })).toThrow('once, in order');
    expect(() => solo.raft.advance({ kind: 'applied', index: at(9) })).toThrow(
      'applied index is beyond',
    );
  });

  it('batches proposals and the commit index into one append per follower', () => {
    const solo = new Solo().lead();
    solo.step('append-reply', 2, 1, { result: { ok: true, match: at(1) }, round: 0 });
    solo.step('append-reply', 3, 1, { result: { ok: true, match: at(1) }, round: 0 });
    solo.raft.propose([3]);
    solo.raft.propose([4, 5]);
    expect(solo.raft.ready().messages.map(describeMessage)).toEqual([
      'append 1>2 t1 prev=1/1 [2/1:3 3/1:4 4/1:5] commit=1',
      'append 1>3 t1 prev=1/1 [2/1:3 3/1:4 4/1:5] commit=1',
    ]);
  });

  it('does not reply to an append that only advances the commit index', () => {
    const net = new Net([1, 2, 3]);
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
