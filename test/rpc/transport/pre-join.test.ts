import { describe, expect, it } from 'vitest';
import { resolveAddresses } from '../../../src/rpc/transport/pre-join.js';

describe('resolveAddresses', () => {
  it('returns every address with the port', async () => {
    const resolver = { resolve: async () => ['10.0.0.1', '::1'] };
    expect(await resolveAddresses('db:7413', 1000, resolver)).toEqual([
      '10.0.0.1:7413',
      '[::1]:7413',
    ]);
  });

  it('returns none on lookup failure or timeout', async () => {
    const unknown = () => Promise.reject(new Error('ENOTFOUND'));
    expect(await resolveAddresses('db:7413', 1000, { resolve: unknown })).toEqual([]);
    const silent = () => new Promise<never>(() => undefined);
    expect(await resolveAddresses('db:7413', 1, { resolve: silent })).toEqual([]);
  });
});
