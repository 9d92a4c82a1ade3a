/** Races between a split and a snapshot of its child. */
import { expect, it } from 'vitest';
import type { CommittedEntry, StateMachine } from '../../src/kv/state-machine.js';
import type { RaftStoreContext } from '../../src/raftstore/context.js';
import type { Replica } from '../../src/raftstore/replica/replica.js';
import { SplitManager } from '../../src/raftstore/split-manager.js';
import {
  type Bucket,
  nodeId,
  replicaId,
  type StoragePrefix,
  shardId,
} from '../../src/shard/ids.js';
import { createSplitRequest, planSplit } from '../../src/shard/split.js';
import { descriptorWith } from '../support/descriptor.js';

const CHILD = shardId(9);
const PARENT = descriptorWith({
  range: { first: 0, last: 255 },
  spans: [{ range: { first: 0, last: 255 }, storagePrefix: 3 as StoragePrefix }],
  members: [
    { replica: replicaId(1), node: nodeId(1), role: 'voter', outgoing: null, demoted: false },
  ],
});

const request = createSplitRequest(PARENT, 128 as Bucket, CHILD) ?? expect.fail('invalid split');
const plan = planSplit(PARENT, request) ?? expect.fail('the split is a no-op');
const ENTRY = { payload: { kind: 'split', timestamp: 0, request } } as unknown as CommittedEntry;
const LIFECYCLE = { canCreate: () => true } as never;

it.each([true, false])(
  'the child awaits a snapshot if its log is ahead of its data: %s',
  async (isAhead) => {
    const replicas = new Map<number, Replica>();
    const components = {
      replicas,
      scheduler: {
        write: (_records: unknown, _sync: boolean, done: () => void) => done(),
        wake: () => undefined,
      },
    };
    const deps = {
      store: { descriptors: new Map(), expectSplitChild: () => undefined },
      wal: { groupState: () => null },
      clock: { defer: () => undefined },
      logEvent: () => undefined,
      wrapChildStateMachine: (_group: number, stateMachine: StateMachine) => stateMachine,
      onFatal: expect.unreachable,
    };
    // The factory quarantines a replica whose applied index is below its log compaction point.
    const child = { quarantined: isAhead, awaitingInitialSnapshot: false } as Replica;
    const splits = new SplitManager(
      {
        ...components,
        ...deps,
        factory: {
          fromStateMachine: () => child,
        },
      } as unknown as RaftStoreContext,
      LIFECYCLE,
      {} as never,
      {} as never,
    );

    await splits.beforeApply(PARENT, ENTRY);
    const parent = {
      group: PARENT.shard,
      isLeader: false,
      descriptor: PARENT,
    } as unknown as Replica;
    splits.afterApply(parent, { child: plan.child, stateMachine: {} as StateMachine });
    expect([replicas.get(CHILD), child.awaitingInitialSnapshot]).toEqual([child, isAhead]);
  },
);

it('a child opens from its snapshot if the parent is removed during the split', async () => {
  const descriptors = new Map<number, unknown>();
  // The child's snapshot is being installed when the parent reaches the split.
  const empty = {
    self: plan.child.replica,
    stop: () => undefined,
    close: async () => void descriptors.set(CHILD, plan.child),
  } as unknown as Replica;
  const replicas = new Map<number, Replica>([[CHILD, empty]]);
  const components = {
    replicas,
    scheduler: {
      write: (_records: unknown, _sync: boolean, done: () => void) => done(),
      wake: () => undefined,
    },
  };
  const logState = { lastCompacted: { index: 11 }, hardState: { term: 6, vote: null, commit: 11 } };
  const deferred: (() => void)[] = [];
  const deps = {
    store: { descriptors, retryReads: (read: () => unknown) => read() },
    wal: { groupState: () => logState },
    clock: { defer: (run: () => void) => deferred.push(run) },
    onFatal: expect.unreachable,
  };
  const child = { quarantined: false } as Replica;
  const factory = {
    fromStore: async () => child,
    fromWal: expect.unreachable,
  };
  const splits = new SplitManager(
    {
      ...components,
      ...deps,
      factory,
    } as unknown as RaftStoreContext,
    LIFECYCLE,
    {} as never,
    {} as never,
  );

  await splits.beforeApply(PARENT, ENTRY);
  expect(replicas.size).toBe(0);
  // The parent was removed, so the split entry is never applied.
  for (const run of deferred) run();
  await expect.poll(() => replicas.get(CHILD)).toBe(child);
});
