/** A wrong or hostile file is refused within a small heap and little CPU time. Exceeding either kills the process. */
import { truncate, writeFile } from 'node:fs/promises';
import { beforeAll, expect, it } from 'vitest';
import { MAX_TXN_ITEMS } from '../../src/api/limits.js';
import { reserveBasePort, useSandbox } from './support.js';

const sandbox = useSandbox('all');
const env = { NODE_OPTIONS: '--max-old-space-size=160' };
/** The kernel counts CPU time, so a busy machine does not matter. */
const wrapper = process.platform === 'win32' ? [] : ['sh', '-c', 'ulimit -t 10; exec "$@"', 'sh'];
/** No command gets as far as connecting. */
const NO_CLUSTER = ['--cluster', 'none'];

beforeAll(async () => {
  await writeFile(sandbox.path('huge'), '');
  await truncate(sandbox.path('huge'), 700 * 1024 * 1024);
  await writeFile(sandbox.path('huger'), '');
  await truncate(sandbox.path('huger'), 1024 * 1024 * 1024 + 1);
  await writeFile(sandbox.path('brackets'), '['.repeat(8 * 1024 * 1024));
});

it.each([
  [['cluster', 'up', '-f', 'huge'], '1048576 bytes for a configuration file'],
  [['user', 'add', 'a', '--new-password-file', 'huge', ...NO_CLUSTER], 'for a password file'],
  [['verify', 'huge'], 'for a line of a history'],
  [['verify', 'huger'], '1073741824 bytes for a history'],
  [['verify', 'brackets'], '32 levels of nesting'],
  [['recover', 'apply', 'huge'], '268435456 bytes for a recovery plan'],
  [['recover', 'apply', 'brackets'], '32 levels of nesting for a recovery plan'],
  [['get', 'k', '--endpoints', '127.0.0.1:1', '--cacert', 'huge'], 'bytes for a PEM file'],
])('refuses %j', async (args, message) => {
  const result = await sandbox.rkv(args, { env, wrapper });
  expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
});

it('does not take an empty RKV_CACERT for plaintext', async () => {
  const args = ['get', 'k', '--endpoints', `127.0.0.1:${await reserveBasePort()}`];
  const result = await sandbox.rkv(args, { env: { RKV_CACERT: '' } });
  expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining('RKV_CACERT is empty') });
});

const puts = (count: number) => ({
  success: Array.from({ length: count }, (_, i) => ({
    op: 'put',
    key: `k${i}`,
    value: 'v',
    ttlMs: 5,
  })),
});
const aliasBomb = (): string =>
  Array.from(
    { length: 20 },
    (_, i) => `k${i}: &a${i} [${i ? `*a${i - 1}, `.repeat(9) : 'x'}]`,
  ).join('\n');

it.each<[string, () => string, string]>([
  ['300,000 items', () => JSON.stringify(puts(300_000)), '500000 tokens'],
  ['brackets', () => '['.repeat(8 * 1024 * 1024), '32 levels of nesting'],
  ['a million errors', () => `"${'\\q'.repeat(1_000_000)}"`, 'Invalid escape sequence'],
  ['aliases of aliases', aliasBomb, 'aliases expanded'],
])('refuses a transaction with %s', async (_, input, message) => {
  const result = await sandbox.rkv(['txn', ...NO_CLUSTER], { env, wrapper, input: input() });
  expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
});

const largePut = (key: string) => ({ op: 'put', key, value: 'a "b"\n'.repeat(900_000) });

it.each<[string, () => string]>([
  ['the most items, as indented JSON', () => JSON.stringify(puts(MAX_TXN_ITEMS), null, 2)],
  ['16 MB of strings', () => JSON.stringify({ success: [largePut('a'), largePut('b')] })],
])('reads a transaction with %s', async (_, input) => {
  const result = await sandbox.rkv(['txn', ...NO_CLUSTER], { env, wrapper, input: input() });
  expect(result).toMatchObject({ code: 3, stderr: expect.stringContaining("'none'") });
});
