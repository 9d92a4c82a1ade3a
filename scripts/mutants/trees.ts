import type { Mutant } from './mutant.js';

const TREES = 'test/sim/scenarios/trees.test.ts';
const SLICED = 'test/sim/scenarios/sliced-reads.test.ts';
const GC = 'test/sim/scenarios/collections.test.ts';

/** Bugs in how the pages of trees are named, read and collected. */
export const TREE_MUTANTS: readonly Mutant[] = [
  {
    name: 'trees: a recreated key reuses its tree ID',
    edits: [
      {
        file: 'src/kv/evaluation/key-writes.ts',
        find: 'newTreeId(source.revision, index)',
        replace: 'newTreeId(1, index)',
      },
    ],
    caughtBy: [{ file: GC, test: 'keeps a hash recreated under the same key' }],
  },
  {
    name: 'trees: a sliced read accepts any version of a page',
    edits: [
      {
        file: 'src/storage/store/pages/page-store.ts',
        find: 'return page === undefined || page?.version === version ? page : null;',
        replace: 'return page;',
      },
    ],
    caughtBy: [{ file: SLICED, test: 'if a replaced page was not kept' }],
  },
  {
    name: 'trees: a pin keeps pages that are newer than its root',
    edits: [
      {
        file: 'src/storage/store/pages/page-store.ts',
        find: 'id < root.nextPageId && page.version <= root.version',
        replace: 'true',
      },
    ],
    caughtBy: [{ file: SLICED, test: 'shows none of the writes' }],
  },
  {
    name: 'trees: GC marker deleted before the last page',
    edits: [
      {
        file: 'src/storage/store/gc/page-gc.ts',
        find: 'if (stack.length === 0) batch.del(markerKey);',
        replace: 'if (true) batch.del(markerKey);',
      },
    ],
    caughtBy: [{ file: GC, test: 'finishes deleting the hash after restart' }],
  },
  {
    name: 'trees: GC forgets the children of a page',
    edits: [
      {
        file: 'src/storage/store/gc/page-gc.ts',
        find: 'stack.push(...references(page));',
        replace: '',
      },
    ],
    caughtBy: [{ file: GC, test: 'finishes deleting the hash after restart' }],
  },
  {
    name: 'trees: proposed pages not consulted',
    edits: [
      {
        file: 'src/kv/source/shard-source.ts',
        find: 'this.#proposed?.pages.get(tree, page.id) ??',
        replace: '',
      },
    ],
    caughtBy: [{ file: TREES, test: 'on the pages of writes that are not yet applied' }],
  },
  {
    name: 'trees: a moved tree is dropped',
    edits: [
      {
        file: 'src/storage/store/overlay/key-overlay.ts',
        find: 'if (!treeMoved) this.#dropTree(cachedKey);',
        replace: 'this.#dropTree(cachedKey);',
      },
    ],
    caughtBy: [{ file: TREES, test: 'keeps the pages of a renamed list' }],
  },
  {
    name: 'trees: page version not checked',
    edits: [
      {
        file: 'src/storage/store/pages/page-store.ts',
        find: 'return page === undefined || page?.version === version ? page : null;',
        replace: 'return page;',
      },
    ],
    caughtBy: [{ file: TREES, test: 'never serves a page that the store has rolled back' }],
  },
];
