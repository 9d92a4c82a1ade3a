import type { Mutant } from './mutant.js';

/** Bugs in deduplication, expiry, collections and transactions. */
export const KV_MUTANTS: readonly Mutant[] = [
  {
    name: 'kv: no request deduplication',
    edits: [
      {
        file: 'src/kv/apply/write.ts',
        find: 'if (recorded !== undefined) return recorded; }',
        replace: '}',
      },
      {
        file: 'src/kv/apply/write.ts',
        find: 'if (recorded !== undefined) return recorded;',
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
    name: 'kv: ack watermark ignored',
    edits: [
      {
        file: 'src/kv/sessions/sessions.ts',
        find: "requestId.sequence < session.watermark ? 'acknowledged' : session",
        replace: 'session',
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
        file: 'src/kv/apply/keyspace.ts',
        find: 'meta.expiresAt <= this.#time;',
        replace: 'meta.expiresAt <= this.#now;',
      },
      {
        file: 'src/kv/reader.ts',
        find: 'const isSingleKey = call.prefetches.length === 1;',
        replace:
          'const isSingleKey = call.prefetches.length === 1; this.#keyspace.setReadTime(now);',
      },
    ],
    caughtBy: [
      { file: 'test/kv/expiry.test.ts', test: 'hides expired keys from writes' },
      { seeds: 80, invariant: 'equal digests' },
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
    name: 'kv: recreated hash reuses its generation',
    edits: [
      {
        file: 'src/kv/collections/hash.ts',
        find: 'keyRecord === null ? next : keyRecord.generation',
        replace: 'keyRecord === null ? 1 : keyRecord.generation',
      },
    ],
    caughtBy: [{ seeds: 8 }],
  },
  {
    name: 'kv: GC deletes later generations',
    edits: [
      {
        file: 'src/storage/store/gc/collection-gc.ts',
        find: 'const prefix = generationPrefix(storagePrefix, bucket, name);',
        replace: 'const prefix = generationPrefix(storagePrefix, bucket, name.slice(0, -7));',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/collections.test.ts',
        test: 'keeps a hash recreated under the same key',
      },
      { seeds: 8 },
    ],
  },
  {
    name: 'kv: GC marker deleted before the last element',
    edits: [
      {
        file: 'src/storage/store/gc/collection-gc.ts',
        find: 'marker.from = Buffer.concat([last, ZERO]);',
        replace:
          "marker.from = Buffer.concat([last, ZERO]); batch.del(recordKey(storagePrefix, bucket, 'b', name));",
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/collections.test.ts',
        test: 'finishes deleting the hash after restart',
      },
    ],
  },
  {
    name: 'kv: transaction starts before WATCH is checked',
    edits: [
      {
        file: 'src/kv/commands/transaction.ts',
        find: 'if (changed) return NULL; keyspace.useLogTime();',
        replace: `
          keyspace.useLogTime();
          if (changed && inner[0]) handlerOf(inner[0])(keyspace, inner[0]);
          if (changed) return NULL;`,
      },
    ],
    caughtBy: [{ seeds: 40, invariant: 'strict serializability' }],
  },
  {
    name: 'kv: RENAME keeps the source key',
    edits: [
      {
        file: 'src/kv/commands/keys.ts',
        find: 'if (revision === null) return false; keyspace.remove(from);',
        replace: 'if (revision === null) return false;',
      },
      {
        file: 'src/kv/apply/call.ts',
        find: 'spec.moves === true && from.bucket === to.bucket',
        replace: 'false',
      },
    ],
    caughtBy: [{ seeds: 8, invariant: 'atomic reads' }],
  },
  {
    name: 'kv: field expiry ignored',
    edits: [
      {
        file: 'src/kv/collections/hash.ts',
        find: 'return expiresAt !== null && expiresAt <= this.#keyspace.time;',
        replace: 'return false;',
      },
      {
        file: 'src/kv/apply/effects.ts',
        find: 'expiresAt <= keyspace.time && hash.peek(field)?.expiresAt === expiresAt',
        replace: 'false',
      },
    ],
    caughtBy: [{ seeds: 8, invariant: 'expiry' }],
  },
  {
    name: 'kv: records readable after FLUSHDB',
    edits: [
      {
        file: 'src/storage/store/read/prefetcher.ts',
        find: 'shard.counters.isCleared(request.bucket, request.database, meta.revision)',
        replace: 'false',
      },
    ],
    caughtBy: [{ seeds: 8 }],
  },
];
