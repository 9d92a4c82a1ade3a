/** Membership changes (§4). Title prefixes name the corresponding etcd-io/raft tests. */
import { describe, expect, it } from 'vitest';
import { describeConfState, describeMessage, describeProposal } from '../../src/raft/describe.js';
import type { ConfChange, ConfChangeSingle } from '../../src/raft/types.js';
import { at, entries, fixed, id, members, TestReplica, term } from './support/build.js';
import { Network } from './support/network.js';

const PRE_VOTE_CHECK_QUORUM = { preVote: true, checkQuorum: true };
const OPS = { v: 'add-voter', l: 'add-learner', r: 'remove' } as const;
/** `v4 r1`: add voter 4, remove 1. */
const change = (text: string, autoLeave = false): ConfChange => ({
  kind: 'change',
  autoLeave,
  steps: text.split(' ').map(
    (word): ConfChangeSingle => ({
      op: OPS[word[0] as 'v' | 'l' | 'r'],
      replica: id(Number(word.slice(1))),
    }),
  ),
});
const electedGroup = (ids: number[], voters = ids, learners: number[] = []): Network => {
  const net = new Network(ids, {
    config: PRE_VOTE_CHECK_QUORUM,
    members: members(voters, { learners }),
  });
  return net.campaign(voters[0]!).tickAll();
};
const confState = (net: Network, n: number): string => describeConfState(net.status(n).members);

describe('proposing a change', () => {
  it('NewLeaderPendingConfig: not before the no-op of the term is applied', () => {
    const node = new TestReplica({ term: 1, log: entries([1], 1, 'config') }).becomeLeader();
    expect(describeProposal(node.raft.proposeConfChange(change('v4'), 3))).toBe('config-pending');
    node.step('append-reply', 2, 2, { result: { ok: true, match: at(2) }, round: 0 });
    expect(describeProposal(node.raft.proposeConfChange(change('v4'), 3))).toBe('config-pending');
    node.drain();
    expect(describeProposal(node.raft.proposeConfChange(change('v4'), 3))).toBe('ok 3/2');
  });

  it('StepIgnoreConfig: one at a time', () => {
    const node = new TestReplica({ members: members([1]) }).becomeLeader();
    expect(describeProposal(node.raft.proposeConfChange(change('v2'), 3))).toBe('ok 2/1');
    expect(describeProposal(node.raft.proposeConfChange(change('v3'), 3))).toBe('config-pending');
    expect(node.raft.status().lastIndex).toBe(2);
  });

  it('rejects invalid changes, and any change on a follower', () => {
    const net = electedGroup([1, 2, 3]);
    expect(describeProposal(net.change(1, change('v2')))).toBe('config-invalid');
    expect(describeProposal(net.change(1, { kind: 'leave' }))).toBe('config-invalid');
    expect(describeProposal(net.change(2, change('v4')))).toBe('not-leader');
    expect(() => net.raft(1).proposeConfChange(change('v4'), 0)).toThrow('size must be positive');
  });

  it('does not promote a learner that lacks a few large entries', () => {
    const net = electedGroup([1, 2, 3], [1, 2], [3]).isolate(3).propose(1, [20_000]);
    expect(describeProposal(net.change(1, change('v3')))).toBe('not-caught-up');
  });

  it('LearnerPromotion: only when caught up', () => {
    const net = electedGroup([1, 2, 3], [1, 2], [3]);
    net.isolate(3);
    for (let i = 0; i < 6; i++) net.propose(1);
    expect(describeProposal(net.change(1, change('v3')))).toBe('not-caught-up');
    net.heal().tickAll(2);
    expect(describeProposal(net.change(1, change('v3')))).toBe('ok 8/1');
    net.tickAll();
    expect([1, 2, 3].map((n) => confState(net, n))).toEqual(Array(3).fill('(1 2 3)'));
    net.raft(1).transferLeader(id(3));
    net.stabilize();
    expect(net.leaders()).toEqual([3]);
  });

  it('ConfChangeCheckBeforeCampaign: a committed change must be applied first', () => {
    const node = new TestReplica({
      term: 1,
      log: [...entries([1]), ...entries([1], 2, 'config')],
      commit: 2,
      applied: 1,
    });
    node.raft.campaign();
    node.step('timeout-now', 2, 1, {});
    expect(node.raft.status().role).toBe('follower');
    expect(node.traced).toEqual(
      Array(2).fill('cannot campaign: a committed configuration change is not applied yet'),
    );
    node.raft.ready();
    node.raft.applyConfChange(change('v4'), at(2));
    node.raft.advance({ kind: 'applied', index: at(2) });
    node.raft.campaign();
    expect(node.raft.status().role).toBe('candidate');
  });

  it.for([
    ['campaigns', 1, 'candidate'],
    ['stays a follower of a later term', 2, 'follower'],
  ] as const)('%s once the change that delayed a timeout-now is applied', ([, term, role]) => {
    const node = new TestReplica({
      term: 1,
      log: entries([1], 1, 'config'),
      commit: 1,
      applied: 0,
    });
    node.step('timeout-now', 2, 1, {});
    node.step('vote-reply', 3, term, { granted: false });
    node.raft.ready();
    node.raft.applyConfChange(change('v4'), at(1));
    node.raft.advance({ kind: 'applied', index: at(1) });
    expect(node.raft.status()).toMatchObject({ role, term: 2 });
  });

  it('ignores a committed change that is invalid when applied', () => {
    const node = new TestReplica({ log: entries([1, 1], 1, 'config'), commit: 2, applied: 0 });
    node.raft.ready();
    expect(describeConfState(node.raft.applyConfChange(change('v3'), at(1)))).toBe('(1 2 3)');
    expect(describeConfState(node.raft.applyConfChange({ kind: 'leave' }, at(2)))).toBe('(1 2 3)');
  });
});

describe('restoreConfState', () => {
  it('replaces the configuration and rejects an older one', () => {
    const node = new TestReplica({ log: entries([1, 1], 1, 'config'), commit: 2, applied: 0 });
    node.raft.ready();
    node.raft.restoreConfState(members([2, 3], { learners: [1] }), at(2));
    node.raft.advance({ kind: 'applied', index: at(2) });
    node.raft.campaign();
    expect(node.raft.status().role).toBe('follower');
    expect(() => node.raft.restoreConfState(members([1, 2, 3]), at(1))).toThrow(
      'must not decrease',
    );
  });
});

describe('a joining replica', () => {
  /** Adds replica 4, initialized with `voters`, to the group {1 2 3}. */
  const joined = (voters: number[]): Network => {
    const net = new Network([1, 2, 3, 4], {
      config: PRE_VOTE_CHECK_QUORUM,
      members: members([1, 2, 3]),
      states: { 4: { members: members(voters) } },
    });
    net.campaign(1).tickAll(30);
    expect(describeProposal(net.change(1, change('v4')))).toBe('ok 2/1');
    return net.tickAll(3);
  };
  const snapshots = (net: Network): string[] =>
    net.sent.filter((text) => text.startsWith('snapshot'));

  it('learns the configuration from a snapshot and never forms its own group', () => {
    const net = joined([]);
    expect(snapshots(net)).toEqual(['snapshot 1>4 t1 2/1 (1 2 3 4)']);
    expect(confState(net, 4)).toBe('(1 2 3 4)');
    net.isolate(4).tickAll(60);
    expect(net.leaders()).toEqual([1]);
    net.heal().tickAll(40).propose(net.leaders()[0]!);
    expect(new Set([1, 2, 3, 4].map((n) => net.status(n).commit)).size).toBe(1);
  });

  it('replays the log if it has the bootstrap configuration', () => {
    const net = joined([1, 2, 3]);
    expect(snapshots(net)).toEqual([]);
    expect(net.logs()[3]).toBe('11|2');
    expect(confState(net, 4)).toBe('(1 2 3 4)');
  });

  it('votes while uninitialized, but rejects appends and does not campaign', () => {
    const node = new TestReplica({ members: members([]) });
    node.step('append', 2, 1, {
      prevIndex: at(0),
      prevTerm: term(0),
      entries: entries([1], 1, 'config'),
      commit: at(1),
      round: 0,
    });
    node.step('vote', 3, 2, { lastIndex: at(1), lastTerm: term(1), forced: true });
    expect(node.messages().map(describeMessage)).toEqual([
      'append-reply 1>2 t1 rejected=0 hint=0/0',
      'vote-reply 1>3 t2 granted',
    ]);
    node.tick(60).step('timeout-now', 3, 2, {});
    expect(node.raft.status()).toMatchObject({ role: 'follower', term: 2, lastIndex: 0 });
  });

  it('ignores a change applied to an empty configuration', () => {
    const node = new TestReplica({
      log: entries([1], 1, 'config'),
      commit: 1,
      applied: 0,
      members: members([]),
    });
    node.raft.ready();
    expect(describeConfState(node.raft.applyConfChange(change('v1'), at(1)))).toBe('()');
  });

  it('a leader that has applied nothing has no snapshot to send yet', () => {
    const node = new TestReplica().becomeLeader();
    const refuse = { ok: false, rejected: at(0), hintIndex: at(0), hintTerm: term(0) } as const;
    node.step('append-reply', 2, 1, { result: refuse, round: 0 });
    expect(node.messages()).toEqual([]);
    node.step('append-reply', 3, 1, { result: { ok: true, match: at(1) }, round: 0 });
    node.drain();
    node.step('heartbeat-reply', 2, 1, { round: 0 });
    expect(node.messages().map(describeMessage)).toEqual(['snapshot 1>2 t1 1/1 (1 2 3)']);
  });
});

describe('learners', () => {
  it('LearnerElectionTimeout, LearnerCampaign: a learner never campaigns', () => {
    const node = new TestReplica(
      { members: members([2, 3], { learners: [1] }) },
      {},
      fixed(0),
    ).tick(40);
    node.raft.campaign();
    expect(node.raft.status()).toMatchObject({ role: 'follower', term: 0 });
  });

  it('LearnerCanVote: grants votes, since it may have been promoted', () => {
    const node = new TestReplica({ members: members([2], { learners: [1] }) });
    node.step('vote', 2, 2, { lastIndex: at(11), lastTerm: term(11), forced: false });
    expect(node.messages().map(describeMessage)).toEqual(['vote-reply 1>2 t2 granted']);
  });

  it('LearnerLogReplication: receives entries but does not count toward the quorum', () => {
    const net = electedGroup([1, 2, 3], [1, 2], [3]);
    net.propose(1);
    expect(net.logs()[2]).toBe(net.logs()[0]);
    net.isolate(2).propose(1);
    expect(net.status(1)).toMatchObject({ lastIndex: 3, commit: 2 });
  });

  it('confchange_v1_add_single: an added learner receives the log', () => {
    const net = electedGroup([1, 2, 3, 4], [1, 2, 3]);
    net.propose(1);
    expect(describeProposal(net.change(1, change('l4')))).toBe('ok 3/1');
    net.tickAll(2);
    expect(net.logs()[3]).toBe('111|3');
    expect(confState(net, 4)).toBe('(1 2 3) learners=(4)');
  });
});

describe('joint changes', () => {
  it('confchange_v2_add_double_auto: leaves the joint configuration automatically', () => {
    const net = electedGroup([1, 2, 3], [1]);
    net.change(1, change('v2 v3', true));
    net.tickAll(3);
    const log = net.nodes.get(1)!.log.map(({ kind, size }) => `${kind}:${size}`);
    expect(log).toEqual(['noop:0', 'config:9', 'config:0']);
    expect([1, 2, 3].map((n) => confState(net, n))).toEqual(Array(3).fill('(1 2 3)'));
  });

  it('confchange_v2_add_single_explicit: stays joint until told to leave', () => {
    const net = electedGroup([1, 2, 3], [1]);
    net.change(1, change('v2 v3', false));
    net.tickAll(3);
    expect(confState(net, 1)).toBe('(1 2 3)&(1)');
    expect(describeProposal(net.change(1, change('v4')))).toBe('config-invalid');
    expect(describeProposal(net.change(1, { kind: 'leave' }))).toBe('ok 3/1');
    net.tickAll(2);
    expect(confState(net, 3)).toBe('(1 2 3)');
  });

  it('both majorities are needed, to commit and to be elected', () => {
    const joint = members([1, 4, 5], { outgoing: [1, 2, 3] });
    const net = new Network([1, 2, 3, 4, 5], { config: PRE_VOTE_CHECK_QUORUM, members: joint });
    net.isolate(4).isolate(5).campaign(1);
    expect(net.status(1).role).toBe('pre-candidate');
    net.heal().campaign(1);
    expect(net.leaders()).toEqual([1]);
    net.isolate(2).isolate(3).propose(1);
    expect(net.status(1)).toMatchObject({ lastIndex: 2, commit: 1 });
    net.heal().tickAll(2);
    expect(net.status(1).commit).toBe(2);
  });

  it('joint_autoleave: a new leader completes the auto-leave', () => {
    const net = electedGroup([1, 2, 3, 4], [1, 2, 3]);
    // Drop every append that carries the leave entry.
    net.shouldDrop = (message) =>
      message.kind === 'append' &&
      message.entries.some(({ size, kind }) => kind === 'config' && size === 0);
    net.change(1, change('v4 r3', true));
    net.tickAll(1);
    expect(confState(net, 2)).toBe('(1 2 4)&(1 2 3) auto');
    net.shouldDrop = () => false;
    net.isolate(1).tickAll(80);
    const [leader] = net.leaders().filter((n) => n !== 1);
    expect([2, 4]).toContain(leader);
    expect(confState(net, leader!)).toBe('(1 2 4)');
    net.heal().tickAll(40);
    expect(confState(net, 1)).toBe('(1 2 4)');
  });

  it('confchange_v2_replace_leader_stepdown: the removed leader hands off leadership', () => {
    const net = electedGroup([1, 2, 3, 4], [1, 2, 3]);
    net.change(1, change('v4 r1', true));
    net.tickAll(4);
    expect(net.nodes.get(1)!.traced).toContain('steps down: no longer a voter');
    expect(net.leaders()).toHaveLength(1);
    expect(net.leaders()).not.toEqual([1]);
    expect([1, 2, 3, 4].map((n) => confState(net, n))).toEqual(Array(4).fill('(2 3 4)'));
    net.tick(1, 60);
    expect(net.status(1).role).toBe('follower');
  });

  it('a removed leader rejects proposals and stays until a majority knows of the removal', () => {
    const net = electedGroup([1, 2, 3]);
    net.shouldDrop = ({ kind }) => kind === 'heartbeat';
    net.change(1, change('r1'));
    expect(net.status(1)).toMatchObject({ role: 'leader', commit: 2 });
    expect(describeProposal(net.raft(1).propose([1]))).toBe('transferring');
    net.shouldDrop = () => false;
    net.tickAll(2);
    expect(net.status(1).role).toBe('follower');
    expect(net.leaders()).toHaveLength(1);
  });

  it('confchange_v1_remove_leader_stepdown: steps down after an election timeout regardless', () => {
    const net = electedGroup([1, 2, 3]);
    net.shouldDrop = ({ kind }) => kind === 'heartbeat';
    net.change(1, change('r1'));
    net.tick(1, 11);
    expect(net.status(1).role).toBe('follower');
  });

  it('learnCommit unblocks a replica that missed the commit of the leave entry', () => {
    const log = [...entries([1]), ...entries([1, 1], 2, 'config')];
    const net = new Network([1, 2], {
      config: PRE_VOTE_CHECK_QUORUM,
      states: {
        // The former leader, now a learner. It has one more entry than 2, so it rejects its votes.
        1: {
          log: [...log, ...entries([1], 4)],
          commit: 3,
          members: members([2], { learners: [1] }),
        },
        2: { log, commit: 2, members: members([2], { outgoing: [1], learnersNext: [1] }) },
      },
    });
    net.tickAll(60);
    expect(net.leaders()).toEqual([]);
    net.raft(2).learnCommit({ index: at(3), term: term(1) });
    net.tickAll(40);
    expect(net.leaders()).toEqual([2]);
    expect(net.logs()[0]).toBe(net.logs()[1]);
  });

  it('a demoted voter keeps voting until the joint configuration is left', () => {
    const net = electedGroup([1, 2, 3, 4], [1, 2, 3]);
    net.change(1, change('v4 l3', false));
    net.tickAll(2);
    expect(confState(net, 3)).toBe('(1 2 4)&(1 2 3) next=(3)');
    net.change(1, { kind: 'leave' });
    net.tickAll(2);
    expect(confState(net, 3)).toBe('(1 2 4) learners=(3)');
    expect(
      net
        .status(1)
        .progress.map(({ replica, role }) => `${replica} ${role}`)
        .sort(),
    ).toEqual(['1 voter', '2 voter', '3 learner', '4 voter']);
  });
});

describe('members in a snapshot', () => {
  const install = (text: Parameters<typeof members>[1], voters: number[]): string => {
    const node = new TestReplica({ term: 1 });
    node.step('snapshot', 2, 11, {
      lastCompacted: { index: at(11), term: term(11) },
      members: members(voters, text),
    });
    node.drain();
    return describeConfState(node.raft.status().members);
  };

  it('RestoreWithLearner, RestoreVoterToLearner, RestoreLearnerPromotion, RestoreWithVotersOutgoing', () => {
    expect(install({ learners: [3] }, [1, 2])).toBe('(1 2) learners=(3)');
    expect(install({ learners: [1] }, [2, 3])).toBe('(2 3) learners=(1)');
    expect(install({ outgoing: [2, 3, 4] }, [1, 2, 3])).toBe('(1 2 3)&(2 3 4)');
  });
});
