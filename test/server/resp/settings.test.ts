import { expect, it } from 'vitest';
import { Settings } from '../../../src/server/resp/settings.js';
import { DEFAULT_RESP_LIMITS } from '../../../src/server/resp/types.js';

it('stores encoding thresholds under their current and legacy names', () => {
  const settings = new Settings(DEFAULT_RESP_LIMITS);
  expect(
    settings.set([
      ['hash-max-ziplist-value', '2KB'],
      ['list-max-listpack-size', '-5'],
    ]),
  ).toBeNull();
  expect(settings.number('hash-max-listpack-value')).toBe(2048);
  expect(settings.number('list-max-ziplist-size')).toBe(-5);
  expect(new Settings(DEFAULT_RESP_LIMITS).number('hash-max-listpack-value')).toBe(64);
});

it('changes nothing if a threshold is invalid', () => {
  const settings = new Settings(DEFAULT_RESP_LIMITS);
  expect(
    settings.set([
      ['set-max-intset-entries', '1'],
      ['zset-max-listpack-value', 'x'],
    ]),
  ).toMatch(/must be a memory value/);
  expect(settings.number('set-max-intset-entries')).toBe(512);
});
