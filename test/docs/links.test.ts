import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { listFiles, ROOT, repositoryPath } from '../../scripts/lib/paths.js';
import { PAGES, read } from './pages.js';

/** Derives anchors from headings the way GitHub does. */
function headingAnchors(page: string): string[] {
  return [...read(page).matchAll(/^#+ (.*)$/gm)].map(([, title = '']) =>
    title
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_\- ]/gu, '')
      .replaceAll(' ', '-'),
  );
}

function resolves(page: string, link: string): boolean {
  const [path, anchor] = link.split('#');
  const target = path ? join(dirname(page), path) : page;
  if (!existsSync(join(ROOT, target))) return false;
  return anchor === undefined || headingAnchors(target).includes(anchor);
}

it('every relative link points to an existing file and heading', () => {
  const broken = PAGES.flatMap((page) =>
    [...read(page).matchAll(/\]\((?!https?:)([^)\s]+)\)/g)]
      .filter(([, link = '']) => !resolves(page, link))
      .map(([, link]) => `${page}: ${link}`),
  );
  expect(broken).toEqual([]);
});

it('every page and heading that the code cites exists', () => {
  const files = ['commands', 'proto', 'scripts', 'src']
    .flatMap((dir) => listFiles(join(ROOT, dir)))
    .map(repositoryPath);
  const citations = files.flatMap((file) =>
    [...read(file).matchAll(/\b(?:docs\/[\w/-]+|CONTRIBUTING)\.md(?:#[\w-]+)?/g)].map(([link]) => ({
      file,
      link,
    })),
  );
  expect(citations).not.toEqual([]);
  // Code cites a page by its path from the root, as the README does.
  expect(citations.filter(({ link }) => !resolves('README.md', link))).toEqual([]);
});
