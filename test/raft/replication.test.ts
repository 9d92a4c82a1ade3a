/**
 * Snapshots, flow control and quiescence. Title prefixes name the corresponding etcd-io/raft tests.
 */
import { describe, expect, it } from 'vitest';
import { describeMessage, describeProgress, describeProposal } from '../../src/raft/describe.js';
import type { RaftConfig } from '../../src/raft/types.js';
import { at, entries, id, members, TestReplica, term } from './support/build.js';
import { Network } from './support/network.js';

const sent = (node: TestReplica): string[] => node.messages().map(describeMessage);
const ok = (node: TestReplica, from: number, match: number): TestReplica =>
  node.step('append-reply', from, node.raft.status().term, {
    result: { ok: true, match: at(match) },
    round: 0,
  });
const progress = (node: TestReplica, n: number): string =>
  describeProgress(node.raft.status().progress.find(({ replica }) => replica === n)!);

/** A term-2 leader compacted to index 11, whose follower 2 needs earlier entries. */
const leaderWithLaggingFollower = (): TestReplica => {
  const node = new TestReplica({
    lastCompacted: [11, 1],
    log: [1],
    term: 1,
    members: members([1, 2]),
  }).becomeLeader();
  node.step('heartbeat-reply', 2, 2, { round: 0 });
  node.drain();
  node.step('append-reply', 2, 2, {
    result: { ok: false, rejected: at(12), hintIndex: at(0), hintTerm: term(0) },
    round: 0,
  });
  return node;
};

describe('providing a snapshot', () => {
  it('ProvideSnap: sends a snapshot when the needed entries are compacted', () => {
    const node = leaderWithLaggingFollower();
    expect(sent(node)).toEqual(['snapshot 1>2 t2 11/1 (1 2)']);
    expect(progress(node, 2)).toBe('2 voter snapshot match=0');
  });

  it('takes the snapshot at the applied index, not the compacted index', () => {
    const net = new Network([1, 2, 3]).campaign(1).isolate(3).propose(1).propose(1).propose(1);
    net.raft(1).compact(at(2));
    net.heal().tickAll(3);
    const snapshots = net.sent.filter((text) => text.startsWith('snapshot'));
    expect(snapshots).toEqual(['snapshot 1>3 t1 4/1 (1 2 3)']);
  });

  it('IgnoreProvidingSnap: skips inactive followers', () => {
    const net = new Network([1, 2, 3], { config: { checkQuorum: true } });
    net.campaign(1).isolate(3).propose(1).propose(1).tick(1, 10);
    net.raft(1).compact(at(3));
    net.raft(1).reportUnreachable(id(3));
    net.stabilize().tick(1);
    expect(net.sent.filter((text) => text.startsWith('snapshot'))).toEqual([]);
    net.heal().tickAll(3);
    expect(net.sent.filter((text) => text.startsWith('snapshot'))).toHaveLength(1);
    expect(net.status(3).commit).toBe(3);
  });

  it('PendingSnapshotPauseReplication: no entries meanwhile', () => {
    const node = leaderWithLaggingFollower();
    node.drain();
    node.raft.propose([1]);
    expect(sent(node)).toEqual([]);
  });

  it('SnapshotFailure: retries after the follower next responds', () => {
    const node = leaderWithLaggingFollower();
    node.drain();
    node.raft.reportSnapshot(id(2), 'failed');
    expect(sent(node)).toEqual([]);
    node.step('heartbeat-reply', 2, 2, { round: 0 });
    expect(sent(node)).toEqual(['snapshot 1>2 t2 11/1 (1 2)']);
  });

  it('SnapshotSucceed: resumes appends after the snapshot index', () => {
    const node = leaderWithLaggingFollower();
    node.drain();
    node.raft.reportSnapshot(id(2), 'installed');
    expect(sent(node)).toEqual(['append 1>2 t2 prev=11/1 [12/1 13/2!] commit=11']);
  });

  it('SnapshotAbort, snapshot_succeed_via_app_resp: an ack also completes the snapshot', () => {
    const node = leaderWithLaggingFollower();
    node.drain();
    ok(node, 2, 11);
    expect(progress(node, 2)).toBe('2 voter replicate match=11');
    expect(sent(node)).toEqual(['append 1>2 t2 prev=11/1 [12/1 13/2!] commit=11']);
  });

  it('recovers through heartbeats if the snapshot report is lost', () => {
    const net = new Network([1, 2, 3], { config: { checkQuorum: true } });
    net.campaign(1).propose(1).isolate(3).propose(1).tick(1);
    net.raft(1).compact(at(3));
    net.heal();
    net.shouldDrop = ({ kind, from }) => kind === 'append-reply' && from === 3;
    // The rejections are dropped at first too.
    net.tick(1, 2);
    net.shouldDrop = (message) =>
      message.from === 3 && message.kind === 'append-reply' && message.result.ok;
    net.tick(1, 3);
    expect(net.status(3).commit).toBe(3);
    net.shouldDrop = () => false;
    net.tick(1, 3).propose(1);
    expect(net.status(3).commit).toBe(4);
  });

  it('SlowNodeRestore, slow_follower_after_compaction', () => {
    const net = new Network([1, 2, 3]);
    net.campaign(1).isolate(3);
    for (let i = 0; i < 20; i++) net.propose(1);
    net.raft(1).compact(at(15));
    net.heal().tickAll(4);
    expect(net.status(3)).toMatchObject({
      commit: 21,
      lastIndex: 21,
      lastCompacted: { index: 21 },
    });
    net.propose(1);
    expect(net.status(3).commit).toBe(22);
  });
});

describe('receiving a snapshot', () => {
  const offer = (node: TestReplica, index: number, t: number): string[] => {
    node.step('snapshot', 2, 3, {
      lastCompacted: { index: at(index), term: term(t) },
      members: members([1, 2, 3]),
    });
    return node.describeNextReady().split('\n');
  };

  it('LearnerReceiveSnapshot: acknowledges once durable, then applies later entries', () => {
    const node = new TestReplica({
      term: 3,
      log: [1, 1],
      commit: 1,
      members: members([2, 3], { learners: [1] }),
    });
    expect(offer(node, 11, 2)).toEqual([
      'ready 1 sync',
      '  soft follower t3 leader=2',
      '  hard t3 vote=- commit=11',
      '  snapshot 11/2 (1 2 3)',
      '  after append-reply 1>2 t3 match=11',
    ]);
    node.step('append', 2, 3, {
      prevIndex: at(11),
      prevTerm: term(2),
      entries: entries([3], 12),
      commit: at(12),
      round: 0,
    });
    expect(node.raft.ready().committed).toBeNull();
    node.raft.advance({ kind: 'durable', number: 2 });
    expect(node.raft.ready().committed).toEqual({ from: 12, to: 12 });
    expect(node.raft.status()).toMatchObject({
      lastCompacted: { index: 11, term: 2 },
      lastIndex: 12,
    });
  });

  it('RestoreIgnoreSnapshot: ignores a stale snapshot and acknowledges the commit index', () => {
    const node = new TestReplica({ term: 3, log: [1, 1, 1], commit: 2, applied: 1 });
    expect(offer(node, 2, 1)).toContain('  after append-reply 1>2 t3 match=2');
    expect(node.traced).toContain('snapshot refused 1 at 2');
    expect(node.raft.status().lastCompacted.index).toBe(0);
  });

  it('retains later entries if the log matches the snapshot', () => {
    const node = new TestReplica({ term: 3, log: [1, 1, 2, 2], commit: 1 });
    expect(offer(node, 3, 2)).toContain('  snapshot 3/2 (1 2 3) keeps above');
    expect(node.raft.status()).toMatchObject({ lastIndex: 4, commit: 3 });
    const other = new TestReplica({ term: 3, log: [1, 1, 2, 2], commit: 1 });
    expect(offer(other, 3, 3)).toContain('  snapshot 3/3 (1 2 3)');
    expect(other.raft.status()).toMatchObject({ lastIndex: 3, commit: 3 });
  });

  it('a quarantined replica accepts a snapshot below its commit index', () => {
    const node = new TestReplica({ term: 3, log: [1, 1, 1, 1], commit: 4, applied: 1 });
    node.raft.setMayLead(false);
    node.raft.ready();
    expect(offer(node, 3, 1)).toContain('  snapshot 3/1 (1 2 3) keeps above');
    node.raft.advance({ kind: 'durable', number: 2 });
    expect(node.raft.ready().committed).toEqual({ from: 4, to: 4 });
  });

  it('does not campaign while installing a snapshot', () => {
    const node = new TestReplica({ term: 3 });
    offer(node, 11, 2);
    node.raft.campaign();
    expect(node.traced).toContain('cannot campaign: a snapshot is being installed');
    node.raft.advance({ kind: 'durable', number: 1 });
    node.raft.campaign();
    expect(node.raft.status().role).toBe('candidate');
  });
});

describe('flow control', () => {
  const createLeader = (config: Partial<RaftConfig>): TestReplica => {
    const node = new TestReplica({ members: members([1, 2]) }, config).becomeLeader();
    ok(node, 2, 1).drain();
    return node;
  };

  it('MsgAppFlowControlFull: limits in-flight messages', () => {
    const node = createLeader({ maxInflightMessages: 3 });
    const messages = [1, 2, 3, 4, 5].map(() => {
      node.raft.propose([1]);
      return sent(node).filter((text) => text.startsWith('append')).length;
    });
    expect(messages).toEqual([1, 1, 1, 0, 0]);
  });

  it('MsgAppFlowControlMoveForward: only new acks advance the window', () => {
    const node = createLeader({ maxInflightMessages: 2 });
    for (let i = 0; i < 5; i++) {
      node.raft.propose([1]);
      node.drain();
    }
    ok(node, 2, 2);
    expect(sent(node)).toEqual(['append 1>2 t1 prev=3/1 [4/1:1 5/1:1 6/1:1] commit=2']);
    ok(node, 2, 2);
    expect(sent(node)).toEqual([]);
  });

  it('probes without entries if they are large', () => {
    const node = createLeader({});
    node.raft.propose([20_000]);
    node.raft.reportUnreachable(id(2));
    expect(sent(node)).toEqual(['append 1>2 t1 prev=1/1 [] commit=1']);
    expect(sent(ok(node, 2, 1))).toEqual(['append 1>2 t1 prev=1/1 [2/1:20000] commit=1']);
  });

  it('limits in-flight bytes and bytes per append', () => {
    const node = createLeader({ maxInflightBytes: 25, maxAppendBytes: 10 });
    node.raft.propose([4, 4, 4, 30, 4]);
    expect(sent(node)).toEqual([
      'append 1>2 t1 prev=1/1 [2/1:4 3/1:4] commit=1',
      'append 1>2 t1 prev=3/1 [4/1:4] commit=1',
      'append 1>2 t1 prev=4/1 [5/1:30] commit=1',
    ]);
    ok(node, 2, 5);
    expect(sent(node)).toEqual(['append 1>2 t1 prev=5/1 [6/1:4] commit=5']);
  });

  it('limits tiny entries by their number, per append and in flight', () => {
    const node = createLeader({ maxInflightBytes: 200, maxAppendBytes: 100, maxAppendEntries: 2 });
    node.raft.propose([1, 1, 1, 1, 1]);
    expect(sent(node)).toEqual([
      'append 1>2 t1 prev=1/1 [2/1:1 3/1:1] commit=1',
      'append 1>2 t1 prev=3/1 [4/1:1 5/1:1] commit=1',
    ]);
    expect(sent(ok(node, 2, 3))).toEqual(['append 1>2 t1 prev=5/1 [6/1:1] commit=3']);
  });

  it('MsgAppFlowControlRecvHeartbeat: sends an empty append when a full window stalls', () => {
    const node = createLeader({ maxInflightMessages: 1 });
    node.raft.propose([1]);
    node.drain();
    node.raft.propose([1]);
    expect(sent(node)).toEqual([]);
    for (let i = 0; i < 2; i++) node.step('heartbeat-reply', 2, 1, { round: 0 });
    expect(sent(node)).toEqual(['append 1>2 t1 prev=2/1 [] commit=1']);
  });

  it('probe_and_replicate, replicate_pause: resends a lost append', () => {
    const net = new Network([1, 2, 3]);
    net.campaign(1);
    net.shouldDrop = ({ kind, to }) => kind === 'append' && to === 3;
    net.propose(1).propose(1);
    net.shouldDrop = () => false;
    net.propose(1);
    expect(net.logs()[2]).toBe(net.logs()[0]);
  });

  it('heartbeat_resp_recovers_from_probing: a lost probe is sent again after a heartbeat', () => {
    const net = new Network([1, 2, 3]);
    net.campaign(1).propose(1);
    net.raft(1).reportUnreachable(id(3));
    net.shouldDrop = ({ kind, to }) => kind === 'append' && to === 3;
    net.stabilize();
    net.shouldDrop = () => false;
    net.propose(1);
    expect(net.status(3).lastIndex).toBe(2);
    net.tick(1);
    expect(net.status(3).lastIndex).toBe(3);
  });

  it('pauseAppends stops appends but not heartbeats', () => {
    const node = createLeader({});
    node.raft.pauseAppends(id(2));
    node.raft.propose([1]);
    expect(sent(node)).toEqual([]);
    node.tick();
    expect(sent(node)).toEqual(['heartbeat 1>2 t1 commit=1']);
    node.raft.resumeAppends(id(2));
    expect(sent(node)).toEqual(['append 1>2 t1 prev=1/1 [2/1:1] commit=1']);
  });

  it('UncommittedEntryLimit, RawNodeBoundedLogGrowthWithPartition: rejects proposals over the limit', () => {
    const node = createLeader({ maxUncommittedBytes: 100 });
    const propose = (size: number) => describeProposal(node.raft.propose([size]));
    expect([propose(60), propose(40), propose(1), propose(0)]).toEqual([
      'ok 2/1',
      'ok 3/1',
      'overloaded',
      'ok 4/1',
    ]);
    node.drain();
    ok(node, 2, 4);
    expect(propose(500)).toBe('ok 5/1');
    expect(propose(1)).toBe('overloaded');
  });

  it('lagging_commit: sends the commit index right after a late ack', () => {
    const node = new TestReplica().becomeLeader();
    ok(node, 2, 1).drain();
    ok(node, 3, 1);
    expect(sent(node)).toEqual(['append 1>3 t1 prev=1/1 [] commit=1']);
  });
});

describe('quiescence', () => {
  const CONFIG = { preVote: true, checkQuorum: true, quiesceTicks: 4 };
  const quiescedGroup = (): Network => {
    const net = new Network([1, 2, 3], { config: CONFIG });
    net.campaign(1).propose(1).tickAll(8);
    expect([1, 2, 3].map((n) => net.status(n).quiesced)).toEqual([true, true, true]);
    net.sent = [];
    return net;
  };

  it('a quiesced group sends no messages and holds no elections', () => {
    const net = quiescedGroup();
    net.tickAll(100);
    expect(net.sent).toEqual([]);
    expect(net.roles()).toBe('1:leader/1 2:follower/1 3:follower/1');
  });

  it('a proposal or a read wakes it', () => {
    const net = quiescedGroup();
    net.propose(1);
    expect(net.logs()).toEqual(['111|3', '111|3', '111|3']);
    const other = quiescedGroup();
    other.raft(2).readIndex(4);
    other.stabilize();
    expect(other.nodes.get(2)!.reads).toEqual([{ context: 4, outcome: 'ok', index: 2 }]);
  });

  it('followers replace a dead leader after wake()', () => {
    const net = quiescedGroup();
    net.isolate(1);
    net.raft(2).wake();
    net.raft(3).wake();
    net.tickAll(60);
    expect(net.leaders().filter((n) => n !== 1)).toHaveLength(1);
  });

  it('a follower that misses the quiesce message wakes the leader', () => {
    const net = new Network([1, 2, 3], { config: CONFIG });
    net.campaign(1).propose(1);
    net.shouldDrop = ({ kind, to }) => kind === 'quiesce' && to === 3;
    net.tickAll(8);
    expect([1, 2, 3].map((n) => net.status(n).quiesced)).toEqual([true, true, false]);
    net.tickAll(25);
    expect(net.roles()).toBe('1:leader/1 2:follower/1 3:follower/1');
    net.shouldDrop = () => false;
    net.tickAll(40);
    expect([1, 2, 3].map((n) => net.status(n).quiesced)).toEqual([true, true, true]);
  });

  it('quiesces even if the idle period spans several quorum checks', () => {
    const net = new Network([1, 2, 3], { config: { ...CONFIG, quiesceTicks: 35 } });
    net.campaign(1).propose(1).tickAll(34);
    expect(net.status(1).quiesced).toBe(false);
    net.tickAll(12);
    expect([1, 2, 3].map((n) => net.status(n).quiesced)).toEqual([true, true, true]);
  });

  it('does not quiesce while a follower is unresponsive', () => {
    const net = new Network([1, 2, 3], { config: { ...CONFIG, quiesceTicks: 35 } });
    net.campaign(1).propose(1).isolate(3).tickAll(100);
    expect(net.status(1).quiesced).toBe(false);
    expect(net.status(1).role).toBe('leader');
  });

  it('does not quiesce while a follower lags', () => {
    const net = new Network([1, 2, 3], { config: CONFIG });
    net.campaign(1).isolate(3).propose(1).tick(1, 9);
    expect(net.status(1).quiesced).toBe(false);
  });
});
