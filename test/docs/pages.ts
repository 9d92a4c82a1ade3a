import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { listFiles, ROOT, repositoryPath } from '../../scripts/lib/paths.js';

/** Every Markdown page of the project itself, relative to the repository root. */
export const PAGES = ['README.md', 'CONTRIBUTING.md', 'CHANGELOG.md', 'docs', 'examples']
  .flatMap((path) => listFiles(join(ROOT, path)))
  .filter((path) => path.endsWith('.md'))
  .map(repositoryPath)
  .filter((path) => !path.includes('node_modules'));

export const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
