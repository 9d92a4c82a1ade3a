/** What a name stands for, asked by a node that is no peer yet. */
import { describe, expect, it } from 'vitest';
import { resolveAddresses } from '../../../src/rpc/transport/pre-join.js';

describe('the records of a name', () => {
  it('are all its addresses, each with the port', async () => {
    const found = [
      { address: '10.0.0.1', family: 4 },
      { address: '::1', family: 6 },
    ];
    expect(await resolveAddresses('db:7413', 1000, async () => found)).toEqual([
      '10.0.0.1:7413',
      '[::1]:7413',
    ]);
  });

  it('are none when it is not known, or nobody says so in time', async () => {
    const unknown = () => Promise.reject(new Error('ENOTFOUND'));
    expect(await resolveAddresses('db:7413', 1000, unknown)).toEqual([]);
    const silent = () => new Promise<never>(() => undefined);
    expect(await resolveAddresses('db:7413', 1, silent)).toEqual([]);
  });
});
