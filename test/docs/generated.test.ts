import { expect, it } from 'vitest';
import { GENERATED_FILES } from '../../scripts/docs/generated-files.js';
import { read } from './pages.js';

it.each(Object.entries(GENERATED_FILES))('%s is up to date', async (file, render) => {
  expect(read(file), 'run `npm run gen docs`').toBe(await render());
});
