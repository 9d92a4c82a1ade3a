import { expect, it } from 'vitest';
import { RateLimitedLog } from '../../../src/common/logging/rate-limited-log.js';
import { manualClock } from '../../support/manual-clock.js';

function setup() {
  const lines: Readonly<Record<string, unknown>>[] = [];
  const clock = manualClock();
  const log = new RateLimitedLog(clock, {
    warn: (fields, message) => void lines.push({ ...fields, message }),
  });
  return { lines, clock, log };
}

it('logs a message once per host and minute, then the suppressed count', () => {
  const { lines, clock, log } = setup();
  for (let port = 1; port <= 9; port++) log.warn(`10.0.0.1:${port}`, { port }, 'refused');
  log.warn('10.0.0.2:1', { port: 1 }, 'refused');
  log.warn('10.0.0.1:1', { port: 1 }, 'too slow');
  const first = [
    { port: 1, message: 'refused' },
    { port: 1, message: 'refused' },
    { port: 1, message: 'too slow' },
  ];
  expect(lines).toEqual(first);
  clock.advance(60_000);
  expect(lines.splice(0)).toEqual([...first, { address: '10.0.0.1', more: 8, message: 'refused' }]);
  log.warn('10.0.0.1:7', { port: 7 }, 'refused');
  expect(lines).toEqual([{ port: 7, message: 'refused' }]);
});

it('bounds the tracked hosts and reports suppressed counts on flush', () => {
  const { lines, log } = setup();
  for (let i = 0; i < 10_000; i++) log.warn(`10.0.${i >> 8}.${i & 255}:1`, {}, 'refused');
  expect(lines).toHaveLength(257);
  log.flush();
  expect(lines[257]).toEqual({ address: 'others', more: 10_000 - 257, message: 'refused' });
  log.flush();
  expect(lines).toHaveLength(258);
});
