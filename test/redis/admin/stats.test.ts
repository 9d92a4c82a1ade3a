import { expect, it } from 'vitest';
import { ApiMetrics } from '../../../src/common/metrics.js';
import { RespStats } from '../../../src/redis/admin/stats.js';

it('bounds the number and length of the error prefixes that scripts choose', () => {
  const stats = new RespStats(0, new ApiMetrics());
  stats.onError('ERR first');
  stats.onError('x'.repeat(10_000));
  for (let i = 0; i < 1000; i++) stats.onError(`job${i} failed`);
  stats.onError('ERR second');
  expect(stats.errors.size).toBe(129);
  expect(stats.errors.get('x'.repeat(32))).toBe(1);
  expect(stats.errors.get('ERR')).toBe(2);
  expect(stats.errors.get('OTHER')).toBe(874);
});
