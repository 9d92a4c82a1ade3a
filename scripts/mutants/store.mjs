/** Mutants of the store: rows, flush, snapshots. */

export const STORE_MUTANTS = [
  {
    name: 'no sync (the store)',
    edits: [
      {
        file: 'src/storage/engine/abstract-store.ts',
        find: 'this.#batch.write(how)',
        replace: 'this.#batch.write({ sync: false })',
      },
    ],
    caughtBy: [
      { file: 'test/integration/syscalls.test.ts', test: 'only when what it held was synced' },
      { file: 'test/storage/engine/abstract-store.test.ts', test: 'a batch is on disk' },
    ],
  },
  {
    name: 'no value checksum',
    edits: [
      {
        file: 'src/storage/store/encoding/records.ts',
        find: 'return crc === getUint32(value, end) ? crc : null;',
        replace: 'return crc;',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/store.test.ts', test: 'is never given to a reader' },
      { file: 'test/storage/store/integrity.test.ts', test: 'is met by the next read of the key' },
    ],
  },
  {
    name: 'applied index not in the batch',
    edits: [
      {
        file: 'src/storage/store/overlay/flusher.ts',
        find: '      putNodeRow(batch, NODE_ROWS.replica, group, part.descriptor);\n',
        replace:
          '      if (part.counts !== null && shard.descriptor.applied.index < 0) void group;\n',
      },
      {
        file: 'src/storage/store/overlay/flusher.ts',
        find: '    this.flushes++;\n',
        replace:
          '    await this.writer.write((batch) => {\n      for (const part of parts) {\n        if (part.shard.dead) continue;\n        putNodeRow(batch, NODE_ROWS.replica, part.shard.descriptor.shard, part.descriptor);\n      }\n    });\n    this.flushes++;\n',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/store.test.ts', test: 'holds what the others hold' },
      {
        file: 'test/storage/store/power-cut.test.ts',
        test: 'rows and applied index are of one moment',
      },
    ],
  },
  {
    name: 'log released before the flush',
    edits: [
      {
        file: 'src/storage/store/overlay/flusher.ts',
        find: '    this.onFlushed(parts);\n',
        replace: '',
      },
      {
        file: 'src/storage/store/overlay/flusher.ts',
        find: '      await this.fill(parts, flush, batch);\n',
        replace: '      await this.fill(parts, flush, batch);\n      this.onFlushed(parts);\n',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/store.test.ts', test: 'has everything that was acknowledged' },
      { file: 'test/storage/store/integrity.test.ts', test: 'nothing after it is written or said' },
    ],
  },
  {
    name: 'received snapshot not settled',
    edits: [
      {
        file: 'src/storage/store/snapshot/incoming.ts',
        find: '        if (reader.chunks > 1) await stillOpenAfter(writer.settle());\n',
        replace: '',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/snapshots.test.ts', test: 'has all of it when the power goes' },
      { file: 'test/storage/store/power-cut.test.ts', test: 'whole before a power cut' },
    ],
  },
];
