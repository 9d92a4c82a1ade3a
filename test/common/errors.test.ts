import { expect, it, vi } from 'vitest';
import { RkvError, toRkvError } from '../../src/common/errors.js';

it('instanceof accepts an RkvError from another copy of the module, but no lookalikes', async () => {
  vi.resetModules();
  const other = await import('../../src/common/errors.js');
  const foreign = new other.RkvError('PORT_TAKEN', 'port 7410 is taken');
  expect(other.RkvError).not.toBe(RkvError);
  expect(foreign instanceof RkvError).toBe(true);
  expect(toRkvError(foreign).exitCode).toBe(7);
  for (const value of [new Error('RkvError'), { name: 'RkvError', code: 'FULL' }, null, 'x']) {
    expect(value instanceof RkvError).toBe(false);
  }
  expect(toRkvError(new Error('x')).code).toBe('INTERNAL');
});
