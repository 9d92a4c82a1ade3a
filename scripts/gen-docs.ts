/** `npm run gen docs`: regenerates the reference pages and configs/reference.yaml. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { GENERATED_FILES } from './docs/generated-files.js';
import { ROOT } from './lib/paths.js';

for (const [file, render] of Object.entries(GENERATED_FILES)) {
  const path = join(ROOT, file);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, await render());
}
