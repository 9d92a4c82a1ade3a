import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { fromByteKey, toByteKey } from '../../../src/common/bytes.js';
import { createPrng } from '../../../src/common/prng.js';
import { MAX_INLINE_NAME_BYTES, NAME_PREFIX_BYTES } from '../../../src/storage/tree/cells.js';
import {
  DEFAULT_PAGE_BYTES,
  type Element,
  encodePage,
  encodeTreeValue,
} from '../../../src/storage/tree/page.js';
import { appendEdit, type Tree } from '../../../src/storage/tree/tree.js';
import { StoredTree } from './harness.js';

type Entry = readonly [name: string, value: string];
type Random = ReturnType<typeof createPrng>;

const toEntries = (elements: Iterable<Element>): Entry[] =>
  Array.from(elements, ({ name, value }) => [name, toByteKey(value)]);

const padded = (n: number): string => String(n).padStart(6, '0');

const EDGE_LENGTHS = [NAME_PREFIX_BYTES, MAX_INLINE_NAME_BYTES + 1].flatMap((edge) => [
  edge - 1,
  edge,
  edge + 1,
]);

const NAMINGS = {
  list: () => '',
  short: padded,
  /** Includes the empty name, and names that are prefixes of each other. */
  binary: (n: number) => n.toString(3).slice(1).replaceAll('0', '\0').replaceAll('2', '\xff'),
  longPrefix: (n: number) => 'p'.repeat(n % 3 === 0 ? 150 : 20) + n,
  /** Inline and truncated names that interleave, and differ before, just after or far behind the prefix. */
  truncated: (n: number) =>
    `${'p'.repeat([0, 254, 256, 256, 2000][n % 5]!)}${n % 49}`
      .padEnd(2 * MAX_INLINE_NAME_BYTES, 'p')
      .slice(0, EDGE_LENGTHS[n % 6]),
};
type Naming = keyof typeof NAMINGS;

const ACTIONS = ['insert', 'prepend', 'append', 'replace', 'delete', 'cut', 'undo'] as const;
type Action = (typeof ACTIONS)[number] | 'sweep';

/** Makes the same random edits to a tree and to an array. */
class Model {
  entries: Entry[] = [];
  readonly #random: Random;
  readonly #naming: Naming;
  readonly #pageBytes: number;

  constructor(seed: number, naming: Naming, pageBytes: number) {
    this.#random = createPrng(seed);
    this.#naming = naming;
    this.#pageBytes = pageBytes;
  }

  run(tree: Tree, action: Action, size: number): void {
    if (action === 'cut') this.#cut(tree);
    else if (action === 'sweep') this.#sweep(tree, size);
    else if (action === 'undo') {
      const [entries, editCount] = [this.entries.slice(), tree.edits.length];
      for (const undone of ['insert', 'cut', 'replace'] as const) {
        // The latest checkpoint may be before, at or after the target.
        if (tree.edits.length % 4 === 0) tree.checkpoint();
        this.run(tree, undone, size);
      }
      tree.rollBack(editCount);
      this.entries = entries;
    } else for (let i = 0; i < size; i++) this.#editOne(tree, action);
  }

  compare(tree: Tree): void {
    const { entries } = this;
    const bytes = entries.reduce((sum, [name, value]) => sum + name.length + value.length, 0);
    assert.deepEqual([tree.count, tree.bytes], [entries.length, bytes]);
    const start = this.#random.below(entries.length + 1);
    const end = start + this.#random.below(entries.length + 2);
    const range = entries.slice(start, end);
    assert.deepEqual(toEntries(tree.select(start, end)), range);
    assert.deepEqual(toEntries(tree.select(start, end, true)), range.toReversed());
    const visited: Element[] = [];
    tree.forEach(start, end, ({ name, value }) => {
      visited.push({ name: toByteKey(name.toBytes()), value: value.toBytes() });
    });
    assert.deepEqual(toEntries(visited), range);
    for (const wanted of [this.#value(), range.at(-1)?.[1] ?? '']) {
      const indexes = range.flatMap(([, value], i) => (value === wanted ? [start + i] : []));
      assert.deepEqual(tree.indexesOf(fromByteKey(wanted), start, end), indexes);
    }
    if (this.#naming === 'list') return;
    for (const name of [this.#name(), ...range.slice(0, 5).map(([name]) => name)]) {
      const index = this.#rank(name);
      const value = tree.get(name);
      assert.equal(tree.rank(name), index);
      assert.equal(
        value && toByteKey(value),
        entries[index]?.[0] === name ? entries[index][1] : null,
      );
    }
  }

  #editOne(tree: Tree, action: Action): void {
    const { length } = this.entries;
    const isExisting = action === 'replace' || action === 'delete';
    if (isExisting && length === 0) return;
    const value = action === 'delete' ? null : this.#value();
    const anywhere = this.#random.below(isExisting ? length : length + 1);
    if (this.#naming === 'list') {
      const index = action === 'prepend' ? 0 : action === 'append' ? length : anywhere;
      this.#splice(tree, index, Number(isExisting), value === null ? null : ['', value]);
      return;
    }
    const name = isExisting ? this.entries[anywhere]![0] : this.#name();
    const index = this.#rank(name);
    const added: Entry[] = value === null ? [] : [[name, value]];
    this.entries.splice(index, Number(this.entries[index]?.[0] === name), ...added);
    tree.set(name, value === null ? null : fromByteKey(value));
  }

  /** Edits in ascending order, like a command with many members. Sometimes reads or takes a checkpoint. */
  #sweep(tree: Tree, size: number): void {
    const { below } = this.#random;
    let index = below(this.entries.length + 1);
    for (let i = 0; i < size && index < this.entries.length; i++, index += below(3)) {
      const [name] = this.entries[index]!;
      const isNamed = this.#naming !== 'list';
      if (isNamed && below(2) === 0) assert.equal(tree.rank(name), index);
      const successor = isNamed ? `${name}\0` : '';
      const kind = below(3);
      if (kind === 0) this.#splice(tree, index, 1, null);
      else if (kind === 1) this.#splice(tree, index, 1, [name, this.#value()]);
      else if (!isNamed || successor !== this.entries[index + 1]?.[0])
        this.#splice(tree, ++index, 0, [successor, this.#value()]);
      if (isNamed && below(4) === 0) assert.equal(tree.rank(successor), this.#rank(successor));
      if (below(20) === 0) tree.checkpoint();
    }
  }

  /** Removes a head, a tail or a middle part, and sometimes puts its first element back. */
  #cut(tree: Tree): void {
    const { length } = this.entries;
    const index = this.#random.below(3) === 0 ? 0 : this.#random.below(length + 1);
    const rest = length - index;
    const count = this.#random.below(4) === 0 ? rest : this.#random.below(rest + 1);
    const isReplaced = count > 0 && this.#random.below(3) === 0;
    this.#splice(tree, index, count, isReplaced ? [this.entries[index]![0], this.#value()] : null);
  }

  #splice(tree: Tree, index: number, deleteCount: number, entry: Entry | null): void {
    const element = entry && { name: entry[0], value: fromByteKey(entry[1]) };
    tree.edit({ index, deleteCount, element });
    this.entries.splice(index, deleteCount, ...(entry === null ? [] : [entry]));
  }

  #rank(name: string): number {
    const index = this.entries.findIndex(([other]) => other >= name);
    return index === -1 ? this.entries.length : index;
  }

  #name(): string {
    return NAMINGS[this.#naming](this.#random.below(2000));
  }

  /** Mostly small, but some fill a leaf and some are stored out of line. */
  #value(): string {
    const isLarge = this.#random.below(12) === 0;
    const length = this.#random.below(isLarge ? 5 * this.#pageBytes : this.#pageBytes >>> 3);
    return '\0a\xff'.charAt(this.#random.below(3)).repeat(length);
  }
}

describe('against an array', () => {
  const step = fc.tuple(
    fc.constantFrom<Action>(...ACTIONS, 'insert', 'sweep', 'sweep'),
    fc.constantFrom<number>(1, 2, 10, 80),
  );
  const writes = fc.array(fc.array(step, { maxLength: 4 }), { minLength: 3, maxLength: 12 });
  const pageBytes = fc.constantFrom<number>(32, 48, 64, 128, DEFAULT_PAGE_BYTES);

  it.each(Object.keys(NAMINGS) as Naming[])('a tree with %s names agrees', async (naming) => {
    let deepest = 0;
    let unlinked = 0;
    const grow: [Action, number] = ['insert', 80];
    const cuts = Array.from({ length: 5 }, (): [Action, number][] => [grow, ['cut', 1]]);
    await fc.assert(
      fc.property(pageBytes, fc.nat(), writes, (pageBytes, seed, writes) => {
        const stored = new StoredTree(pageBytes);
        const model = new Model(seed, naming, pageBytes);
        for (const steps of writes) {
          unlinked += stored.write((tree) => {
            for (const [action, size] of steps) {
              model.run(tree, action, size);
              model.compare(tree);
            }
          }).unlinked.length;
          assert.deepEqual(toEntries(stored.open().select(0, Infinity)), model.entries);
          model.compare(stored.open());
          deepest = Math.max(deepest, stored.depth);
        }
      }),
      { numRuns: naming === 'truncated' ? 8 : 25, examples: [[32, 1, [[grow], ...cuts]]] },
    );
    expect(deepest).toBeGreaterThan(2);
    expect(unlinked).toBeGreaterThan(0);
  });
});

const VALUE = Buffer.from('12345678');

function filled(pageBytes: number, count: number, order = (i: number) => i): StoredTree {
  const stored = new StoredTree(pageBytes);
  stored.write((tree) => {
    for (let i = 0; i < count; i++) tree.set(padded(order(i)), VALUE);
  });
  return stored;
}

const meanFill = ({ leafSizes, root }: StoredTree): number =>
  leafSizes.reduce((sum, size) => sum + size) / leafSizes.length / root.pageBytes;

describe.each([
  { pageBytes: 64, count: 2000 },
  { pageBytes: DEFAULT_PAGE_BYTES, count: 10_000 },
])('with $count elements in $pageBytes-byte pages', ({ pageBytes, count }) => {
  const shuffled = (i: number): number => (i * 7919) % count;

  it('reads one path for a lookup, and a few paths to remove any range', () => {
    const stored = filled(pageBytes, count, shuffled);
    const { depth } = stored;
    expect(depth).toBeGreaterThan(1);
    expect(depth).toBeLessThanOrEqual(Math.log2(stored.leafSizes.length));
    expect(meanFill(stored)).toBeGreaterThan(0.5);
    for (const index of [0, 1, count >>> 2, count >>> 1, count - 1]) {
      expect(stored.countReads((tree) => tree.rank(padded(index)))).toBe(depth);
      expect(stored.countReads((tree) => tree.select(index, count).next())).toBe(depth);
      expect(stored.countReads((tree) => tree.select(0, index + 1, true).next())).toBe(depth);
      for (const share of [0.001, 0.1, 0.5, 0.99, 1]) {
        const tree = stored.open();
        stored.reads = 0;
        tree.edit({ index, deleteCount: Math.ceil(share * (count - index)), element: null });
        // Both edges of the range, and the siblings that they may merge with.
        expect(stored.reads).toBeLessThanOrEqual(6 * depth);
        expect(tree.finish().pages.size).toBeLessThanOrEqual(4 * depth);
      }
    }
    expect(stored.countReads((tree) => [...tree.select(0, count)])).toBe(stored.pages.size);
    expect(stored.write((tree) => tree.set(padded(7), VALUE)).pages.size).toBe(depth);
  });

  it.each(['head', 'tail'])('leaves full pages behind a growing %s', (end) => {
    const list = new StoredTree(pageBytes);
    list.write((tree) => {
      for (let i = 0; i < count; i++) {
        const element = { name: '', value: VALUE };
        tree.edit({ index: end === 'head' ? 0 : i, deleteCount: 0, element });
      }
    });
    expect(meanFill(list)).toBeGreaterThan(0.9);
    const named = filled(pageBytes, count, (i) => (end === 'head' ? count - i : i));
    expect(meanFill(named)).toBeGreaterThan(0.9);
  });

  it('merges sparse pages, and ends up as one record', () => {
    const stored = filled(pageBytes, count);
    const leaves = stored.leafSizes.length;
    const deleteUnless = (keep: (n: number) => boolean) =>
      stored.write((tree) => {
        for (let i = 0; i < count; i++) if (!keep(shuffled(i))) tree.set(padded(shuffled(i)), null);
      });
    deleteUnless((n) => n % 20 === 0);
    expect(stored.leafSizes.length).toBeLessThan(leaves / 4);
    deleteUnless((n) => n === 0);
    expect(stored.root.count).toBe(1);
    expect(stored.pages.size).toBe(0);
  });

  it('becomes one record when a trim leaves a few elements', () => {
    const stored = filled(pageBytes, count);
    stored.write((tree) => tree.edit({ index: 1, deleteCount: count - 2, element: null }));
    expect(toEntries(stored.open().select(0, 2)).map(([name]) => name)).toEqual([
      padded(0),
      padded(count - 1),
    ]);
    expect(stored.pages.size).toBe(0);
  });
});

it('does not read an out-of-line value to rank, replace or remove it', () => {
  const stored = new StoredTree(DEFAULT_PAGE_BYTES);
  const large = Buffer.alloc(100_000, 1);
  stored.write((tree) => tree.set('a', large));
  expect(stored.pages.size).toBe(1);
  expect(stored.countReads((tree) => tree.get('a'))).toBe(1);
  expect(stored.countReads((tree) => tree.rank('a'))).toBe(0);
  expect(stored.countReads((tree) => tree.set('a', VALUE))).toBe(0);
  expect(stored.countReads((tree) => tree.set('a', null))).toBe(0);
  expect(stored.countReads((tree) => tree.indexesOf(Buffer.alloc(large.length, 2), 0, 1))).toBe(0);
});

it('copies a tree leaf by leaf, also to another page size and in several writes', async () => {
  const pageSizes = fc.constantFrom(32, 64, 256, 1024);
  const valueSizes = fc.array(fc.oneof(fc.nat(20), fc.nat(3000)), { maxLength: 150, size: 'max' });
  const property = fc.property(
    pageSizes,
    pageSizes,
    valueSizes,
    fc.boolean(),
    (from, to, sizes, isList) => {
      const [source, copy] = [new StoredTree(from), new StoredTree(to)];
      source.write((tree) => {
        for (const [index, size] of sizes.entries()) {
          const element = { name: isList ? '' : padded(index), value: Buffer.alloc(size, index) };
          tree.edit({ index, deleteCount: 0, element });
        }
      });
      const items = [...source.open().contents()];
      for (const part of [items.slice(0, 5), items.slice(5)])
        copy.write((tree) => {
          for (const item of part) tree.edit(appendEdit(item, tree.count));
        });
      const [original, copied] = [source.open(), copy.open()];
      expect(toEntries(copied.select(0, copied.count))).toEqual(
        toEntries(original.select(0, sizes.length)),
      );
      for (const [index, size] of sizes.entries())
        expect(copied.indexesOf(Buffer.alloc(size, index), index, index + 1)).toEqual([index]);
    },
  );
  await fc.assert(property, { numRuns: 40 });
});

it('appends packed elements of any size to a tree of any size', async () => {
  const valueSizes = fc.array(fc.oneof({ arbitrary: fc.nat(70), weight: 20 }, fc.nat(3000)), {
    maxLength: 100,
    size: 'max',
  });
  const pageSizes = fc.constantFrom(32, 256, 4096);
  const property = fc.property(pageSizes, fc.nat(40), valueSizes, (pageBytes, count, sizes) => {
    const stored = filled(pageBytes, count);
    const added = sizes.map((size, i) => ({
      name: padded(count + i),
      value: Buffer.alloc(size, i),
    }));
    stored.write((tree) => {
      for (const item of tree.pack(added)) tree.edit(appendEdit(item, tree.count));
    });
    expect(toEntries(stored.open().select(count, Infinity))).toEqual(toEntries(added));
  });
  await fc.assert(property, { numRuns: 30 });
});

it('packs small elements into full leaves, with an edit for each leaf', () => {
  const stored = new StoredTree(256);
  const elements = Array.from({ length: 2000 }, (_, i) => ({ name: padded(i), value: VALUE }));
  stored.write((tree) => {
    for (const item of tree.pack(elements)) tree.edit(appendEdit(item, tree.count));
    expect(tree.edits.length).toBeLessThan(200);
  });
  expect(meanFill(stored)).toBeGreaterThan(0.9);
});

it('keeps the leaves of a copy full', () => {
  const copy = new StoredTree(256);
  copy.write((tree) => {
    for (const item of filled(256, 2000).open().contents()) tree.edit(appendEdit(item, tree.count));
    expect(tree.edits.length).toBeLessThan(200);
  });
  expect(meanFill(copy)).toBeGreaterThan(0.9);
});

it('rejects an edit outside the tree, and ignores an empty one', () => {
  const stored = filled(64, 10);
  const { pages } = stored.write((tree) => {
    expect(() => tree.edit({ index: 5, deleteCount: 6, element: null })).toThrow(/within/);
    expect(() => tree.edit({ index: -1, deleteCount: 1, element: null })).toThrow(/within/);
    tree.set('absent', null);
    expect(tree.edits).toEqual([]);
  });
  expect(pages.size).toBe(0);
});

/** Runs each action as one write on trees of several shapes, and hashes the pages after each. */
function digestOf(actions: readonly Action[]): string {
  const digest = createHash('sha256');
  for (const naming of ['list', 'short', 'longPrefix'] as const) {
    for (const pageBytes of [32, 1024]) {
      const stored = new StoredTree(pageBytes);
      const model = new Model(1, naming, pageBytes);
      for (const action of actions) {
        stored.write((tree) => model.run(tree, action, 150));
        digest.update(encodeTreeValue(stored.root));
        for (const [id, page] of [...stored.pages].sort(([a], [b]) => a - b))
          digest.update(`${id}`).update(encodePage(page));
      }
    }
  }
  return digest.digest('hex');
}

// Replicas repeat logged edits, so a different digest means a new version of the log entry format.
it('turns a fixed sequence of edits into the same pages as ever', () => {
  expect(digestOf(['insert', 'append', 'prepend', ...ACTIONS, 'cut', 'delete'])).toBe(
    '117b11b32edd1e89985eb3d1e611ebd31c30a2734644074e4d66180750e9c78d',
  );
  expect(digestOf(['insert', 'insert', 'insert', ...Array<Action>(8).fill('sweep')])).toBe(
    '7a087bd5d22eb4b929ff97157e513fc4c1356d84cda182ad1f5f03069ed5389d',
  );
});

it('copies a leaf as it is after the edits so far', () => {
  const tree = filled(1024, 10).open();
  tree.set(padded(0), null);
  const copy = new StoredTree(1024).open();
  for (const item of tree.contents()) copy.edit(appendEdit(item, copy.count));
  expect(toEntries(copy.select(0, Infinity))).toEqual(toEntries(tree.select(0, Infinity)));
});

it('rolls back ascending edits of one leaf to a checkpoint between them', () => {
  const stored = filled(1024, 10);
  stored.write((tree) => {
    tree.set(padded(1), null);
    tree.checkpoint();
    tree.set(padded(3), null);
    tree.rollBack(1);
    tree.set(padded(5), null);
  });
  const names = toEntries(stored.open().select(0, Infinity)).map(([name]) => name);
  expect(names).toEqual([0, 2, 3, 4, 6, 7, 8, 9].map(padded));
});
