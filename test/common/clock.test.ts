import { afterEach, expect, it, vi } from 'vitest';
import { systemClock } from '../../src/common/clock.js';

afterEach(() => {
  vi.useRealTimers();
});

it('supports delays beyond Node’s maximum timeout', () => {
  vi.useFakeTimers();
  const month = 30 * 24 * 3_600_000;
  let runs = 0;
  systemClock.after(2 * month, () => runs++);
  const cancelled = systemClock.after(2 * month, () => runs++);
  vi.advanceTimersByTime(2 * month - 1);
  expect(runs).toBe(0);
  cancelled.cancel();
  vi.advanceTimersByTime(1);
  expect(runs).toBe(1);
  expect(vi.getTimerCount()).toBe(0);
});
