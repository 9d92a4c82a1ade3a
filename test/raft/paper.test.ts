/**
 * The rules of the extended Raft paper (2014), without pre-vote or check-quorum. Title prefixes
 * name the tests in etcd's raft_paper_test.go.
 */
import { describe, expect, it } from 'vitest';
import { describeMessage } from '../../src/raft/describe.js';
import { at, entries, fixed, members, TestReplica, term } from './support/build.js';
import { Network } from './support/network.js';

const sent = (node: TestReplica): string[] => node.messages().map(describeMessage);
const state = (node: TestReplica): string => {
  const { role, term: t, leader } = node.raft.status();
  return `${role}/${t} leader=${leader ?? '-'}`;
};

const candidate = (): TestReplica => {
  const node = new TestReplica({ term: 1 });
  node.raft.campaign();
  node.drain();
  return node;
};

describe('terms, §5.1', () => {
  it('FollowerUpdateTermFromMessage, CandidateUpdateTermFromMessage, LeaderUpdateTermFromMessage', () => {
    for (const node of [
      new TestReplica({ term: 1 }),
      candidate(),
      new TestReplica({ term: 1 }).becomeLeader(),
    ]) {
      const body = { prevIndex: at(0), prevTerm: term(0), entries: [], commit: at(0), round: 0 };
      node.step('append', 2, 9, body);
      expect(state(node)).toBe('follower/9 leader=2');
    }
  });

  it('RejectStaleTermMessage: replies with the current term and appends nothing', () => {
    const node = new TestReplica({ term: 3 });
    node.step('append', 2, 2, {
      prevIndex: at(0),
      prevTerm: term(0),
      entries: entries([2]),
      commit: at(1),
      round: 0,
    });
    expect(node.drainToText()).toBe('ready 1\n  now heartbeat-reply 1>2 t3');
    expect(node.raft.status().lastIndex).toBe(0);
  });
});

describe('elections, §5.2', () => {
  it('StartAsFollower', () => {
    expect(state(new TestReplica({ term: 4 }))).toBe('follower/4 leader=-');
    expect(new TestReplica({ term: 4 }).describeNextReady()).toBe('(nothing)');
  });

  it('LeaderBcastBeat: sends heartbeats to all followers', () => {
    const node = new TestReplica().becomeLeader();
    node.drain();
    node.tick();
    expect(sent(node)).toEqual(['heartbeat 1>2 t1 commit=0', 'heartbeat 1>3 t1 commit=0']);
  });

  it('FollowerStartElection: increments the term and requests votes', () => {
    const node = new TestReplica({ term: 1 }, {}, fixed(0)).tick(10);
    expect(node.describeNextReady()).toBe(
      [
        'ready 1 sync',
        '  soft candidate t2 leader=-',
        '  hard t2 vote=1 commit=0',
        '  after vote 1>2 t2 last=0/0',
        '  after vote 1>3 t2 last=0/0',
      ].join('\n'),
    );
  });

  it('CandidateStartNewElection: with a higher term', () => {
    const node = new TestReplica({ term: 1 }, {}, fixed(0)).tick(10);
    node.drain();
    node.tick(10);
    expect(state(node)).toBe('candidate/3 leader=-');
    expect(sent(node)).toEqual(['vote 1>2 t3 last=0/0', 'vote 1>3 t3 last=0/0']);
  });

  it('LeaderElectionInOneRoundRPC: a majority of votes, and no fewer', () => {
    const cases: [size: number, votes: Record<number, boolean>, role: string][] = [
      [1, {}, 'leader'],
      [3, { 2: true, 3: true }, 'leader'],
      [3, { 2: true }, 'leader'],
      [5, { 2: true, 3: true }, 'leader'],
      [3, { 2: false, 3: false }, 'follower'],
      [5, { 2: false, 3: false, 4: false }, 'follower'],
      [5, { 2: false, 3: true }, 'candidate'],
      [3, {}, 'candidate'],
      [5, { 2: true }, 'candidate'],
    ];
    for (const [size, votes, role] of cases) {
      const all = Array.from({ length: size }, (_, i) => i + 1);
      const node = new TestReplica({ members: members(all) });
      node.raft.campaign();
      for (const [from, granted] of Object.entries(votes)) {
        node.step('vote-reply', Number(from), 1, { granted });
      }
      expect(`${size} ${JSON.stringify(votes)}: ${state(node).split('/')[0]}`).toBe(
        `${size} ${JSON.stringify(votes)}: ${role}`,
      );
    }
  });

  it('FollowerVote: grants one vote per term, after persisting it', () => {
    const cases: [vote: number | null, from: number, answer: string][] = [
      [null, 2, 'granted'],
      [null, 3, 'granted'],
      [2, 2, 'granted'],
      [3, 3, 'granted'],
      [2, 3, 'refused'],
      [3, 2, 'refused'],
    ];
    for (const [vote, from, expectedReply] of cases) {
      const node = new TestReplica({ term: 1, vote });
      node.step('vote', from, 1, { lastIndex: at(0), lastTerm: term(0), forced: false });
      const ready = node.raft.ready();
      expect(ready.messages).toEqual([]);
      expect(ready.messagesAfterPersist.map(describeMessage)).toEqual([
        `vote-reply 1>${from} t1 ${expectedReply}`,
      ]);
      expect(ready.mustSync).toBe(expectedReply === 'granted' && vote === null);
    }
  });

  it('CandidateFallback: a leader of the same or a newer term ends the campaign', () => {
    for (const t of [2, 3]) {
      const node = candidate();
      node.step('heartbeat', 2, t, { commit: at(0), round: 0 });
      expect(state(node)).toBe(`follower/${t} leader=2`);
    }
  });

  it('FollowerElectionTimeoutRandomized, CandidateElectionTimeoutRandomized: all of [10, 20)', () => {
    for (const candidates of [false, true]) {
      const seen = new Set<number>();
      const node = new TestReplica({ members: members([1, 2, 3]) });
      for (let i = 0; i < 400; i++) {
        if (!candidates) {
          const t = node.raft.status().term + 1;
          node.step('heartbeat', 2, t, { commit: at(0), round: 0 });
        }
        const before = node.raft.status().term;
        let ticks = 0;
        for (; node.raft.status().term === before; ticks++) node.tick();
        if (i > 0) seen.add(ticks);
        node.drain();
      }
      expect([...seen].sort((a, b) => a - b)).toEqual([10, 11, 12, 13, 14, 15, 16, 17, 18, 19]);
    }
  });

  it('FollowersElectionTimeoutNonconflict, CandidatesElectionTimeoutNonconflict: timeouts rarely coincide', () => {
    let conflicts = 0;
    for (let seed = 0; seed < 200; seed++) {
      const net = new Network([1, 2, 3, 4, 5], { seed });
      let started = 0;
      for (let i = 0; i < 20 && started === 0; i++) {
        for (const n of net.nodes.keys()) net.raft(n).tick();
        started = [...net.nodes.keys()].filter((n) => net.status(n).role === 'candidate').length;
      }
      if (started > 1) conflicts++;
    }
    expect(conflicts).toBeLessThan(80);
  });
});

describe('replication, §5.3', () => {
  it('LeaderStartReplication: sends entries in parallel with the local write', () => {
    const node = new TestReplica().becomeLeader();
    node.step('append-reply', 2, 1, { result: { ok: true, match: at(1) }, round: 0 });
    node.step('append-reply', 3, 1, { result: { ok: true, match: at(1) }, round: 0 });
    node.drain();
    expect(node.raft.propose([7])).toEqual({ ok: true, index: 2, term: 1 });
    expect(node.describeNextReady()).toBe(
      [
        'ready 4 sync',
        '  hard t1 vote=1 commit=1',
        '  entries [2/1:7]',
        '  now append 1>2 t1 prev=1/1 [2/1:7] commit=1',
        '  now append 1>3 t1 prev=1/1 [2/1:7] commit=1',
      ].join('\n'),
    );
  });

  it('LeaderCommitEntry: broadcasts the new commit index', () => {
    const node = new TestReplica().becomeLeader();
    node.step('append-reply', 2, 1, { result: { ok: true, match: at(1) }, round: 0 });
    const [ready] = node.drain();
    expect(ready?.committed).toEqual({ from: 1, to: 1 });
    expect(ready?.messages.map(describeMessage)).toEqual(['append 1>2 t1 prev=1/1 [] commit=1']);
  });

  it('LeaderAcknowledgeCommit: a majority of acknowledgements commits', () => {
    const cases: [size: number, acks: number[], committed: boolean][] = [
      [1, [], true],
      [3, [], false],
      [3, [2], true],
      [3, [2, 3], true],
      [5, [2], false],
      [5, [2, 3], true],
      [5, [2, 3, 4, 5], true],
    ];
    for (const [size, acks, committed] of cases) {
      const all = Array.from({ length: size }, (_, i) => i + 1);
      const node = new TestReplica({ members: members(all) }).becomeLeader();
      for (const from of acks) {
        node.step('append-reply', from, 1, { result: { ok: true, match: at(1) }, round: 0 });
      }
      node.drain();
      expect([size, acks, node.raft.status().commit]).toEqual([size, acks, committed ? 1 : 0]);
    }
  });

  it('LeaderCommitPrecedingEntries: commits entries of earlier terms with the no-op', () => {
    for (const log of [[], [2], [1, 2], [1]]) {
      const node = new TestReplica({ term: 2, log }).becomeLeader();
      const match = at(log.length + 1);
      node.step('append-reply', 2, 3, { result: { ok: true, match }, round: 0 });
      const [ready] = node.drain();
      expect(ready?.committed).toEqual({ from: 1, to: log.length + 1 });
    }
  });

  it('FollowerCommitEntry: applies committed entries once they are locally durable', () => {
    const node = new TestReplica({ term: 1 });
    node.step('append', 2, 1, {
      prevIndex: at(0),
      prevTerm: term(0),
      entries: entries([1, 1]),
      commit: at(1),
      round: 0,
    });
    const first = node.raft.ready();
    expect([first.committed, node.raft.status().commit]).toEqual([null, 1]);
    node.raft.advance({ kind: 'durable', number: first.number });
    expect(node.raft.ready().committed).toEqual({ from: 1, to: 1 });
  });

  it('FollowerCheckMsgApp: refused where the logs differ, with a hint', () => {
    const log = [1, 2];
    const cases: [prev: number, prevTerm: number, answer: string][] = [
      // etcd acknowledges its commit index here. See docs/internals/repair.md#restored-disks.
      [0, 0, 'match=0'],
      [1, 1, 'match=1'],
      [2, 2, 'match=2'],
      [1, 2, 'rejected=1 hint=1/1'],
      [2, 3, 'rejected=2 hint=2/2'],
      [3, 3, 'rejected=3 hint=2/2'],
    ];
    for (const [prevIndex, prevTerm, expectedReply] of cases) {
      const node = new TestReplica({ term: 2, log, commit: 1 });
      const body = { prevIndex: at(prevIndex), prevTerm: term(prevTerm), entries: [] };
      node.step('append', 2, 3, { ...body, commit: at(0), round: 0 });
      expect([prevIndex, prevTerm, sent(node)]).toEqual([
        prevIndex,
        prevTerm,
        [`append-reply 1>2 t3 ${expectedReply}`],
      ]);
    }
  });

  it('FollowerAppendEntries: truncates only conflicting entries', () => {
    const cases: [prev: number, prevTerm: number, terms: number[], log: string, wrote: string][] = [
      [2, 2, [3], '1 2 3', '3/3'],
      [1, 1, [3, 4], '1 3 4', '2/3 3/4'],
      [0, 0, [1], '1 2', ''],
      [0, 0, [3], '3', '1/3'],
    ];
    for (const [prevIndex, prevTerm, terms, log, wrote] of cases) {
      const node = new TestReplica({ term: 2, log: [1, 2] });
      node.step('append', 2, 4, {
        prevIndex: at(prevIndex),
        prevTerm: term(prevTerm),
        entries: entries(terms, prevIndex + 1),
        commit: at(0),
        round: 0,
      });
      const [ready] = node.drain();
      expect(ready?.entries.map((entry) => `${entry.index}/${entry.term}`).join(' ')).toBe(wrote);
      expect(node.raft.status().lastIndex).toBe(log.split(' ').length);
    }
  });

  it('LeaderSyncFollowerLog: repairs every follower log of figure 7', () => {
    const leader = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
    const followers = [
      [1, 1, 1, 4, 4, 5, 5, 6, 6],
      [1, 1, 1, 4],
      [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
      [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
      [1, 1, 1, 4, 4, 4, 4],
      [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
    ];
    for (const log of followers) {
      const states = { 1: { term: 8, log: leader }, 2: { term: 8, log }, 3: { term: 8 } };
      const net = new Network([1, 2, 3], { states });
      // Replica 3 votes in place of a follower whose log is longer than the leader's.
      net.campaign(1).tickAll(3).propose(1).tickAll(3);
      expect(net.logs()[1]).toBe(net.logs()[0]);
    }
  });
});

describe('safety, §5.4', () => {
  it('VoteRequest: carries the last entry', () => {
    for (const log of [[1], [1, 2]]) {
      const node = new TestReplica({ log }, {}, fixed(0)).tick(10);
      const t = log.at(-1)! + 1;
      const last = `${log.length}/${log.at(-1)}`;
      expect(sent(node)).toEqual([`vote 1>2 t${t} last=${last}`, `vote 1>3 t${t} last=${last}`]);
    }
  });

  it('Voter: grants only to logs at least as up to date (§5.4.1)', () => {
    const cases: [log: number[], lastTerm: number, lastIndex: number, granted: boolean][] = [
      [[1], 1, 1, true],
      [[1], 1, 2, true],
      [[1, 1], 1, 1, false],
      [[1], 2, 1, true],
      [[1], 2, 2, true],
      [[1, 1], 2, 1, true],
      [[2], 1, 1, false],
      [[2], 1, 2, false],
      [[2, 2], 1, 1, false],
    ];
    for (const [log, lastTerm, lastIndex, granted] of cases) {
      const node = new TestReplica({ log });
      const body = { lastIndex: at(lastIndex), lastTerm: term(lastTerm), forced: false };
      node.step('vote', 2, 3, body);
      expect([log, lastTerm, lastIndex, sent(node)]).toEqual([
        log,
        lastTerm,
        lastIndex,
        [`vote-reply 1>2 t3 ${granted ? 'granted' : 'refused'}`],
      ]);
    }
  });

  it('LeaderOnlyCommitsLogFromCurrentTerm: a quorum alone does not commit older entries (§5.4.2)', () => {
    const committed = [1, 2, 3].map((match) => {
      const node = new TestReplica({ term: 2, log: [1, 2] }).becomeLeader();
      node.step('append-reply', 2, 3, { result: { ok: true, match: at(match) }, round: 0 });
      return node.raft.status().commit;
    });
    expect(committed).toEqual([0, 0, 3]);
  });
});
