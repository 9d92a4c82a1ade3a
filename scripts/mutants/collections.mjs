/** Mutants of hashes, of what is cleaned up behind them, and of transactions. */

export const COLLECTION_MUTANTS = [
  {
    name: 'generation not raised when a hash is made again',
    edits: [
      {
        file: 'src/kv/collections/hash.ts',
        find: 'this.#generation = head === null ? next : head.generation;',
        replace: 'this.#generation = head === null ? 1 : head.generation;',
      },
    ],
    caughtBy: [{ seeds: 8, breaks: null }],
  },
  {
    name: 'clean-up takes later generations too',
    edits: [
      {
        file: 'src/storage/store/gc/collection-gc.ts',
        find: '    const prefix = generationPrefix(space, bucket, name);\n',
        replace: '    const prefix = generationPrefix(space, bucket, name.slice(0, -7));\n',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/collections.test.ts', test: 'made again under its name' },
      { seeds: 8, breaks: null },
    ],
  },
  {
    name: 'a grave goes before its last element',
    edits: [
      {
        file: 'src/storage/store/gc/collection-gc.ts',
        find: '        grave.from = Buffer.concat([last, ZERO]);\n',
        replace:
          "        grave.from = Buffer.concat([last, ZERO]);\n        batch.del(rowKey(space, bucket, 'b', name));\n",
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/collections.test.ts', test: 'has nothing left of the hash' },
    ],
  },
  {
    name: 'a transaction begins before its condition is looked at',
    edits: [
      {
        file: 'src/kv/commands/transaction.ts',
        find: '    if (changed) return NULL;\n    rows.readAtApply();\n',
        replace:
          '    rows.readAtApply();\n    const [first] = call.inner;\n    if (changed && first !== undefined) handlerOf(first)(rows, first);\n    if (changed) return NULL;\n',
      },
    ],
    // Mostly another judge is first.
    caughtBy: [{ seeds: 40, breaks: 'strict serializability' }],
  },
  {
    name: 'a hash that is renamed stays under its old name too',
    edits: [
      {
        file: 'src/kv/commands/keys.ts',
        find: '  if (revision === null) return false;\n  rows.remove(from);\n',
        replace: '  if (revision === null) return false;\n',
      },
      // One that is taken over without that stops the replica.
      {
        file: 'src/kv/apply/call.ts',
        find: 'row.moves === true && rules >= TAKING_RULES',
        replace: 'row.moves === true && rules > TAKING_RULES',
      },
    ],
    caughtBy: [{ seeds: 8, breaks: 'atomic reads' }],
  },
  {
    name: "a field's deadline is set and never looked at",
    edits: [
      {
        file: 'src/kv/collections/hash.ts',
        find: 'return deadline !== null && deadline <= this.#rows.time;',
        replace: 'return deadline !== null && deadline < 0;',
      },
      {
        file: 'src/kv/apply/expire-fields.ts',
        find: 'if (deadline <= rows.time && hash.timed(field)?.deadline === deadline) hash.delete(field);',
        replace: 'if (deadline < 0) hash.delete(field);',
      },
    ],
    caughtBy: [{ seeds: 8, breaks: 'expiry' }],
  },
  {
    name: 'rows of a flushed database are read again',
    edits: [
      {
        file: 'src/storage/store/read/prefetcher.ts',
        find: '      header !== null && shard.counted.isWiped(want.bucket, want.database, header.revision);',
        replace: '      header !== null && header.revision < 0 && shard.counted.wiped.size > 0;',
      },
    ],
    caughtBy: [{ seeds: 8, breaks: null }],
  },
];
