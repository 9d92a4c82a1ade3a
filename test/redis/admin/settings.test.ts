import { expect, it } from 'vitest';
import { LiveOptions } from '../../../src/config/live-options.js';
import { defaultOptions } from '../../../src/config/options.js';
import { Settings } from '../../../src/redis/admin/settings.js';
import { DEFAULT_RESP_LIMITS } from '../../../src/redis/types.js';

const unavailable = {
  liveOptions: new LiveOptions({ options: defaultOptions() }),
  ensure: () => Promise.reject(new Error('no quorum')),
};
const numberOf = (settings: Settings, name: string) =>
  Number(settings.find((other) => other === name)[0]![1]);

it('changes no local setting if a cluster-wide one cannot be replicated', async () => {
  const settings = new Settings(DEFAULT_RESP_LIMITS, unavailable);
  await expect(
    settings.set('app', [
      ['list-compress-depth', '5'],
      ['notify-keyspace-events', 'KEA'],
    ]),
  ).rejects.toThrow('no quorum');
  expect(numberOf(settings, 'list-compress-depth')).toBe(0);
});

it('stores encoding thresholds under their current and legacy names', async () => {
  const settings = new Settings(DEFAULT_RESP_LIMITS, unavailable);
  expect(
    await settings.set('app', [
      ['hash-max-ziplist-value', '2KB'],
      ['list-max-listpack-size', '-5'],
    ]),
  ).toBeNull();
  expect(numberOf(settings, 'hash-max-listpack-value')).toBe(2048);
  expect(numberOf(settings, 'list-max-ziplist-size')).toBe(-5);
  expect(numberOf(new Settings(DEFAULT_RESP_LIMITS, unavailable), 'hash-max-listpack-value')).toBe(
    64,
  );
});

it('changes nothing if a threshold is invalid', async () => {
  const settings = new Settings(DEFAULT_RESP_LIMITS, unavailable);
  expect(
    await settings.set('app', [
      ['set-max-intset-entries', '1'],
      ['zset-max-listpack-value', 'x'],
    ]),
  ).toMatch(/must be a memory value/);
  expect(numberOf(settings, 'set-max-intset-entries')).toBe(512);
});
