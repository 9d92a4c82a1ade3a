import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import { resolveExecArgs, resolveNodeOptions } from '../../src/launcher/exec-args.js';

const TSX = resolve('node_modules/tsx/dist/loader.mjs');

it('makes module and file paths absolute and leaves other flags unchanged', () => {
  const args = [
    '--import',
    'tsx',
    '--require=./bin/run.js',
    '--env-file',
    '.env',
    '--stack-size=9',
  ];
  expect(resolveExecArgs(args)).toEqual([
    '--import',
    TSX,
    `--require=${resolve('bin/run.js')}`,
    '--env-file',
    resolve('.env'),
    '--stack-size=9',
  ]);
  const unchanged = ['--import', 'data:text/javascript,', '-r', './none.js', `--import=${TSX}`];
  expect(resolveExecArgs(unchanged)).toEqual(unchanged);
});

it('resolves paths in NODE_OPTIONS', () => {
  expect(resolveNodeOptions('--import tsx  --no-warnings')).toBe(`--import ${TSX} --no-warnings`);
  expect(resolveNodeOptions('')).toBe('');
});
