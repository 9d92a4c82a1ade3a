import type { Mutant } from './mutant.js';

/** Durability and integrity bugs in the store. */
export const STORE_MUTANTS: readonly Mutant[] = [
  {
    name: 'store: batch not synced',
    edits: [
      {
        file: 'src/storage/engine/abstract-store.ts',
        find: 'this.#batch.write(options)',
        replace: 'this.#batch.write({ sync: false })',
      },
    ],
    caughtBy: [
      {
        file: 'test/integration/syscalls.test.ts',
        test: 'syncs the store before deleting a segment',
      },
      {
        file: 'test/storage/engine/abstract-store.test.ts',
        test: 'requests a sync for each batch and waits for it',
      },
    ],
  },
  {
    name: 'store: value checksum not verified',
    edits: [
      {
        file: 'src/storage/store/encoding/records.ts',
        find: 'return crc === getUint32(value, end) ? crc : null;',
        replace: 'return crc;',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/store.test.ts', test: 'is never returned to a client' },
      {
        file: 'test/storage/store/integrity.test.ts',
        test: 'is detected by the next read of the key',
      },
    ],
  },
  {
    name: 'store: applied index written in a separate batch',
    edits: [
      {
        file: 'src/storage/store/overlay/flusher.ts',
        find: 'putNodeRecord(batch, NODE_RECORDS.replica, group, sealed.descriptor);',
        replace: '',
      },
      {
        file: 'src/storage/store/overlay/flusher.ts',
        find: 'this.#onFlushed(sealedShards);',
        replace: `
          await this.#writer.write((batch) => {
            for (const { shard, descriptor } of sealedShards) {
              if (shard.detached) continue;
              putNodeRecord(batch, NODE_RECORDS.replica, shard.descriptor.shard, descriptor);
            }
          });
          this.#onFlushed(sealedShards);`,
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/store.test.ts', test: 'converges with the other replicas' },
      {
        file: 'test/storage/store/power-cut.test.ts',
        test: 'keeps data consistent with the applied index after a crash at any batch',
      },
    ],
  },
  {
    name: 'store: WAL released before the flush',
    edits: [
      {
        file: 'src/storage/store/overlay/flusher.ts',
        find: 'this.#onFlushed(sealedShards);',
        replace: '',
      },
      {
        file: 'src/storage/store/overlay/flusher.ts',
        find: 'await this.#fill(sealedShards, flushNumber, batch);',
        replace:
          'await this.#fill(sealedShards, flushNumber, batch); this.#onFlushed(sealedShards);',
      },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/store.test.ts', test: 'keeps every acknowledged write' },
      {
        file: 'test/storage/store/integrity.test.ts',
        test: 'is reported once as fatal and blocks all later writes',
      },
    ],
  },
  {
    name: 'store: received snapshot not synced',
    edits: [
      {
        file: 'src/storage/store/snapshot/transfer.ts',
        find: 'if (reader.chunks > 1) await stillOpenAfter(writer.makeDurable());',
        replace: '',
      },
    ],
    caughtBy: [
      {
        file: 'test/sim/scenarios/snapshots.test.ts',
        test: 'keeps it if power is cut as soon as the WAL record is durable',
      },
      { file: 'test/storage/store/power-cut.test.ts', test: 'a fully received snapshot of' },
    ],
  },
];
