/** Checks that the commands, flags and paths quoted in the documentation exist. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { loadCliCommands } from '../../scripts/docs/cli.js';
import { ROOT } from '../../scripts/lib/paths.js';
import { PAGES, read } from './pages.js';

/** Extracts inline code spans and the lines of shell code blocks. */
function codeSnippets(markdown: string): string[] {
  return [...markdown.matchAll(/```(\w*)\n(.*?)```|`([^`]+)`/gs)].flatMap(
    ([, language = '', block = '', span]) => {
      if (span !== undefined) return [span.replace(/\s+/g, ' ')];
      return ['sh', 'bash', 'console'].includes(language)
        ? block.replaceAll('\\\n', ' ').split('\n')
        : [];
    },
  );
}

/** Lists the snippets in which the first capture group of `pattern` fails `isValid`. */
function findInvalid(pattern: RegExp, isValid: (captured: string) => boolean): string[] {
  return PAGES.flatMap((page) =>
    codeSnippets(read(page)).flatMap((snippet) => {
      const captured = pattern.exec(snippet)?.[1];
      return captured === undefined || isValid(captured) ? [] : [`${page}: ${snippet}`];
    }),
  );
}

it('quotes only rkv commands and flags that exist', async () => {
  const commands = await loadCliCommands();
  const isValid = (line: string): boolean => {
    // oclif and its plugin provide these.
    if (/^(help|version|autocomplete)\b/.test(line)) return true;
    const command = commands.find(({ name }) => `${line} `.startsWith(`${name} `));
    if (command === undefined) {
      const topic = line.replace('--help', '').trim();
      return commands.some(({ name }) => name.startsWith(`${topic} `));
    }
    const known = ['help', ...Object.keys(command.flags)];
    return [...line.matchAll(/ --([a-z][\w-]*)/g)].every(
      ([, flag = '']) => known.includes(flag) || known.includes(flag.replace(/^no-/, '')),
    );
  };
  expect(
    findInvalid(/^\s*(?:\$ )?(?:npx (?:--no-install )?)?rkv ([a-z][^#|;&\\]*)/, isValid),
  ).toEqual([]);
});

it('quotes only npm scripts that exist', () => {
  const { scripts } = JSON.parse(read('package.json'));
  expect(findInvalid(/npm run (\w[\w:-]*)/, (name) => name in scripts)).toEqual([]);
});

it('quotes only repository paths that exist', () => {
  const pattern = /^((?:src|test|scripts|configs|proto|docs|examples)\/[\w./-]+)$/;
  expect(findInvalid(pattern, (path) => existsSync(join(ROOT, path)))).toEqual([]);
});
