import { expect, it, vi } from 'vitest';
import { StoreFailed } from '../../../src/storage/engine/ordered-store.js';
import { GROUP, get, openShard, openState, put } from './helpers.js';

it.each([
  ['Too many open files', 0],
  ['Too many open files in system', 0],
  ['No file descriptors available', 0],
  ['Input/output error', 1],
])('a read that fails with "%s" quarantines %i replicas', async (text, quarantined) => {
  const { store, state, shard } = await openShard();
  await put(shard, 'key', 'value');
  await state.close();
  const getSync = vi.spyOn(store, 'getSync');
  const { state: reopened, hooks } = await openState({ store });
  getSync.mockImplementationOnce(() => {
    throw new StoreFailed('read', new Error(`IO error: 000005.ldb: ${text}`));
  });
  await expect(get(reopened.shard(GROUP), 'key')).rejects.toThrow(text);
  expect(hooks.corrupt).toHaveLength(quarantined);
  expect(await get(reopened.shard(GROUP), 'key')).toBe('value');
  await reopened.close();
});
