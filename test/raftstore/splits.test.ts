/** What becomes of a child whose snapshot was here before its birth. */
import { expect, it, vi } from 'vitest';
import {
  type Bucket,
  nodeId,
  replicaId,
  type StoragePrefix,
  shardId,
} from '../../src/common/ids.js';
import { createSplitRequest, planSplit } from '../../src/common/shard/split.js';
import type { CommittedEntry, StateMachine } from '../../src/kv/types.js';
import type { RaftStore } from '../../src/raftstore/raft-store.js';
import type { Replica } from '../../src/raftstore/replica/replica.js';
import type { ReplicaFactory } from '../../src/raftstore/replica-factory.js';
import { SplitManager } from '../../src/raftstore/split-manager.js';
import type { RaftStoreDeps } from '../../src/raftstore/types.js';
import { descriptorWith } from '../support/descriptor.js';

const CHILD = shardId(9);
const PARENT = descriptorWith({
  range: { first: 0, last: 255 },
  pieces: [{ range: { first: 0, last: 255 }, space: 3 as StoragePrefix }],
  members: [
    { replica: replicaId(1), node: nodeId(1), role: 'voter', outgoing: null, demoted: false },
  ],
});

const order = createSplitRequest(PARENT, 128 as Bucket, CHILD) ?? expect.fail('no such split');
const plan = planSplit(PARENT, order) ?? expect.fail('it is void');
const ENTRY = { payload: { kind: 'split', stamp: 0, order } } as unknown as CommittedEntry;

it.each([true, false])('the child is late if its log is ahead of it: %s', async (isAhead) => {
  const replicas = new Map<number, Replica>();
  const host = {
    replicas,
    life: { mayLive: () => true },
    campaigns: { begin: () => undefined },
    write: (_records: unknown, _sync: boolean, done: () => void) => done(),
    wake: () => undefined,
  } as unknown as RaftStore;
  const parts = {
    state: { descriptors: new Map(), expect: () => undefined },
    log: { held: () => null },
    clock: { endOfTurn: () => undefined },
    say: () => undefined,
    bornMachine: (_group: number, machine: StateMachine) => machine,
    onFatal: expect.unreachable,
  } as unknown as RaftStoreDeps;
  // The factory fences who stands below the beginning of its log.
  const born = { quarantined: isAhead, awaitingInitialSnapshot: false } as Replica;
  const splits = new SplitManager(host, parts, { living: () => born } as unknown as ReplicaFactory);

  await splits.beforeApply(PARENT, ENTRY);
  const parent = { group: PARENT.shard, leads: false, descriptor: PARENT } as unknown as Replica;
  splits.afterApply(parent, { child: plan.child, stateMachine: {} as StateMachine });
  expect([replicas.get(CHILD), born.awaitingInitialSnapshot]).toEqual([born, isAhead]);
});

it('a child opens on its snapshot when its parent goes in the midst of its birth', async () => {
  const descriptors = new Map<number, unknown>();
  // It was being installed when the parent came to the split.
  const empty = {
    self: plan.child.replica,
    stop: () => undefined,
    end: async () => void descriptors.set(CHILD, plan.child),
  } as unknown as Replica;
  const replicas = new Map<number, Replica>([[CHILD, empty]]);
  const host = {
    replicas,
    life: { mayLive: () => true },
    write: (_records: unknown, _sync: boolean, done: () => void) => done(),
    wake: () => undefined,
  } as unknown as RaftStore;
  const held = { floor: { index: 11 }, hardState: { term: 6, vote: null, commit: 11 } };
  const turns: (() => void)[] = [];
  const parts = {
    state: { descriptors },
    log: { held: () => held },
    clock: { endOfTurn: (run: () => void) => turns.push(run) },
    onFatal: expect.unreachable,
  } as unknown as RaftStoreDeps;
  const child = { quarantined: false } as Replica;
  const factory = {
    stored: async () => child,
    logged: expect.unreachable,
  } as unknown as ReplicaFactory;
  const splits = new SplitManager(host, parts, factory);

  await splits.beforeApply(PARENT, ENTRY);
  expect(replicas.size).toBe(0);
  // The parent is gone: its entry is never applied here.
  for (const run of turns) run();
  await vi.waitFor(() => expect(replicas.get(CHILD)).toBe(child));
});
