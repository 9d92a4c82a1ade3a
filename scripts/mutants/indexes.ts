import type { Detector, Mutant } from './mutant.js';

const scenario = (test: string): Detector[] => [
  { file: 'test/sim/scenarios/indexes.test.ts', test },
];

/** Violations of the rules in docs/internals/indexes.md. */
export const INDEX_MUTANTS: readonly Mutant[] = [
  {
    name: 'index: the indexer deletes a marker that a flush has written again',
    edits: [
      {
        file: 'src/storage/store/index/segment-batch.ts',
        find: 'if (segment.isLatest(mark)) batch.del(',
        replace: 'batch.del(',
      },
    ],
    caughtBy: scenario('loses power'),
  },
  {
    name: 'index: the indexer forgets a key that a flush has marked again',
    edits: [
      {
        file: 'src/storage/store/index/segment.ts',
        find: 'if (!this.isLatest(mark)) return;',
        replace: '',
      },
    ],
    caughtBy: scenario('keeps running'),
  },
  {
    name: 'index: a flush does not mark a deleted key',
    edits: [
      {
        file: 'src/storage/store/index/segment-table.ts',
        find: 'storedType !== keyType && meta?.type !== keyType',
        replace: 'meta?.type !== keyType',
      },
    ],
    caughtBy: scenario('counts documents exactly'),
  },
  {
    name: 'index: a query ignores dirty keys',
    edits: [
      {
        file: 'src/storage/store/index/index-view.ts',
        find: 'for (const cachedKey of shard.keys.dirty) this.#addDirty(cachedKey);',
        replace: '',
      },
    ],
    caughtBy: scenario('dirty, marked or indexed'),
  },
  {
    name: 'index: a query ignores marked keys',
    edits: [
      {
        file: 'src/storage/store/index/index-view.ts',
        find: 'if (contains(range, mark.bucket)) this.pending.set(mark.key, mark);',
        replace: ';',
      },
    ],
    caughtBy: scenario('dirty, marked or indexed'),
  },
  {
    name: 'index: a run is deleted while a view has it',
    edits: [
      {
        file: 'src/storage/store/index/index-view.ts',
        find: 'for (const { stored } of runs) stored.readers++;',
        replace: 'void runs;',
      },
      {
        file: 'src/storage/store/index/index-view.ts',
        find: 'for (const { stored } of runs) stored.readers--;',
        replace: 'void runs;',
      },
    ],
    caughtBy: scenario('spares an open view'),
  },
  {
    name: 'index: a merge loses the deletions since its start',
    edits: [
      {
        file: 'src/storage/store/index/merges.ts',
        find: 'setBit(deleted, numbers[i]![doc]!);',
        replace: ';',
      },
    ],
    caughtBy: scenario('loses no deletion'),
  },
  {
    name: 'index: a crash leaves the output of a merge behind',
    edits: [
      { file: 'src/storage/store/index/segment.ts', find: '...this.unfinishedRuns,', replace: '' },
    ],
    caughtBy: scenario('loses no deletion'),
  },
  {
    name: 'index: a key whose deletion is not indexed yet counts as new',
    edits: [
      {
        file: 'src/storage/store/index/segment.ts',
        find: '&& !this.marks.has(key);',
        replace: ';',
      },
    ],
    caughtBy: scenario('created again'),
  },
  {
    name: 'index: a query ignores intents',
    edits: [
      {
        file: 'src/kv/reads/shard-searches.ts',
        find: 'awaited.length > 0 &&',
        replace: 'false &&',
      },
    ],
    caughtBy: scenario('sees an acknowledged rename'),
  },
  {
    name: 'index: a query includes every commit while it waits',
    edits: [
      {
        file: 'src/kv/reads/open-transactions.ts',
        find: 'if (attempts.has(id)) view.include(keys);',
        replace: 'view.include(keys);',
      },
    ],
    caughtBy: scenario('prepares after its snapshot'),
  },
  {
    name: 'index: a query sees a long command half applied',
    edits: [
      {
        file: 'src/kv/reads/open-transactions.ts',
        find: '...locks.chunkedIntents(),',
        replace: '',
      },
    ],
    caughtBy: scenario('half applied'),
  },
  {
    name: 'index: a query omits a key that a long command renews',
    edits: [
      {
        file: 'src/kv/reads/open-transactions.ts',
        find: '...locks.locksOnExpiredKeys(now).filter(locksCoveredKey),',
        replace: '',
      },
    ],
    caughtBy: scenario('renews it'),
  },
  {
    name: 'index: a query returns an expired key',
    edits: [
      {
        file: 'src/kv/search/query/collect.ts',
        find: 'source.checkExpiry(run, set);',
        replace: '',
      },
    ],
    caughtBy: scenario('before they are purged'),
  },
  {
    name: 'index: a query matches an expired field',
    edits: [
      {
        file: 'src/kv/reads/index-source.ts',
        find: 'dueBy(this.#logTime, fieldsExpireAt, alive)',
        replace: 'dueBy(0, fieldsExpireAt, alive)',
      },
    ],
    caughtBy: scenario('before they are purged'),
  },
  {
    name: 'index: a filling index answers',
    edits: [
      {
        file: 'src/storage/store/index/segment.ts',
        find: "?.phase === 'ready' &&",
        replace: '!== undefined &&',
      },
    ],
    caughtBy: scenario('gives no partial answer'),
  },
  {
    name: 'index: a snapshot has no markers',
    edits: [
      {
        file: 'src/storage/store/index/transfer.ts',
        find: 'yield* this.#sendMarkers(segment, range);',
        replace: '',
      },
    ],
    caughtBy: scenario('loses no marker'),
  },
  {
    name: 'index: a snapshot has no indexes',
    edits: [
      {
        file: 'src/storage/store/index/transfer.ts',
        find: 'if (segment === null) continue;',
        replace: 'continue;',
      },
    ],
    caughtBy: scenario('starts no backfill'),
  },
  {
    name: 'index: a restart forgets the markers',
    edits: [
      {
        file: 'src/storage/store/index/index-store.ts',
        find: 'segment.unloaded = { cursor: null, needsAnotherPass: false, hasOverflowed: false };',
        replace: '',
      },
    ],
    caughtBy: scenario('loses no marker'),
  },
  {
    name: 'index: a dropped index leaves its records',
    edits: [
      {
        file: 'src/storage/store/index/segment-table.ts',
        find: 'this.garbage.push(segment.keys);',
        replace: '',
      },
    ],
    caughtBy: scenario('lets a drop finish'),
  },
  {
    name: 'index: a query reuses the analysis of a pending key that has changed',
    edits: [
      {
        file: 'src/kv/search/query/pending-runs.ts',
        find: 'pending?.meta !== meta ||',
        replace: 'pending === undefined ||',
      },
    ],
    caughtBy: scenario('written again'),
  },
  {
    name: 'index: a query counts an expired key',
    edits: [
      {
        file: 'src/kv/reads/index-source.ts',
        find: 'view.withoutBits(expired)',
        replace: 'view',
      },
    ],
    caughtBy: scenario('counts neither a key'),
  },
  {
    name: 'index: scores count deleted documents',
    edits: [
      {
        file: 'src/kv/search/query/collect.ts',
        find: 'countBits(intersect(docs.slice(), live))',
        replace: 'countBits(docs)',
      },
    ],
    caughtBy: scenario('not by deleted ones'),
  },
  {
    name: 'index: a page ignores the keys of its ties',
    edits: [
      {
        file: 'src/kv/search/query/selection.ts',
        find: 'if (list.head < least.head!) least = list;',
        replace: '',
      },
    ],
    caughtBy: scenario('counts and pages the pending keys'),
  },
  {
    name: 'index: a page is accepted after writes have moved it',
    edits: [
      {
        file: 'src/kv/search/query/pager.ts',
        find: 'if (isFound && (hasContent ||',
        replace: 'if ((isFound || hasContent) && (hasContent ||',
      },
    ],
    caughtBy: scenario('writes have moved'),
  },
  {
    name: 'index: a shard accepts an outdated catalog',
    edits: [
      {
        file: 'src/kv/reads/shard-searches.ts',
        find: 'return isCurrent ? null :',
        replace: 'return true ? null :',
      },
    ],
    caughtBy: scenario('cached an older index'),
  },
  {
    name: 'index: a delayed read of the catalog drops a newer index',
    edits: [
      {
        file: 'src/cluster/search/catalog-follower.ts',
        find: 'for (const each of known)',
        replace: 'for (const each of [...indexes.definitions.values()])',
      },
    ],
    caughtBy: scenario('newer than its read'),
  },
  {
    name: 'index: a retried DD deletes the documents of a new index',
    edits: [
      {
        file: 'src/cluster/search/drop-index.ts',
        find: 'deletesDocuments && entry?.originId === found',
        replace: 'deletesDocuments && entry !== undefined',
      },
    ],
    caughtBy: scenario('DD is retried'),
  },
  {
    name: 'index: the scrubber does not read the blocks',
    edits: [
      {
        file: 'src/storage/store/index/scrub.ts',
        find: 'await stored.run.verify();',
        replace: '',
      },
    ],
    caughtBy: scenario('that the scrubber finds'),
  },
  {
    name: 'index: a query on a field that FT.ALTER has added goes to the serving definition',
    edits: [
      { file: 'src/kv/search/language/fields.ts', find: 'throw NEEDS_ADDED_FIELD;', replace: ';' },
    ],
    caughtBy: [
      { file: 'test/sim/scenarios/search-catalog.test.ts', test: 'the old schema serves' },
    ],
  },
];
