import type { Mutant } from './mutant.js';

/** Bugs in splits, merges and the replica lifecycle. */
export const SHARD_MUTANTS: readonly Mutant[] = [
  {
    name: 'shard: key range not checked',
    edits: [
      {
        file: 'src/kv/evaluation/evaluator.ts',
        find: 'request.primaryBucket;\n    if (!contains(this.#state.descriptor.range, bucket)) return MOVED;',
        replace: 'request.primaryBucket;',
      },
      {
        file: 'src/kv/source/shard-source.ts',
        find: '!contains(state.descriptor.range, ref.bucket)) this.#onForeignKey()',
        replace: 'false) this.#onForeignKey()',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/splits.test.ts',
        test: 'a node with stale routing does not access moved keys in the parent',
      },
      {
        file: 'test/kv/sessions/sessions.test.ts',
        test: 'record nothing for a key that has left the range',
      },
    ],
  },
  {
    name: 'shard: bucket range not checked on FLUSHDB',
    edits: [
      {
        file: 'src/kv/evaluation/evaluator.ts',
        find: 'coveredBuckets(command.buckets, this.#state.descriptor.range)',
        replace: 'this.#state.descriptor.range',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/splits.test.ts', test: 'flushes the keys of both shards' },
    ],
  },
  {
    name: 'shard: range epoch not checked on read',
    edits: [
      {
        file: 'src/kv/reads/reader.ts',
        find: 'coveredBuckets(bucketRange(read), state.descriptor.range)',
        replace: 'state.descriptor.range',
      },
      {
        file: 'src/raftstore/replica/read-queue.ts',
        find: 'rangeEpoch !== undefined && epochChanged()',
        replace: 'false',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/splits.test.ts', test: 'counts the keys of both shards' },
    ],
  },
  {
    name: 'shard: replica tombstone ignored',
    edits: [
      {
        file: 'src/raftstore/replica-lifecycle.ts',
        find: 'self > (this.#tombstones.get(group) ?? 0);',
        replace: 'self > 0;',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/replica-lifecycle.test.ts',
        test: 'do not resurrect a removed replica, even after a restart',
      },
      {
        file: 'test/raftstore/replica-lifecycle.test.ts',
        test: 'does not recreate old replicas: lost with a disk',
      },
    ],
  },
  {
    name: 'shard: replica ID not checked',
    edits: [
      {
        file: 'src/raftstore/replica-lifecycle.ts',
        find: 'replica === undefined || replica.self !== message.to',
        replace: 'replica === undefined',
      },
      { file: 'src/raft/step.ts', find: 'message.to !== core.self', replace: 'message.to < 1' },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/replica-lifecycle.test.ts',
        test: 'are ignored by a newer replica on the same node',
      },
      { file: 'test/raft/step.test.ts', test: 'ignores misaddressed messages and its own' },
    ],
  },
  {
    name: 'shard: merge source not frozen',
    edits: [
      {
        file: 'src/kv/evaluation/evaluator.ts',
        find: "mergeState.kind === 'frozen'",
        replace: 'false',
      },
      {
        file: 'src/kv/state-machine.ts',
        find: "if (mergeState.kind !== 'frozen') return false;",
        replace: 'return false;',
      },
      {
        file: 'src/raftstore/replica/read-queue.ts',
        find: "stateMachine?.state.descriptor.mergeState.kind === 'frozen';",
        replace: 'false;',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/merges.test.ts',
        test: 'applies concurrent increments exactly once across a merge',
      },
      { file: 'test/kv/state-machine.test.ts', test: 'changes only the applied index' },
    ],
  },
  {
    name: 'shard: merge decided twice',
    edits: [
      {
        file: 'src/cluster/jobs/merges.ts',
        find: "merge.attempt === attempt && merge.phase === 'prepare' ? {",
        replace: 'merge.attempt === attempt ? {',
      },
      {
        file: 'src/cluster/jobs/merges.ts',
        find: "merges.some((merge) => merge.attempt === attempt && merge.phase === 'prepare');",
        replace: 'merges.some((merge) => merge.attempt === attempt);',
      },
      {
        file: 'src/cluster/jobs/merges.ts',
        find: "merge?.phase !== 'prepare' || merge.source !== source.id",
        replace: 'merge?.source !== source.id',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/merges.test.ts',
        test: 'ignores an abort that arrives after the commit decision',
      },
      {
        file: 'test/cluster/jobs/merges.test.ts',
        test: 'is whichever of commit and abort comes first',
      },
    ],
  },
  {
    name: 'shard: sessions lost in a merge',
    edits: [
      {
        file: 'src/kv/state-machine.ts',
        find: 'sessions.afterMerge(mergeSource.sessions, this.clusterTime);',
        replace: '',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/merges.test.ts',
        test: 'deduplicates at the target a request that ran at the source',
      },
      { file: 'test/storage/store/merge.test.ts', test: 'are deduplicated per bucket' },
    ],
  },
];
