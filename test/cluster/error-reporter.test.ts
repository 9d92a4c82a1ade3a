import { expect, it, vi } from 'vitest';
import { ErrorReporter } from '../../src/cluster/error-reporter.js';
import { AssertionError } from '../../src/common/assert.js';
import { RkvError, toRkvError } from '../../src/common/errors.js';
import { silentLogger } from '../../src/common/logging/logger.js';
import { manualClock } from '../support/manual-clock.js';

function create() {
  const clock = manualClock();
  const [warn, onFatal] = [vi.fn(), vi.fn()];
  const errors = new ErrorReporter(clock, { ...silentLogger, warn }, onFatal);
  return { errors, clock, warn, onFatal };
}

it.each([
  { error: new RkvError('NO_LEADER', 'no leader'), warnings: 0, stops: 0 },
  { error: new TypeError('a bug'), warnings: 1, stops: 0 },
  { error: toRkvError(new TypeError('a wrapped bug')), warnings: 1, stops: 0 },
  { error: new AssertionError('an assertion'), warnings: 0, stops: 1 },
  { error: toRkvError(new AssertionError('a wrapped assertion')), warnings: 0, stops: 1 },
])('a task fails with $error.message', ({ error, warnings, stops }) => {
  const { errors, warn, onFatal } = create();
  errors.tolerate('the task failed', error);
  expect(warn).toHaveBeenCalledTimes(warnings);
  expect(onFatal).toHaveBeenCalledTimes(stops);
});

it('leaves no timer behind once it is closed', () => {
  const { errors, clock } = create();
  errors.report('before', new Error());
  errors.close();
  errors.report('after', new Error());
  expect(clock.pendingTimers).toBe(0);
});
