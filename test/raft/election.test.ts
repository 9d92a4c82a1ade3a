/**
 * Elections, pre-vote and check-quorum. Title prefixes name the corresponding etcd-io/raft tests.
 */
import { describe, expect, it } from 'vitest';
import { describeMessage } from '../../src/raft/describe.js';
import { at, entries, fixed, id, members, TestReplica, term } from './support/build.js';
import { Network } from './support/network.js';

const PRE_VOTE_CHECK_QUORUM = { preVote: true, checkQuorum: true };
const sent = (node: TestReplica): string[] => node.messages().map(describeMessage);

describe('elections', () => {
  it('LeaderElection, LeaderElectionPreVote: requires a reachable majority', () => {
    for (const preVote of [false, true]) {
      const net = new Network([1, 2, 3, 4, 5], { config: { preVote } });
      net.isolate(2).isolate(3).campaign(1);
      expect(net.status(1).role).toBe('leader');
      net.heal().isolate(1).isolate(2).isolate(3).campaign(4);
      expect(net.status(4).role).toBe(preVote ? 'pre-candidate' : 'candidate');
      // A failed campaign increments the term only without pre-vote.
      expect(net.status(4).term).toBe(preVote ? 1 : 2);
    }
  });

  it('LeaderCycle: each replica can be elected in turn', () => {
    for (const preVote of [false, true]) {
      const net = new Network([1, 2, 3], { config: { preVote } });
      const terms = [1, 2, 3].map((n) => {
        net.campaign(n);
        expect(net.leaders()).toEqual([n]);
        return net.status(n).term;
      });
      expect(terms).toEqual([1, 2, 3]);
    }
  });

  it('DuelingCandidates: the candidate with the stale log reverts to follower', () => {
    const net = new Network([1, 2, 3]);
    net.cut(1, 3).campaign(1).campaign(3);
    expect(net.roles()).toBe('1:leader/1 2:follower/1 3:candidate/1');
    net.heal().campaign(3);
    expect(net.roles()).toBe('1:follower/2 2:follower/2 3:follower/2');
  });

  it('DuelingPreCandidates: the loser does not disrupt the leader', () => {
    const net = new Network([1, 2, 3], { config: { preVote: true } });
    net.cut(1, 3).campaign(1).campaign(3);
    expect(net.roles()).toBe('1:leader/1 2:follower/1 3:follower/1');
    net.heal().campaign(3);
    expect(net.roles()).toBe('1:leader/1 2:follower/1 3:follower/1');
  });

  it('CandidateConcede: a candidate follows the elected leader and adopts its log', () => {
    const net = new Network([1, 2, 3]);
    net.isolate(1).campaign(1).campaign(3);
    net.heal().tick(3).propose(3);
    expect(net.status(1).role).toBe('follower');
    expect(new Set(net.logs())).toEqual(new Set(['11|2']));
  });

  it('OldMessages: ignores appends from a stale term', () => {
    const net = new Network([1, 2, 3]);
    net.campaign(1).campaign(2).campaign(1);
    net.raft(1).step({
      kind: 'append',
      from: id(2),
      to: id(1),
      term: term(2),
      prevIndex: at(2),
      prevTerm: term(2),
      entries: entries([2], 3),
      commit: at(0),
      round: 0,
    });
    net.stabilize().propose(1);
    expect(net.logs()).toEqual(['1233|4', '1233|4', '1233|4']);
  });

  it('VoteFromAnyState: any role grants a vote in a newer term', () => {
    const roles = {
      follower: () => new TestReplica({ term: 1 }),
      candidate: () => {
        const node = new TestReplica();
        node.raft.campaign();
        return node;
      },
      'pre-candidate': () => {
        const node = new TestReplica({ term: 1 }, { preVote: true });
        node.raft.campaign();
        return node;
      },
      leader: () => new TestReplica().becomeLeader(),
    };
    for (const [role, build] of Object.entries(roles)) {
      const node = build();
      expect(node.raft.status().role).toBe(role);
      node.drain();
      const body = { lastIndex: at(42), lastTerm: term(9), forced: false };
      node.step('vote', 2, 9, body);
      expect(sent(node)).toEqual(['vote-reply 1>2 t9 granted']);
      expect(node.raft.status()).toMatchObject({ role: 'follower', term: 9 });
    }
  });

  it('LeaderElectionOverwriteNewerLogs: overwrites uncommitted entries on a minority', () => {
    const states = {
      1: { log: [1] },
      2: { log: [1] },
      3: { log: [2] },
      4: { term: 2, vote: 3 },
      5: { term: 2, vote: 3 },
    };
    const net = new Network([1, 2, 3, 4, 5], { states });
    net.campaign(1);
    // 3, 4 and 5 reject the first campaign, because they are already in term 2.
    expect(net.status(1)).toMatchObject({ role: 'follower', term: 2 });
    net.campaign(1).tickAll();
    expect(net.status(1)).toMatchObject({ role: 'leader', term: 3 });
    expect(net.logs()).toEqual(Array(5).fill('13|2'));
  });

  it('CandidateSelfVoteAfterLostElection: ignores votes after the campaign has ended', () => {
    const node = new TestReplica();
    node.raft.campaign();
    node.drain();
    node.step('heartbeat', 2, 1, { commit: at(0), round: 0 });
    node.step('vote-reply', 3, 1, { granted: true });
    expect(node.raft.status().role).toBe('follower');
    expect(node.traced.at(-1)).toBe('ignored vote-reply as follower: not campaigning');
  });

  it('LeaderMsgAppSelfAckAfterTermChange: a late write completion commits nothing', () => {
    const node = new TestReplica().becomeLeader();
    node.raft.propose([1]);
    const ready = node.raft.ready();
    node.step('append', 2, 2, {
      prevIndex: at(1),
      prevTerm: term(1),
      entries: entries([2], 2),
      commit: at(0),
      round: 0,
    });
    node.raft.advance({ kind: 'durable', number: ready.number });
    expect(node.raft.status()).toMatchObject({ role: 'follower', commit: 0, lastIndex: 2 });
    expect(node.drainToText()).toContain('after append-reply 1>2 t2 match=2');
  });
});

describe('pre-vote and check-quorum', () => {
  it('prevote: term and vote change only in the real election', () => {
    const node = new TestReplica({ term: 3, log: [3] }, { preVote: true }, fixed(0)).tick(10);
    expect(node.describeNextReady()).toBe(
      [
        'ready 1',
        '  soft pre-candidate t3 leader=-',
        '  now pre-vote 1>2 t4 last=1/3',
        '  now pre-vote 1>3 t4 last=1/3',
      ].join('\n'),
    );
    node.step('pre-vote-reply', 2, 4, { granted: true });
    expect(node.describeNextReady()).toBe(
      [
        'ready 2 sync',
        '  soft candidate t4 leader=-',
        '  hard t4 vote=1 commit=0',
        '  after vote 1>2 t4 last=1/3',
        '  after vote 1>3 t4 last=1/3',
      ].join('\n'),
    );
  });

  it('LeaderStepdownWhenQuorumActive, LeaderStepdownWhenQuorumLost', () => {
    const active = new TestReplica({}, { checkQuorum: true }).becomeLeader();
    for (let i = 0; i < 30; i++) {
      active.step('heartbeat-reply', 2, 1, { round: 0 }).tick();
    }
    expect(active.raft.status().role).toBe('leader');
    const lost = new TestReplica({}, { checkQuorum: true }).becomeLeader().tick(20);
    expect(lost.raft.status()).toMatchObject({ role: 'follower', term: 1, leader: null });
    expect(lost.traced).toContain('steps down: quorum is not active');
  });

  it('LeaderSupersedingWithCheckQuorum: only when the others have lost the leader', () => {
    const net = new Network([1, 2, 3], { config: { checkQuorum: true } });
    net.campaign(1).tickAll(2).campaign(3);
    expect(net.roles()).toBe('1:leader/1 2:follower/1 3:candidate/2');
    net.heal().isolate(1);
    for (let i = 0; i < 10; i++) net.raft(2).tick();
    net.campaign(3);
    expect(net.status(3).role).toBe('leader');
  });

  it('FreeStuckCandidateWithCheckQuorum: the leader steps down on seeing the higher term', () => {
    const net = new Network([1, 2, 3], { config: { checkQuorum: true } });
    net.campaign(1).tickAll(1).isolate(3).campaign(3).campaign(3);
    expect(net.roles()).toBe('1:leader/1 2:follower/1 3:candidate/3');
    net.heal().tick(1);
    expect(net.status(1)).toMatchObject({ role: 'follower', term: 3 });
    net.tickAll(40);
    expect(net.leaders()).toHaveLength(1);
    expect(new Set([...net.nodes.keys()].map((n) => net.status(n).term)).size).toBe(1);
  });

  it('DisruptiveFollowerPreVote: a partitioned follower rejoins without disruption', () => {
    const net = new Network([1, 2, 3], { config: PRE_VOTE_CHECK_QUORUM });
    net.campaign(1).propose(1).isolate(3);
    net.tickAll(60);
    expect(net.roles()).toBe('1:leader/1 2:follower/1 3:pre-candidate/1');
    net.heal().tickAll(3);
    expect(net.roles()).toBe('1:leader/1 2:follower/1 3:follower/1');
  });

  it('DisruptiveFollower: without pre-vote it costs an election', () => {
    const net = new Network([1, 2, 3], { config: { checkQuorum: true } });
    net.campaign(1).propose(1).isolate(3).tick(3, 25);
    expect(net.status(3).role).toBe('candidate');
    net.heal().tick(1);
    expect(net.status(1).role).toBe('follower');
  });

  it('NonPromotableVoterWithCheckQuorum: a non-voter follows but never campaigns', () => {
    const net = new Network([1, 2], {
      config: { checkQuorum: true },
      states: { 2: { members: members([1]) } },
      members: members([1, 2]),
    });
    net.tick(2, 50);
    expect(net.status(2)).toMatchObject({ role: 'follower', term: 0 });
    net.campaign(1);
    expect(net.status(1).role).toBe('leader');
    expect(net.status(2).leader).toBe(1);
  });

  it('NodeWithSmallerTermCanCompleteElection: terms converge and a leader is elected', () => {
    const net = new Network([1, 2, 3], {
      config: PRE_VOTE_CHECK_QUORUM,
      states: {
        1: { term: 2, log: [1, 1] },
        2: { term: 2, log: [1, 1] },
        3: { term: 5, log: [1] },
      },
    });
    net.tickAll(80);
    expect(net.leaders()).toHaveLength(1);
    expect(net.status(1).term).toBeGreaterThan(5);
  });

  it('PreVoteWithSplitVote: the next round decides', () => {
    const net = new Network([1, 2, 3], { config: PRE_VOTE_CHECK_QUORUM });
    net.campaign(1).isolate(1).tickAll(60);
    // Both campaign simultaneously.
    net.raft(2).campaign();
    net.raft(3).campaign();
    net.stabilize().tickAll(60);
    expect(net.leaders().filter((n) => n !== 1)).toHaveLength(1);
  });

  it('PreVoteMigrationCanCompleteElection: works with mixed pre-vote settings', () => {
    const net = new Network([1, 2, 3], {
      configs: { 1: PRE_VOTE_CHECK_QUORUM, 2: PRE_VOTE_CHECK_QUORUM, 3: { checkQuorum: true } },
    });
    net.campaign(1).isolate(1).tickAll(80);
    const [leader] = net.leaders().filter((n) => n !== 1);
    expect(leader).toBeDefined();
  });

  it('PreVoteMigrationWithFreeStuckPreCandidate: a replica with a higher term and a stale log rejoins', () => {
    const net = new Network([1, 2, 3], {
      configs: { 1: PRE_VOTE_CHECK_QUORUM, 2: PRE_VOTE_CHECK_QUORUM, 3: PRE_VOTE_CHECK_QUORUM },
      states: {
        1: { term: 2, log: [1, 2] },
        2: { term: 2, log: [1, 2] },
        3: { term: 4, log: [1] },
      },
    });
    net.isolate(3).campaign(1);
    expect(net.status(1)).toMatchObject({ role: 'leader', term: 3 });
    net.heal().tickAll(60);
    expect(net.leaders()).toHaveLength(1);
    expect(new Set(net.logs()).size).toBe(1);
  });

  it('AddNodeCheckQuorum: a new voter does not immediately fail the quorum check', () => {
    const net = new Network([1], { config: { checkQuorum: true } });
    net.campaign(1).tick(1, 9);
    net.change(1, {
      kind: 'change',
      steps: [{ op: 'add-voter', replica: id(2) }],
      autoLeave: false,
    });
    net.tick(1, 2);
    expect(net.status(1).role).toBe('leader');
    net.tick(1, 20);
    expect(net.status(1).role).toBe('follower');
  });
});

describe('early pre-vote after a lost leader connection', () => {
  const stableGroup = (): Network => {
    const net = new Network([1, 2, 3], { config: PRE_VOTE_CHECK_QUORUM });
    return net.campaign(1).propose(1).tickAll(2);
  };

  it('fails over within a few ticks if both followers are disconnected', () => {
    const net = stableGroup().isolate(1);
    net.raft(2).connectionLost();
    net.raft(3).connectionLost();
    let ticks = 0;
    for (; net.leaders().length < 2 && ticks < 10; ticks++) net.tick(2).tick(3);
    expect(ticks).toBeLessThanOrEqual(4);
    expect(net.sent).toContainEqual(expect.stringMatching(/^pre-vote .* early$/));
  });

  it('lets the follower with the longer log campaign as soon as the other does', () => {
    const net = stableGroup().cut(1, 2).propose(1).isolate(1);
    net.raft(2).connectionLost();
    net.raft(3).connectionLost();
    net.tick(2, 3);
    expect(net.status(3).role).toBe('leader');
  });

  it('is rejected by a follower that is still connected', () => {
    const net = stableGroup().cut(1, 3);
    net.raft(3).connectionLost();
    for (let i = 0; i < 5; i++) net.tick(3).tick(1).tick(2);
    expect(net.status(1)).toMatchObject({ role: 'leader', term: 1 });
    expect(net.status(3).term).toBe(1);
    net.heal().tickAll(2);
    expect(net.roles()).toBe('1:leader/1 2:follower/1 3:follower/1');
  });

  it('is canceled by a message from the leader', () => {
    const net = stableGroup();
    net.raft(3).connectionLost();
    net.tick(1).tick(3, 5);
    expect(net.status(3).role).toBe('follower');
    expect(net.sent.filter((text) => text.endsWith('early'))).toEqual([]);
  });

  it('waits while the vote is withheld for a lease', () => {
    let isWithheld = false;
    const config = { ...PRE_VOTE_CHECK_QUORUM, isVoteWithheld: () => isWithheld };
    const net = new Network([1, 2, 3], { config }).campaign(1).tickAll(2).isolate(1);
    isWithheld = true;
    net.raft(2).connectionLost();
    net.raft(3).connectionLost();
    for (let i = 0; i < 6; i++) net.tick(2).tick(3);
    expect(net.sent.filter((text) => text.endsWith('early'))).toEqual([]);
    isWithheld = false;
    expect(net.tick(2).status(2).role).toBe('leader');
  });
});
