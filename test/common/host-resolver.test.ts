import { expect, it } from 'vitest';
import { HostResolver } from '../../src/common/host-resolver.js';
import { manualClock } from '../support/manual-clock.js';

/** Returns a resolver that has resolved `db` to 10.0.0.1, and its unfinished lookups. */
async function setUp() {
  const clock = manualClock();
  const lookups: { resolve(ips: string[]): void; reject(error: unknown): void }[] = [];
  const resolver = new HostResolver(
    () => new Promise((resolve, reject) => lookups.push({ resolve, reject })),
    clock,
  );
  const first = resolver.resolve('db');
  lookups.pop()?.resolve(['10.0.0.1']);
  await first;
  return { clock, lookups, resolver };
}

it('returns the last known address while one shared lookup is slow, then the new one', async () => {
  const { clock, lookups, resolver } = await setUp();
  const early = resolver.resolve('db');
  clock.advance(500);
  expect(await early).toEqual(['10.0.0.1']);
  const late = resolver.resolve('db');
  expect(lookups).toHaveLength(1);
  lookups.pop()?.resolve(['10.0.0.2']);
  expect(await late).toEqual(['10.0.0.2']);
});

it('keeps an address through a DNS outage, but not after its name is deleted', async () => {
  const { lookups, resolver } = await setUp();
  const failWith = (code: string) => {
    const result = resolver.resolve('db');
    lookups.pop()?.reject({ code });
    return result;
  };
  expect(await failWith('EAI_AGAIN')).toEqual(['10.0.0.1']);
  await expect(failWith('ENOTFOUND')).rejects.toEqual({ code: 'ENOTFOUND' });
  await expect(failWith('EAI_AGAIN')).rejects.toEqual({ code: 'EAI_AGAIN' });
});
