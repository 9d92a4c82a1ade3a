import { describe, expect, it, vi } from 'vitest';
import type { MonoMs } from '../../../../src/common/time.js';
import { candidateRows } from '../../../../src/kv/search/query/candidates.js';
import { SearchScheduler } from '../../../../src/kv/search/query/search-scheduler.js';
import type { Clause } from '../../../../src/kv/search/types.js';
import { MemoryBudget } from '../../../../src/memory/budget.js';
import { updateCollection } from '../../../storage/store/collection-helpers.js';
import { testClock } from '../../../storage/store/helpers.js';
import { openIndexedShard, openView, settle } from '../../../storage/store/index/helpers.js';

const anyOf = (...terms: string[]): Clause => terms.map((term) => [term, `${term}\0`]);

/** Indexes documents with these terms, and returns a function that lists the candidates of a query. */
async function indexed(count: number, termsOf: (i: number) => string[], keyBytes = 0) {
  const { state, shard } = await openIndexedShard();
  for (let i = 0; i < count; i++) {
    const fields = Object.fromEntries(termsOf(i).map((term) => [term, term]));
    await updateCollection(shard, `doc:${i}`.padEnd(keyBytes), fields);
  }
  await settle(state);
  const scheduler = new SearchScheduler(testClock(), new MemoryBudget());
  return (...clauses: Clause[]) =>
    scheduler.run({ group: '', deadline: Infinity as MonoMs }, async (budget) => {
      const view = openView(state, shard);
      const fullScan = vi.spyOn(view, 'rows');
      const ids: number[] = [];
      const candidates = await candidateRows(view, clauses, budget);
      for await (const rows of candidates as Exclude<typeof candidates, string>)
        ids.push(...rows.map(({ key }) => Number(key.slice('doc:'.length))));
      await view.close();
      return { ids: ids.sort((a, b) => a - b), isFullScan: fullScan.mock.calls.length > 0 };
    });
}

const upTo = (count: number): number[] => [...Array(count).keys()];

describe('the candidates of a query', () => {
  it('come from the most selective clause, or from all rows if none is selective', async () => {
    const candidates = await indexed(600, (i) => [
      'open',
      `customer${i % 200}`,
      `shop${i % 100}`,
      `odd${i % 3}`,
    ]);
    const few = { ids: [7, 207, 407], isFullScan: false };
    expect(await candidates(anyOf('open'), anyOf('customer7'))).toEqual(few);
    expect(await candidates(anyOf('customer7', 'customer8'), anyOf('shop7'))).toEqual(few);
    expect(await candidates(anyOf('open'), anyOf('missing'))).toEqual({
      ids: [],
      isFullScan: false,
    });
    expect(await candidates(anyOf('open'))).toEqual({ ids: upTo(600), isFullScan: true });
  });

  it.each([
    ['are kept in memory', 0],
    ['are too many to keep', 8000],
  ])(
    'include a document with several matching terms once, if the postings %s',
    async (_, keyBytes) => {
      const terms = [['a'], ['a', 'b'], ['b', 'b\0x'], ['c']];
      const candidates = await indexed(160, (i) => terms[i % 4]!, keyBytes);
      const ids = upTo(160).filter((i) => i % 4 !== 3);
      expect(await candidates([['b', 'c'], ...anyOf('a')])).toEqual({ ids, isFullScan: false });
    },
  );
});
