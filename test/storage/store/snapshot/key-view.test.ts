import { expect, it, vi } from 'vitest';
import { keyBucket } from '../../../../src/shard/slot.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import { Driver } from '../../../kv/driver.js';

const pairs = (count: number) => Array.from({ length: count }, (_, i) => [`{a}${i}`, i]).flat();

/** Runs the commands, and then reads the bucket of `pairs`. Returns its keys, and the size of each read. */
async function readBucketAfter(...commands: [string, ...(string | number)[]][]) {
  const store = await openMemoryStore();
  const openSnapshot = store.snapshot.bind(store);
  const reads: number[] = [];
  vi.spyOn(store, 'snapshot').mockImplementation(() => {
    const snapshot = openSnapshot();
    const iterate = snapshot.iterate.bind(snapshot);
    snapshot.iterate = (range) => {
      const iterator = iterate(range);
      const next = iterator.next.bind(iterator);
      reads.length = 0;
      iterator.next = (count) => {
        reads.push(count);
        return next(count);
      };
      return iterator;
    };
    return snapshot;
  });
  const driver = await Driver.open({ store });
  for (const command of commands) {
    await driver.write(...command);
    await driver.node.flush();
  }
  const view = await driver.node.openKeyView();
  const keys: string[] = [];
  for await (const page of view.keys(driver.state.descriptor.shard, keyBucket(Buffer.from('a'))))
    keys.push(...page.map(({ key }) => key));
  await view.close();
  return { keys, reads };
}

it('reads hardly more records than the bucket has', async () => {
  const { keys, reads } = await readBucketAfter(['mset', ...pairs(1200)]);
  expect(keys).toHaveLength(1200);
  expect(reads).toEqual([1000, 201, 1]);
});

it('reads whole pages of the keys that FLUSHDB has left behind', async () => {
  const { keys, reads } = await readBucketAfter(
    ['mset', ...pairs(1200)],
    ['flushdb'],
    ['set', '{a}last', 1],
  );
  expect(keys).toEqual(['{a}last']);
  expect(reads).toEqual([2, 1000, 1000, 1000]);
});
