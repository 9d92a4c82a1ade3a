/**
 * Restores the points of an archive with the CLI. The tests build on each other.
 *
 * @module-tag nightly
 */
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, truncateSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { formatPointId } from '../../src/tools/archive/point-id.js';
import {
  digestBackup,
  RECORDING_ENV,
  type Recording,
  recordArchive,
} from '../tools/archive/recording.js';
import { useSandbox } from './support.js';

const sandbox = useSandbox('all');
let endpoint: string;
let client: Client;
let recording: Recording;
/** The ID of the last point before the flushes. */
let id: string;

beforeAll(async () => {
  // Smaller than the pages into which a replay loads the full backup. The fixture's are larger.
  Object.assign(sandbox.env, RECORDING_ENV, { RKV_PAGE_BYTES: '64' });
  const { nodes } = await sandbox.up(['-n', '1', '--shards', '1']);
  endpoint = nodes[0]!.addresses.grpc!;
  client = await connect({ endpoints: [endpoint], timeoutMs: 60_000 });
  recording = await recordArchive(client, sandbox.path('archive'));
  id = formatPointId(recording.twoShards.point);
  mkdirSync(sandbox.path('scratch'));
});
afterAll(() => client.close());
afterEach(() => expect(readdirSync(sandbox.path('scratch'))).toEqual([]));

const backup = (words: string, to = endpoint): string[] =>
  `backup ${words} --scratch-dir scratch --endpoints ${to}`.split(' ');
const restore = (words: string, to = endpoint): string[] => backup(`restore ${words}`, to);
const failure = (code: number, text: string) => ({ code, stderr: expect.stringContaining(text) });

it("saves a point without a cluster, with the contents of the cluster's own backup", async () => {
  const time = new Date(recording.twoShards.point.time).toISOString();
  const args = restore(`archive --at ${time} --to-file saved`, '127.0.0.1:1');
  expect(await sandbox.json(args)).toMatchObject({
    file: 'saved',
    createdAt: time,
    point: { id, time, expiredKeys: 0, warnings: [] },
  });
  const { digest } = await digestBackup((write) => write(readFileSync(sandbox.path('saved'))));
  expect(digest).toBe(recording.twoShards.digest);
});

it('refuses a file, an unknown point and a cluster with keys before any replay', async () => {
  for (const [words, code, text] of [
    [`saved --at ${id}`, 2, '--at needs an archive'],
    ['archive --at 2020-01-01T00:00Z', 1, 'pass --at c1p0'],
    [`archive --at ${id}`, 7, 'database 0 has keys'],
  ] as const) {
    const result = await sandbox.rkv(restore(words));
    expect(result).toMatchObject(failure(code, text));
    expect(result.stderr).not.toContain('replaying');
  }
});

it('needs --at after a flush, and names a point that has the keys', async () => {
  for (const words of ['restore archive --to-file flushed', 'restore-metadata archive --settings'])
    expect(await sandbox.rkv(backup(words))).toMatchObject(failure(7, 'pass --at latest'));
  const dryRun = 'restore-keys archive --existing keep --dry-run';
  const { code, stderr } = await sandbox.rkv(backup(dryRun));
  expect(code).toBe(7);
  const { stdout } = await sandbox.rkv(backup(`${dryRun} --at latest`));
  expect(stdout).toContain(`point: ${formatPointId(recording.flushAll.point)} (`);
  const [, advice] = /follows a FLUSHALL .*? pass (--at \w+)/.exec(stderr)!;
  await sandbox.json(
    backup(`restore-keys archive ${advice} --existing keep --prefix logged:part:`),
  );
  expect(await client.count()).toBe(1 + 7);
});

it('lists the changes to a key, and advises a restore that brings it back', async () => {
  const list = (words: string) => `backup list archive ${words}`.split(' ');
  const key = 'logged:hash';
  const { stdout } = await sandbox.rkv(list(`--key ${key} --database 0 --limit 1`));
  const [, advice] = /: rkv backup (restore-keys .*)/.exec(stdout)!;
  await sandbox.json(backup(advice!));
  expect(await client.call('HLEN', [key])).toBe(298);
  const hex = Buffer.from('logged:part:0').toString('hex');
  expect(await sandbox.json(list(`--prefix ${hex} --hex --database 0`))).toMatchObject({
    changes: [{ change: 'flush' }, { change: 'delete' }, { change: 'write', key: 'logged:part:0' }],
    stoppedBy: null,
  });
  expect(await sandbox.rkv(list('--limit 5'))).toMatchObject(failure(2, 'requires --key'));
});

it('cleans up after a signal, and resumes the same point', async () => {
  await client.call('FLUSHALL', []);
  const child = sandbox.start(restore(`archive --at ${id}`));
  let stderr = '';
  child.stderr?.on('data', (text) => (stderr += text));
  const closed = once(child, 'close');
  while ((await client.admin.backup.getRestore()) === null) expect(child.exitCode).toBeNull();
  child.kill('SIGTERM');
  expect(await closed).toEqual([143, null]);
  expect(stderr).toContain(`again with --at ${id}`);
  expect(await sandbox.rkv(restore('archive --at latest'))).toMatchObject(
    failure(7, 'is unfinished'),
  );

  expect(await sandbox.json(restore(`archive --at ${id}`))).toMatchObject({
    keys: recording.twoShards.keys,
    point: { id },
  });
  expect(await client.admin.backup.getRestore()).toMatchObject({ id: 1, phase: 'finished' });
  expect(await client.call('LLEN', ['full:copy'], { database: 9 })).toBe(3004);
  expect(await client.call('FCALL', ['full', '0'])).toBe(1);
});

it('verifies an archive, and saves nothing from a damaged one', async () => {
  expect(await sandbox.json(['backup', 'verify', 'archive'])).toMatchObject({
    chains: [{ first: { id: 'c1p0' }, last: { id: formatPointId(recording.flushAll.point) } }],
  });
  truncateSync(sandbox.path('archive/chain-000001/full.rkvb'), 5000);
  const damaged = failure(8, 'no point that can be restored');
  expect(await sandbox.rkv(['backup', 'verify', 'archive'])).toMatchObject(damaged);
  expect(await sandbox.rkv(restore('archive --at latest --to-file partial'))).toMatchObject(
    damaged,
  );
  expect(readdirSync(sandbox.path()).filter((name) => name.startsWith('partial'))).toEqual([]);
  truncateSync(sandbox.path('archive/chain-000001/0000000001.rkvs'), 10);
  expect(await sandbox.rkv(['backup', 'list', 'archive', '--key', 'full:hash'])).toMatchObject({
    code: 8,
    stdout: expect.stringContaining('0000000001.rkvs is damaged'),
  });
});
