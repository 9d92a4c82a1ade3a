import { expect, it, vi } from 'vitest';
import { createScriptLog } from '../../../src/cluster/router/script-log.js';
import { manualClock } from '../../support/manual-clock.js';

it('drops a flood of lines, says so once, and resumes', () => {
  const clock = manualClock();
  const logger = { info: vi.fn(), warn: vi.fn() };
  const log = createScriptLog(clock, logger);
  for (let i = 0; i < 1000; i++) log('info', Buffer.from('flood'), 'bob');
  expect(logger.info).toHaveBeenCalledTimes(200);
  expect(logger.warn).toHaveBeenCalledOnce();
  clock.advance(10_000);
  log('info', Buffer.from('café'), 'bob');
  expect(logger.info).toHaveBeenLastCalledWith({ user: 'bob', text: 'café' }, 'script log');
});
