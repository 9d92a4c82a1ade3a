import { expect, it } from 'vitest';
import { Settings } from '../../../src/server/resp/settings.js';
import { DEFAULT_RESP_LIMITS } from '../../../src/server/resp/types.js';

const unavailable = { get: () => 0, set: () => Promise.reject(new Error('no quorum')) };

it('changes no local setting if a cluster-wide one cannot be replicated', async () => {
  const settings = new Settings(DEFAULT_RESP_LIMITS, unavailable);
  await expect(
    settings.set([
      ['timeout', '5'],
      ['notify-keyspace-events', 'KEA'],
    ]),
  ).rejects.toThrow('no quorum');
  expect(settings.number('timeout')).toBe(0);
});

it('stores encoding thresholds under their current and legacy names', async () => {
  const settings = new Settings(DEFAULT_RESP_LIMITS, unavailable);
  expect(
    await settings.set([
      ['hash-max-ziplist-value', '2KB'],
      ['list-max-listpack-size', '-5'],
    ]),
  ).toBeNull();
  expect(settings.number('hash-max-listpack-value')).toBe(2048);
  expect(settings.number('list-max-ziplist-size')).toBe(-5);
  expect(new Settings(DEFAULT_RESP_LIMITS, unavailable).number('hash-max-listpack-value')).toBe(64);
});

it('changes nothing if a threshold is invalid', async () => {
  const settings = new Settings(DEFAULT_RESP_LIMITS, unavailable);
  expect(
    await settings.set([
      ['set-max-intset-entries', '1'],
      ['zset-max-listpack-value', 'x'],
    ]),
  ).toMatch(/must be a memory value/);
  expect(settings.number('set-max-intset-entries')).toBe(512);
});
