import { expect, it } from 'vitest';
import { createPrng } from '../../../src/common/prng.js';
import { emptyRoot, type Page, type PageRef } from '../../../src/storage/tree/page.js';
import { visitEdits, visitNames, visitRange } from '../../../src/storage/tree/read-ahead.js';
import { Tree } from '../../../src/storage/tree/tree.js';

const COUNT = 20_000;
const nameOf = (i: number) => String(i).padStart(8, '0');
const VALUE = Buffer.alloc(100);

/** Has the even names. Every hundredth value is out of line. */
const { root, pages } = (() => {
  const tree = new Tree(emptyRoot(1024), () => expect.unreachable());
  for (let i = 0; i < COUNT; i++) tree.set(nameOf(2 * i), i % 100 ? VALUE : Buffer.alloc(5000));
  return tree.finish();
})();

/** Returns the IDs of the pages that `work` reads. */
function pagesRead(work: (read: (ref: PageRef) => Page) => void): Set<number> {
  const ids = new Set<number>();
  work(({ id }) => {
    ids.add(id);
    return pages.get(id)!;
  });
  return ids;
}

it.each([
  [0, 1],
  [95, 1234],
  [COUNT - 300, COUNT + 5],
])('predicts exactly the pages of the range from %i to %i', (start, end) => {
  expect(pagesRead((read) => visitRange(root.page, start, end, read))).toEqual(
    pagesRead((read) => void [...new Tree(root, read).select(start, end)]),
  );
});

it.each([0, 1, 300])('predicts exactly the pages of %i lookups', (count) => {
  const names = Array.from({ length: count }, (_, i) => nameOf(137 * i));
  expect(pagesRead((read) => visitNames(root.page, names, read))).toEqual(
    pagesRead((read) => void names.map((name) => new Tree(root, read).has(name))),
  );
});

const { below } = createPrng(1);
const remove = (tree: Tree, index: number, deleteCount: number) =>
  tree.edit({ index, deleteCount, element: null });

it.each<[string, (tree: Tree) => void]>([
  ['inserts', (tree) => tree.set(nameOf(2 * below(COUNT) + 1), VALUE)],
  ['replacements', (tree) => tree.set(nameOf(2 * below(COUNT)), VALUE)],
  ['deletes', (tree) => remove(tree, below(tree.count), 1)],
  ['short range deletes', (tree) => remove(tree, below(tree.count - 20), 1 + below(20))],
  ['pops', (tree) => remove(tree, 0, 1)],
])('predicts the pages of %s, whose positions shift each other', (_, change) => {
  const leader = new Tree(root, ({ id }) => pages.get(id)!);
  for (let i = 0; i < 150; i++) change(leader);
  const actual = pagesRead((read) => {
    const follower = new Tree(root, read);
    for (const edit of leader.edits) follower.edit(edit);
  });
  const predicted = pagesRead((read) => visitEdits(root, leader.edits, read));
  const unpredicted = [...actual].filter((id) => !predicted.has(id));
  expect(unpredicted.length).toBeLessThanOrEqual(actual.size / 50);
  expect(predicted.size).toBeLessThan(1.5 * actual.size);
});

it('does not visit the inside of a deleted range', () => {
  const edit = { index: 5, deleteCount: COUNT - 10, element: null };
  expect(pagesRead((read) => visitEdits(root, [edit], read)).size).toBeLessThan(20);
});

it.each([false, true])('reads ahead in proportion to a scan (reverse: %s)', (reverse) => {
  const tree = new Tree(root, ({ id }) => pages.get(id)!);
  const scan = tree.select(1000, 2000, reverse);
  scan.next();
  expect(tree.readAhead).toBeNull();
  for (let i = 0; i < 10; i++) scan.next();
  const expected = reverse ? { start: 1910, end: 1990 } : { start: 1010, end: 1090 };
  expect(tree.readAhead).toMatchObject(expected);
  tree.get(nameOf(0));
  expect(tree.readAhead).toBeNull();
});
