/** Leadership transfer (§3.10). Title prefixes name the corresponding etcd-io/raft tests. */
import { describe, expect, it } from 'vitest';
import { describeMessage, describeProposal } from '../../src/raft/describe.js';
import type { ConfChange } from '../../src/raft/types.js';
import { at, id, members, TestReplica, term } from './support/build.js';
import { Network } from './support/network.js';

const PRE_VOTE_CHECK_QUORUM = { preVote: true, checkQuorum: true };
const electedGroup = (ids = [1, 2, 3], options = {}): Network => {
  const net = new Network(ids, { config: PRE_VOTE_CHECK_QUORUM, ...options });
  return net.campaign(1).propose(1).tickAll();
};
const transfer = (net: Network, from: number, to: number): string => {
  const text = describeProposal(net.raft(from).transferLeader(id(to)));
  net.stabilize();
  return text;
};

describe('transfer', () => {
  it('LeaderTransferToUpToDateNode, LeaderTransferWithCheckQuorum: transfers immediately', () => {
    const net = electedGroup();
    expect(transfer(net, 1, 2)).toBe('ok 2/1');
    expect(net.roles()).toBe('1:follower/2 2:leader/2 3:follower/2');
    net.propose(2);
    transfer(net, 2, 1);
    expect(net.leaders()).toEqual([1]);
  });

  it('LeaderTransferToUpToDateNodeFromFollower: is rejected on a follower', () => {
    expect(transfer(electedGroup(), 2, 3)).toBe('not-leader');
  });

  it('LeaderTransferToSlowFollower: brought up to date first', () => {
    const net = electedGroup();
    net.isolate(3).propose(1).propose(1);
    net.heal();
    transfer(net, 1, 3);
    net.tick(1);
    expect(net.leaders()).toEqual([3]);
    expect(net.status(3).commit).toBe(5);
  });

  it('LeaderTransferAfterSnapshot: catches the target up with a snapshot', () => {
    const net = electedGroup();
    net.isolate(3).propose(1).propose(1);
    net.raft(1).compact(at(4));
    net.heal();
    transfer(net, 1, 3);
    net.tick(1, 3);
    expect(net.sent).toContainEqual(expect.stringMatching(/^snapshot 1>3/));
    expect(net.leaders()).toEqual([3]);
  });

  it('LeaderTransferToSelf, LeaderTransferToNonExistingNode, LeaderTransferToLearner', () => {
    const net = electedGroup([1, 2, 3], { members: members([1, 2], { learners: [3] }) });
    expect(transfer(net, 1, 1)).toBe('ok 2/1');
    expect(transfer(net, 1, 4)).toBe('config-invalid');
    expect(transfer(net, 1, 3)).toBe('config-invalid');
    expect(net.status(1)).toMatchObject({ role: 'leader', transferTo: null });
  });

  const pendingTransfer = (): Network => {
    const net = electedGroup().isolate(3);
    transfer(net, 1, 3);
    expect(net.status(1).transferTo).toBe(3);
    return net;
  };

  it('LeaderTransferTimeout: given up after an election timeout', () => {
    const net = pendingTransfer();
    net.tick(1, 9);
    expect(net.status(1).transferTo).toBe(3);
    net.tick(1);
    expect(net.status(1)).toMatchObject({ role: 'leader', term: 1, transferTo: null });
  });

  it('LeaderTransferIgnoreProposal: rejects proposals during the transfer', () => {
    const net = pendingTransfer();
    expect(describeProposal(net.raft(1).propose([1]))).toBe('transferring');
    net.tick(1, 10);
    expect(describeProposal(net.raft(1).propose([1]))).toBe('ok 3/1');
  });

  it('LeaderTransferReceiveHigherTermVote: a higher term aborts the transfer', () => {
    const net = pendingTransfer();
    net.raft(1).step({
      kind: 'vote',
      from: id(2),
      to: id(1),
      term: term(2),
      lastIndex: at(2),
      lastTerm: term(1),
      forced: true,
    });
    expect(net.status(1)).toMatchObject({ role: 'follower', term: 2, transferTo: null });
  });

  const change = (net: Network, op: 'remove' | 'add-learner'): string => {
    const step = { op, replica: id(3) } as const;
    const body: ConfChange = { kind: 'change', steps: [step], autoLeave: false };
    return describeProposal(net.change(1, body));
  };

  it('LeaderTransferRemoveNode, LeaderTransferDemoteNode: a target that no longer votes', () => {
    for (const op of ['remove', 'add-learner'] as const) {
      const net = electedGroup();
      net.shouldDrop = ({ to, kind }) => kind === 'timeout-now' || (kind === 'append' && to === 2);
      net.isolate(3);
      expect(change(net, op)).toBe('ok 3/1');
      transfer(net, 1, 3);
      net.shouldDrop = () => false;
      net.tick(1, 3);
      expect(net.status(1)).toMatchObject({ role: 'leader', transferTo: null, commit: 3 });
    }
  });

  it('LeaderTransferBack: a transfer to the leader cancels the pending one', () => {
    const net = pendingTransfer();
    transfer(net, 1, 1);
    expect(net.status(1).transferTo).toBeNull();
  });

  it('LeaderTransferSecondTransferToAnotherNode: replaces the first transfer', () => {
    const net = pendingTransfer();
    transfer(net, 1, 2);
    expect(net.leaders()).toEqual([2]);
  });

  it('LeaderTransferSecondTransferToSameNode: does not prolong the first', () => {
    const net = pendingTransfer();
    net.tick(1, 5);
    transfer(net, 1, 3);
    net.tick(1, 5);
    expect(net.status(1).transferTo).toBeNull();
  });

  it('TransferNonMember: a non-voter ignores timeout-now', () => {
    const node = new TestReplica({ members: members([2, 3, 4]) });
    node.step('timeout-now', 2, 1, {});
    node.step('vote-reply', 2, 1, { granted: true });
    expect(node.raft.status().role).toBe('follower');
    expect(node.traced).toContain('cannot campaign: not a voter');
  });

  it('sends timeout-now without waiting for the disk', () => {
    const node = new TestReplica().becomeLeader();
    node.step('append-reply', 2, 1, { result: { ok: true, match: at(1) }, round: 0 });
    node.drain();
    node.raft.transferLeader(id(2));
    expect(node.raft.ready().messages.map(describeMessage)).toEqual(['timeout-now 1>2 t1']);
  });

  it('the target skips pre-vote and sends forced votes', () => {
    const net = electedGroup();
    transfer(net, 1, 2);
    expect(net.sent.filter((text) => text.includes('vote 2>'))).toEqual([
      'vote 2>1 t2 last=2/1 forced',
      'vote 2>3 t2 last=2/1 forced',
    ]);
  });
});

describe('a replica with leadership disabled', () => {
  it('transfers leadership away and does not campaign', () => {
    const net = electedGroup();
    net.raft(1).setMayLead(false);
    net.stabilize();
    expect(net.leaders()).toHaveLength(1);
    expect(net.leaders()).not.toEqual([1]);
    net.isolate(2).isolate(3).tick(1, 60);
    expect(net.status(1).role).toBe('follower');
  });

  it('transfers leadership at any tick, also right after a quorum check', () => {
    for (let ticks = 1; ticks <= 20; ticks++) {
      const net = electedGroup().tickAll(ticks);
      net.raft(1).tick();
      net.raft(1).setMayLead(false);
      expect(net.stabilize().leaders()).toEqual([2]);
    }
  });

  it('steps down if the transfer fails or has no target', () => {
    const net = electedGroup();
    net.shouldDrop = ({ kind }) => kind === 'timeout-now';
    net.raft(1).setMayLead(false);
    net.stabilize().tick(1, 10);
    expect(net.status(1)).toMatchObject({ role: 'follower', term: 1 });
    const node = new TestReplica({ members: members([1]) });
    node.raft.campaign();
    node.raft.setMayLead(false);
    expect(node.traced).toContain(
      'steps down: leadership is disabled and there is no transfer target',
    );
  });

  it('wakes a quiesced group and transfers to a reachable follower', () => {
    const net = electedGroup([1, 2, 3], {
      config: { ...PRE_VOTE_CHECK_QUORUM, quiesceTicks: 5 },
    }).tickAll(20);
    expect(net.status(1).quiesced).toBe(true);
    net.isolate(2).raft(1).reportUnreachable(id(2));
    net.stabilize();
    net.raft(1).setMayLead(false);
    net.stabilize();
    expect(net.leaders()).toEqual([3]);
  });

  it('does not stay quiesced if the target declines', () => {
    const net = electedGroup([1, 2, 3], {
      config: { ...PRE_VOTE_CHECK_QUORUM, quiesceTicks: 5 },
    }).tickAll(20);
    net.raft(2).setMayLead(false);
    expect(net.status(2).quiesced).toBe(true);
    net.raft(1).setMayLead(false);
    net.stabilize().tickAll(60);
    expect(net.leaders()).toEqual([3]);
  });

  it('ignores timeout-now', () => {
    const net = electedGroup();
    net.raft(2).setMayLead(false);
    transfer(net, 1, 2);
    expect(net.leaders()).toEqual([1]);
    expect(net.nodes.get(2)!.traced).toContain('cannot campaign: leadership is disabled');
  });
});
