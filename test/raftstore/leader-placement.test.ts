import { describe, expect, it } from 'vitest';
import type { MonoMs } from '../../src/common/time.js';
import type { RaftStatus } from '../../src/raft/types.js';
import { LeaderTransferPolicy } from '../../src/raftstore/leader-placement.js';
import type { Descriptor, Member } from '../../src/shard/descriptor.js';
import { type NodeId, nodeId, replicaId, shardId } from '../../src/shard/ids.js';
import { preferredLeader } from '../../src/shard/preferred-leader.js';

const member = (replica: number, node: number): Member => ({
  replica: replicaId(replica),
  node: nodeId(node),
  role: 'voter',
  outgoing: null,
  demoted: false,
});
const members = [member(1, 1), member(2, 2), member(3, 3)];
const descriptor = (shard: number) => ({ shard: shardId(shard), members }) as unknown as Descriptor;

function view(match: number, state: 'replicate' | 'probe' = 'replicate'): RaftStatus {
  const progress = [1, 2, 3].map((replica) => ({
    replica: replicaId(replica),
    role: 'voter',
    state,
    match,
    active: true,
  }));
  return { lastIndex: 1000, transferTo: null, progress } as unknown as RaftStatus;
}

const at = (ms: number): MonoMs => ms as MonoMs;
const anyNode = () => true;

const preferredNode = ({ members }: Descriptor, chosen: NodeId | null) =>
  preferredLeader(members, chosen);

describe('preferred leaders', () => {
  it('are together on the lowest node ID, whatever the order of the replicas', () => {
    expect(preferredLeader([member(1, 3), member(2, 1), member(3, 2)], null)).toBe(1);
  });

  it('follow the operator’s choice if that node hosts a voter', () => {
    expect(preferredNode(descriptor(1), nodeId(3))).toBe(3);
    expect(preferredNode(descriptor(1), nodeId(9))).toBe(1);
  });
});

describe('transfer to the preferred leader', () => {
  const next = (
    policy: LeaderTransferPolicy,
    raft: RaftStatus,
    ms: number,
    acceptsLeadership = anyNode,
  ) => policy.pickTransferee(descriptor(2), raft, nodeId(1), nodeId(2), acceptsLeadership, at(ms));

  it('starts once it has stayed caught up', () => {
    const policy = new LeaderTransferPolicy();
    expect(next(policy, view(1000), 0)).toBeNull();
    expect(next(policy, view(1000), 1_000)).toBeNull();
    expect(next(policy, view(990), 2_000)).toBe(2);
  });

  it('starts at once despite lag if it is urgent, but still backs off', () => {
    const policy = new LeaderTransferPolicy();
    const picks = [0, 500, 4_000, 4_500].map((ms) =>
      policy.pickTransferee(descriptor(2), view(800), nodeId(1), nodeId(2), anyNode, at(ms), true),
    );
    expect(picks).toEqual([2, null, null, 2]);
  });

  it('keeps waiting when a check coincides with the quorum check, which clears `active`', () => {
    const policy = new LeaderTransferPolicy();
    const active = view(1000);
    const cleared = {
      ...active,
      progress: active.progress.map((it) => ({ ...it, active: false })),
    };
    const picks = [0, 1, 2, 3, 4, 5].map((i) => next(policy, i % 2 ? active : cleared, 500 * i));
    expect(picks).toEqual([null, null, null, null, null, 2]);
  });

  it('backs off after failures and resets the backoff later', () => {
    const policy = new LeaderTransferPolicy();
    const attempts: number[] = [];
    const simulate = (from: number, to: number): void => {
      for (let ms = from; ms < to; ms += 500) {
        if (next(policy, view(1000), ms) !== null) attempts.push(ms);
      }
    };
    simulate(0, 70_000);
    const pauses = attempts.slice(1).map((ms, i) => ms - (attempts[i] ?? 0));
    expect(attempts.length).toBeLessThan(6);
    for (const [i, pause] of pauses.entries()) expect(pause).toBeGreaterThan(pauses[i - 1] ?? 0);
    attempts.length = 0;
    simulate(1_000_000, 1_003_000);
    expect(attempts).toHaveLength(1);
  });

  it('restarts the wait if the target lags, is probing or is down', () => {
    for (const bad of [view(900), view(1000, 'probe')]) {
      const policy = new LeaderTransferPolicy();
      next(policy, view(1000), 0);
      expect(next(policy, bad, 1_000)).toBeNull();
      expect(next(policy, view(1000), 2_500)).toBeNull();
      expect(next(policy, view(1000), 4_500)).toBe(2);
    }
    const policy = new LeaderTransferPolicy();
    next(policy, view(1000), 0);
    expect(next(policy, view(1000), 5_000, () => false)).toBeNull();
  });

  it('does nothing on the preferred node', () => {
    const policy = new LeaderTransferPolicy();
    for (const ms of [0, 5_000, 10_000]) {
      const to = policy.pickTransferee(descriptor(1), view(1000), nodeId(1), null, anyNode, at(ms));
      expect(to).toBeNull();
    }
  });
});
