import { expect, it, vi } from 'vitest';
import type { OperationClient } from '../../../src/cluster/router/operation-client.js';
import type { Routing } from '../../../src/cluster/router/routing-table.js';
import { Resolver } from '../../../src/cluster/txn/resolver.js';
import { manualClock } from '../../support/manual-clock.js';
import { environment } from './support.js';

it('recovers a transaction again after an unexpected error', async () => {
  const send = vi.fn(() => Promise.reject(new Error('unexpected')));
  const routing = environment(manualClock()) as unknown as Routing;
  const resolver = new Resolver(routing, { send } as unknown as OperationClient);
  await expect(resolver.recover('id', [1])).rejects.toThrow('unexpected');
  await expect(resolver.recover('id', [1])).rejects.toThrow('unexpected');
});

it('asserts that it has heard from every participant before it commits', async () => {
  const send = vi.fn(async (_, { onResult }) => onResult('prepared', [{ bucket: 1 }]));
  const routing = environment(manualClock()) as unknown as Routing;
  const resolver = new Resolver(routing, { send } as unknown as OperationClient);
  await expect(resolver.recover('id', [1, 2])).rejects.toThrow('every participant');
  expect(send).toHaveBeenCalledOnce();
});
