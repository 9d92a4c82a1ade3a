import type { Mutant } from './mutant.js';

/** Bugs in deduplication, expiry, collections and transactions. */
export const KV_MUTANTS: readonly Mutant[] = [
  {
    name: 'kv: no request deduplication',
    edits: [
      {
        file: 'src/kv/evaluation/evaluator.ts',
        find: 'if (recorded !== undefined) return withoutBatch(replied(fromRecorded(recorded)));',
        replace: '',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/sessions.test.ts',
        test: 'executes once when retried on the next leader',
      },
      { file: 'test/kv/sessions/sessions.test.ts', test: 'apply each request exactly once' },
    ],
  },
  {
    name: "kv: a group adds depth to its members' replies",
    edits: [
      {
        file: 'src/kv/entry/reply.ts',
        find: 'reader.list(() => readSingle(reader, reader.byte()))',
        replace:
          'reader.list(() => { const own = reader.byte(); return own === TAG.result ? readSingle(reader, own) : readReply(reader, 2, own); })',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/limits.test.ts',
        test: 'survives the limits on depth',
      },
    ],
  },
  {
    name: 'kv: ack watermark ignored',
    edits: [
      {
        file: 'src/kv/evaluation/evaluator.ts',
        find: 'sequence < watermark',
        replace: 'false',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/sessions.test.ts',
        test: 'is rejected once a later request has acknowledged it',
      },
      {
        file: 'test/kv/sessions/sessions.test.ts',
        test: 'reject requests below the watermark and drop their records',
      },
      { file: 'test/kv/sessions/sessions.test.ts', test: 'apply each request exactly once' },
      { seeds: 12, invariant: 'at most once' },
    ],
  },
  {
    name: 'kv: expiry uses read time instead of log time',
    edits: [
      {
        file: 'src/kv/source/shard-source.ts',
        find: "this.#logTimeSynced ? false : this.#interrupt({ kind: 'needs-time' })",
        replace: 'true',
      },
    ],
    caughtBy: [
      { file: 'test/kv/expiry.test.ts', test: 'requests a time entry once' },
      { file: 'test/sim/scenarios/evaluation.test.ts', test: 'does not report an expiry' },
    ],
  },
  {
    name: 'kv: wall clock used instead of cluster clock',
    edits: [
      {
        file: 'src/raftstore/cluster-clock.ts',
        find: 'const now = Math.floor(this.#elapsed() + this.#offset); if (now > this.#last) this.#last = now; return this.#last as EpochMs;',
        replace: 'return this.#clock.wall();',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/clocks.test.ts',
        test: 'does not expire keys early, even on the leader',
      },
      {
        file: 'test/raftstore/cluster-clock.test.ts',
        test: 'is unaffected when only the local wall clock jumps back',
      },
    ],
  },
  {
    name: 'kv: transaction starts before WATCH is checked',
    edits: [
      {
        file: 'src/kv/execution/buffered-txn.ts',
        find: 'return NULL_ARRAY;',
        replace:
          '{ if (members[0]) this.#withSavepoint(() => this.#runMember(members[0]!)); return NULL_ARRAY; }',
      },
    ],
    caughtBy: [{ seeds: 40, invariant: 'strict serializability' }],
  },
  {
    name: 'kv: WATCH misses a deletion that a snapshot covers',
    edits: [
      {
        file: 'src/storage/store/shard-store.ts',
        find: 'if (!unwritten) context.tombstones',
        replace: 'if (false) context.tombstones',
      },
    ],
    caughtBy: [{ file: 'test/sim/scenarios/watched-keys.test.ts', test: 'received in a snapshot' }],
  },
  {
    name: 'kv: WATCH misses a key that a cross-shard transaction created',
    edits: [
      {
        file: 'src/storage/store/tombstones.ts',
        find: 'keyRevision < shardRevision',
        replace: 'false',
      },
    ],
    caughtBy: [
      { file: 'test/kv/evaluation/watched-keys.test.ts', test: 'notices a creation' },
      { file: 'test/sim/scenarios/watched-keys.test.ts', test: 'an older transaction creates' },
    ],
  },
  {
    name: 'kv: RENAME keeps the source key',
    edits: [
      {
        file: 'src/kv/handler/buffered-key.ts',
        find: 'from.delete();',
        replace: '',
      },
      {
        file: 'src/kv/handler/buffered-key.ts',
        find: 'from.ref.bucket === this.ref.bucket',
        replace: 'false',
      },
    ],
    caughtBy: [{ seeds: 8, invariant: 'atomic reads' }],
  },
  {
    name: 'kv: field expiry ignored',
    edits: [
      {
        file: 'src/kv/execution/buffered-txn.ts',
        find: 'this.source.isExpired(expiresAt)',
        replace: 'false',
      },
    ],
    caughtBy: [{ seeds: 8, invariant: 'expiry' }],
  },
  {
    name: 'kv: records readable after FLUSHDB',
    edits: [
      {
        file: 'src/storage/store/read/key-reader.ts',
        find: 'this.#isCleared(request, stored)',
        replace: 'false',
      },
    ],
    caughtBy: [
      { file: 'test/storage/store/read/read-through.test.ts', test: 'hides a key that awaits GC' },
      { file: 'test/sim/scenarios/collections.test.ts', test: 'between FLUSHDB and GC' },
    ],
  },
];
