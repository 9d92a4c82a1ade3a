/** Mutants of shards that change while they are asked: splits, moves and merges. */

const SPLITS = 'test/sim/scenarios/splits.test.ts';
const LIFE = 'test/sim/scenarios/replica-lifecycle.test.ts';
const MERGES = 'test/sim/scenarios/merges.test.ts';

const SPLIT_MUTANTS = [
  {
    name: 'range not checked',
    edits: [
      {
        file: 'src/kv/apply/prepare.ts',
        find: 'if (contains(range, want.bucket)) wants.push(want);',
        replace: 'wants.push(want);',
      },
      {
        file: 'src/kv/apply/write.ts',
        find: '  for (const want of call.wants) if (!contains(shard.range, want.bucket)) return MOVED;\n',
        replace: '',
      },
      {
        file: 'src/kv/reader.ts',
        find: '      if (!contains(range, want.bucket)) return MOVED;\n',
        replace: '',
      },
    ],
    caughtBy: [
      { file: SPLITS, test: 'neither reads nor writes keys where they were' },
      {
        file: 'test/kv/sessions/sessions.test.ts',
        test: 'leave nothing behind for a key that has left the range',
      },
    ],
  },
  {
    name: 'range epoch not checked at apply',
    edits: [
      {
        file: 'src/kv/apply/write.ts',
        find: 'const isAll = rangeEpoch === shard.rangeEpoch;',
        replace: 'const isAll = rangeEpoch !== undefined;',
      },
    ],
    caughtBy: [{ file: SPLITS, test: 'flushes the keys of both shards' }],
  },
  {
    name: 'range epoch not checked at the read',
    edits: [
      {
        file: 'src/raftstore/replica/read-queue.ts',
        find: 'rangeEpoch !== undefined && isOther()',
        replace: 'rangeEpoch === null && isOther()',
      },
    ],
    caughtBy: [{ file: SPLITS, test: 'counts the keys of both shards' }],
  },
];

const MOVE_MUTANTS = [
  {
    name: 'tombstone ignored',
    edits: [
      {
        file: 'src/raftstore/replica-lifecycle.ts',
        find: 'self > (this.#buried.get(group) ?? 0);',
        replace: 'self > 0;',
      },
    ],
    caughtBy: [
      { file: LIFE, test: 'do not bring back a replica that was removed' },
      {
        file: 'test/raftstore/replica-lifecycle.test.ts',
        test: 'replicas of an earlier disk are not made again',
      },
    ],
  },
  {
    name: 'ReplicaId not checked',
    edits: [
      {
        file: 'src/raftstore/replica-lifecycle.ts',
        find: 'replica === undefined || replica.self !== message.to',
        replace: 'replica === undefined',
      },
      { file: 'src/raft/step.ts', find: 'message.to !== core.self', replace: 'message.to < 1' },
    ],
    caughtBy: [
      { file: LIFE, test: 'mean nothing to the replica that has taken the place' },
      { file: 'test/raft/dispatch.test.ts', test: 'messages for others, and from oneself' },
    ],
  },
];

const MERGE_MUTANTS = [
  {
    name: 'no freeze before a takeover',
    edits: [
      {
        file: 'src/kv/apply/frozen.ts',
        find: "if (pact.kind !== 'frozen') return false;",
        replace: 'if (applied.index > 0) return false;',
      },
      {
        file: 'src/raftstore/replica/read-queue.ts',
        find: "machine?.state.descriptor.pact.kind === 'frozen';",
        replace: 'machine === undefined;',
      },
    ],
    caughtBy: [
      { file: MERGES, test: 'what is counted up all the while' },
      { file: 'test/kv/apply/frozen.test.ts', test: 'nothing changes but the applied index' },
    ],
  },
  {
    name: 'a merge is decided twice',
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
      { file: MERGES, test: 'who gives an attempt up behind its decision is too late' },
      { file: 'test/cluster/jobs/merges.test.ts', test: 'is the first of commit and abort' },
    ],
  },
  {
    name: 'session records left behind by a merge',
    edits: [
      {
        file: 'src/kv/state-machine.ts',
        find: '    sessions.afterMerge(partner.sessions, this.#rows.time);\n',
        replace: '',
      },
    ],
    caughtBy: [
      {
        file: MERGES,
        test: 'a request that ran at the source before is known at the target after',
      },
      {
        file: 'test/storage/store/merge.test.ts',
        test: 'are known where the source was asked before, bucket by bucket',
      },
    ],
  },
];

export const SHARD_MUTANTS = [...SPLIT_MUTANTS, ...MOVE_MUTANTS, ...MERGE_MUTANTS];
