import { expect, it, vi } from 'vitest';
import { Messenger } from '../../../../src/cluster/peers/messenger.js';
import { defineLockCheck } from '../../../../src/cluster/txn/long/lock-memory.js';
import { MemoryBudget } from '../../../../src/memory/budget.js';
import { nodeId } from '../../../../src/shard/ids.js';
import { silentErrors } from '../../../support/error-reporter.js';
import { newMetadata } from '../../metadata/support.js';

it('does not ask a spare, which holds no locks', async () => {
  const call = vi.fn().mockRejectedValue(new Error('timeout'));
  const check = defineLockCheck(
    new Messenger(nodeId(1), { call }, silentErrors()),
    new MemoryBudget(),
    { metadata: newMetadata(4, 1) },
    () => [2, 3, 4].map(nodeId),
  );
  expect(await check(1)).toBeNull();
  expect(call.mock.calls.map(([node]) => node)).toEqual([2, 3]);
});
