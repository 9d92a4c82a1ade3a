/** The pages of existing keys with which a watch can begin. */
import { expect, it, vi } from 'vitest';
import { SCAN_LIMITS } from '../../../src/kv/reads/scan.js';
import { readInitialState } from '../../../src/kv/reads/watch.js';
import { endOfRevision } from '../../../src/kv/watch/position.js';
import { Driver } from '../driver.js';

it('lists a key that expires while the scan is queued, since a transaction may renew it', async () => {
  const driver = await Driver.open();
  const { state, machine } = driver;
  const { range: buckets } = state.descriptor;
  const selector = '\0pkey';
  const ttlMs = 60_000;
  await driver.write('set', 'key', 'value', 'px', 100);
  await driver.send({ kind: 'watch-register', selectors: [selector], ttlMs, user: 'ann', buckets });

  const scan = state.scan.bind(state);
  vi.spyOn(state, 'scan').mockImplementationOnce(async (range) => {
    driver.time += 200;
    await driver.write('set', 'other', 'advances the log time');
    return scan(range);
  });
  const position = endOfRevision(state.descriptor.revision);
  const query = { selector, position, scanFrom: '', maxBytes: 1 << 20 };
  const page = await readInitialState(state, machine.watches, query, buckets, SCAN_LIMITS);
  expect(page?.initial).toMatchObject([{ key: 'key' }]);
});
