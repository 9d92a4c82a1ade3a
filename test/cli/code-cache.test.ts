import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { findFastCommand } from '../../src/cli/fast-commands.js';

const LOADER = join(import.meta.dirname, '../../bin/code-cache.cjs');
const PROGRAM = `const { exports, save } = require(process.argv[1]).loadCached(...process.argv.slice(2));
  console.log(exports.answer());
  save();`;
const exec = promisify(execFile);
const isRoot = process.geteuid?.() === 0;

let dir: string;
let bundle: string;
let cache: string;

const writeBundle = (answer: string) =>
  fs.writeFileSync(bundle, `module.exports.answer = () => ${answer};`);
const inode = () => fs.statSync(cache).ino;

/** Uses a new process each time, because V8 also caches scripts in memory. */
async function run(): Promise<string> {
  const args = ['-e', PROGRAM, LOADER, bundle, cache];
  const { stdout, stderr } = await exec(process.execPath, args, { timeout: 20_000 });
  return stderr + stdout.trim();
}

beforeEach(() => {
  dir = fs.mkdtempSync(join(tmpdir(), 'rkv-code-cache-'));
  bundle = join(dir, 'bundle.cjs');
  cache = join(dir, 'cache/code/get');
  writeBundle('1');
});
afterEach(() => fs.rmSync(dir, { recursive: true }));

test('concurrent first runs leave one cache, which the next run accepts', async () => {
  expect(await Promise.all([run(), run(), run()])).toEqual(['1', '1', '1']);
  expect(fs.readdirSync(dirname(cache))).toEqual(['get']);
  const written = inode();
  expect(await run()).toBe('1');
  expect(inode()).toBe(written);
});

test('a changed bundle of the same length does not run the cached code', async () => {
  await run();
  writeBundle('2');
  expect(await run()).toBe('2');
});

test('a stack trace from cached code names the bundle and the line', async () => {
  writeBundle('\n\nnew Error().stack');
  await run();
  expect(await run()).toContain(`${bundle}:3:1`);
});

async function expectReplacedAfter(damage: () => unknown): Promise<void> {
  await run();
  await damage();
  const damaged = inode();
  expect(await run()).toBe('1');
  expect(inode()).not.toBe(damaged);
}

test.each<[string, () => unknown]>([
  ['empty', () => fs.truncateSync(cache)],
  ['truncated', () => fs.truncateSync(cache, 100)],
  ['corrupt', () => fs.writeFileSync(cache, fs.readFileSync(cache).fill(0xff, 100))],
  ['writable by others', () => fs.chmodSync(cache, 0o666)],
  ['a FIFO', () => exec('sh', ['-c', 'rm "$0" && mkfifo "$0"', cache])],
])('a cache that is %s is replaced', (_, damage) => expectReplacedAfter(damage));

test.runIf(isRoot)("another user's cache is replaced", () =>
  expectReplacedAfter(() => fs.chownSync(cache, 1234, 1234)),
);

test.runIf(isRoot)("nothing is created in another user's directory", async () => {
  fs.chownSync(dir, 1234, 1234);
  expect(await run()).toBe('1');
  expect(fs.readdirSync(dir)).toEqual(['bundle.cjs']);
});

// A recursive mkdir never returns below /proc.
test.each(['/dev/null/code/get', '/proc/none/code/get'])('%s cannot be written', async (path) => {
  cache = path;
  expect(await run()).toBe('1');
});

test.each([
  ['get k', 'get'],
  ['--endpoints host:1 -o json set k v', 'set'],
  ['get --help', null],
  ['help get', null],
  ['--name a cluster status', 'cluster status'],
  ['cluster', null],
  ['cluster stats', null],
])('the fast command in "%s" is %s', (line, name) => {
  expect(findFastCommand(line.split(' '))?.name ?? null).toBe(name);
});
