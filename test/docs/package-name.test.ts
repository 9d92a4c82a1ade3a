/** The name `rkv` on npm belongs to an unrelated package, which no instruction may download. */
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT } from '../../scripts/lib/paths.js';

const NOT_SOURCES = ['.git', 'node_modules', 'dist', 'test-results'];
/** The name alone or with a version, but not as an alias or in a path. */
const SPEC = String.raw`[ =]["']?(?:rkv|<%= config\.bin %>)(?![\w./-]|@(?:npm|file):)`;
const RUNNER = '(?:npx|pnpx|bunx|dlx|npm (?:exec|x))';
const DOWNLOADS = [
  String.raw`(?<!npm ci && )\b${RUNNER}(?: (?!--no-install)-[\w-]+)*${SPEC}`,
  String.raw`\b(?:npm|pnpm|yarn|bun)(?: global| -g)? (?:install|i|add|update|link)(?: [\w@./-]+)*${SPEC}`,
  String.raw`"rkv": "(?!\.|file:|npm:)`,
  String.raw`(?:npm:|npmjs\.com/package/)rkv(?![\w-])`,
];
/** These pages tell the reader to work in the checkout, where npx finds this project's command. */
const RUN_IN_CHECKOUT = ['README.md', 'docs/getting-started.md'].map((page) => join(ROOT, page));
const PATTERN = new RegExp(DOWNLOADS.join('|'), 'g');

function sourceFiles(dir: string): string[] {
  return readdirSync(dir, { withFileTypes: true }).flatMap((entry) => {
    const path = join(dir, entry.name);
    if (NOT_SOURCES.includes(entry.name) || path === join(ROOT, 'test')) return [];
    if (entry.isDirectory()) return sourceFiles(path);
    // Lock files follow from package.json, and list the command as `"rkv": "bin/run.js"`.
    return entry.isFile() && !/(\.png|\.tgz|-lock\.json)$/.test(path) ? [path] : [];
  });
}

it.each([
  'npx rkv status',
  'npx -y -- rkv@latest',
  'npx --package=rkv node',
  'npx <%= config.bin %> status',
  'pnpm dlx rkv',
  '`npm install -g rkv`',
  'yarn add ioredis rkv@1',
  '"rkv": "^1.0.0"',
  'npm install store@npm:rkv',
])('recognizes %s', (text) => {
  expect(text.match(PATTERN)).not.toBeNull();
});

it('has no instruction that downloads the package named rkv', () => {
  const files = [...sourceFiles(ROOT), join(ROOT, 'test/smoke.sh')];
  expect(files).toContain(join(ROOT, 'examples/job-queue/package.json'));
  const found = files.flatMap((path) =>
    (readFileSync(path, 'utf8').match(PATTERN) ?? [])
      .filter((text) => !(text === 'npx rkv' && RUN_IN_CHECKOUT.includes(path)))
      .map((text) => `${relative(ROOT, path)}: ${text}`),
  );
  expect(found).toEqual([]);
});
