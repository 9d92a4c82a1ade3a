import { createRequire } from 'node:module';
import { expect, it } from 'vitest';

it('gives users exactly the classic-level version that is tested', () => {
  const require = createRequire(import.meta.url);
  const { dependencies } = require('../../../package.json');
  expect(dependencies['classic-level']).toBe(require('classic-level/package.json').version);
});
