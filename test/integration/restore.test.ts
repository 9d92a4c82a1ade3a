/** Interrupts both kinds of restore at each of their requests, and does what the command then advises. */

import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import BackupAbortRestore from '../../commands/backup/abort-restore.js';
import BackupRestore from '../../commands/backup/restore.js';
import BackupRestoreKeys from '../../commands/backup/restore-keys.js';
import BackupRestoreMetadata from '../../commands/backup/restore-metadata.js';
import Health from '../../commands/health.js';
import Status from '../../commands/status.js';
import { MAX_MEMBER_BYTES } from '../../src/api/limits.js';
import type { Command } from '../../src/api/request.js';
import type { Finding } from '../../src/api/status.js';
import type { Client } from '../../src/client/client.js';
import { RkvError } from '../../src/common/errors.js';
import { planPrune } from '../../src/tools/backup/prune.js';
import { type CommandResult, runCommand } from '../cli/support/run.js';
import { type LocalCluster, PROJECT, useSandbox, waitFor } from './support.js';

const LIST = Array.from({ length: 2100 }, (_, i) => `${i}`);
const library = (name: string): string =>
  `#!lua name=${name}\nredis.register_function('f', function() return '${name}' end)`;

const sandbox = useSandbox('all');
let cluster: LocalCluster;
let redis: Redis;
let other: Redis;
let file: string;

const address = (api: string): string => cluster.nodes[0]!.addresses[api]!;
const endpoints = () => ['--endpoints', address('grpc')];
const COMMANDS = {
  restore: BackupRestore,
  'restore-keys': BackupRestoreKeys,
  'restore-metadata': BackupRestoreMetadata,
  'abort-restore': BackupAbortRestore,
};
const commandNamed = (name?: string) => COMMANDS[name as keyof typeof COMMANDS];
/** Runs `rkv backup NAME ARGS`. */
const backup = (...[name, ...args]: string[]) =>
  runCommand(commandNamed(name), [...args, ...endpoints()]);
const full = (): string[] => ['restore', file];
const online = (existing: string, source = file): string[] => [
  'restore-keys',
  source,
  '--existing',
  existing,
];
const put = (key: string) =>
  fetch(`http://${address('http')}/v1/kv/${key}`, {
    method: 'PUT',
    body: 'put',
    headers: { 'idempotency-key': key },
  });

async function succeed(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await backup(...args);
  expect(code, stderr).toBe(0);
  return stdout;
}

async function unfinishedKinds(): Promise<string[]> {
  const metrics = await (await fetch(`http://${address('http')}/metrics`)).text();
  return metrics.match(/(?<=^rkv_restore_unfinished\{kind=")\w+(?=.* 1$)/gm) ?? [];
}

beforeAll(async () => {
  cluster = await sandbox.up(['-n', '1']);
  redis = new Redis(`redis://${address('redis')}`);
  other = redis.duplicate({ db: 5 });
  file = sandbox.path('backup.rkvb');
  await put('early');
  await redis
    .multi()
    .del('early')
    .set('user:1', 'old')
    .rpush('list', ...LIST)
    .exec();
  await other.set('user:2', 'old', 'EX', 3600);
  await redis.function('LOAD', library('original'));
  await sandbox.json(['backup', 'create', file, ...endpoints()]);
});

afterAll(() => {
  redis?.disconnect();
  other?.disconnect();
});

async function flushAndRenameLibrary(): Promise<void> {
  await redis.flushall();
  await redis.function('FLUSH');
  await redis.function('LOAD', library('renamed'));
}
beforeEach(flushAndRenameLibrary);

async function expectData(user: string): Promise<void> {
  expect([await redis.dbsize(), await other.dbsize()]).toEqual([2, 1]);
  expect([await redis.get('user:1'), await other.get('user:2')]).toEqual([user, 'old']);
  expect(await redis.lrange('list', 0, -1)).toEqual(LIST);
  expect(await other.ttl('user:2')).toBeGreaterThan(0);
}

const isWrite = ({ name, args }: Command): boolean =>
  [name, ...args.map(String)].some((word) => ['rkv.set', 'del', 'function|delete'].includes(word));

/**
 * Runs a restore that is cut off from the cluster at a step. Each write has two steps: losing the
 * request, and losing its reply.
 */
async function interrupt(step: number, [name, ...args]: readonly string[]): Promise<CommandResult> {
  let steps = 0;
  const sent: Promise<unknown>[] = [];
  const advance = (): void => {
    if (steps++ >= step) throw new RkvError('CANCELLED', 'cut off');
  };
  const guard =
    <Args extends unknown[], Result>(send: (...args: Args) => Promise<Result>) =>
    async (...values: Args): Promise<Result> => {
      advance();
      const reply = send(...values);
      sent.push(reply);
      return reply.finally(advance);
    };
  class Interrupted extends (commandNamed(name) as typeof BackupRestore) {
    protected override withClient<Result>(use: (client: Client) => Promise<Result>) {
      return super.withClient((client): Promise<Result> => {
        const { backup: api, users } = client.admin;
        const execute = client.execute.bind(client);
        client.execute = (request) => (isWrite(request) ? guard(execute) : execute)(request);
        api.startRestore = guard(api.startRestore);
        api.restoreChunk = guard(api.restoreChunk);
        api.finishRestore = guard(api.finishRestore);
        users.import = guard(users.import);
        return use(client).finally(() => Promise.allSettled(sent));
      });
    }
  }
  return runCommand(Interrupted, [...args, ...endpoints()]);
}

/** Returns the arguments of the command that a text suggests. */
const suggested = (text: string): string[] =>
  /rkv backup ((?:abort-)?restore[^)\n]*)/.exec(text)![1]!.replace('FILE', file).split(' ');

async function followAdvice({ stderr }: CommandResult, args: readonly string[]): Promise<void> {
  if (stderr.includes('the checkpoint may remain')) {
    expect((await backup(...suggested(stderr))).stderr).toMatch(/^$|no unfinished restore/);
    return;
  }
  expect(stderr).toMatch(/run the (same command|restore) again/);
  const rerun = await backup(...args);
  if (rerun.code !== 0) expect(rerun.stderr).toContain('nothing is left to do');
}

async function interruptAtEachStep(
  kind: 'full' | 'online',
  command: string[],
  user: string,
): Promise<void> {
  const args = [...command, '--functions', 'replace'];
  const reported = new Set<string>();
  // The first write only checks the user's rights.
  for (let step = 2, isDone = false; !isDone; step++) {
    await flushAndRenameLibrary();
    if (kind === 'online') await redis.set('user:1', 'new');
    const result = await interrupt(step, args);
    for (const each of await unfinishedKinds()) reported.add(each);
    if (kind === 'online') expect([0, LIST.length]).toContain(await redis.llen('list'));
    isDone = result.code === 0;
    if (!isDone) await followAdvice(result, args);
    await expectData(user);
    await expect.poll(() => redis.fcall('f', 0)).toBe('original');
    await expect.poll(unfinishedKinds).toEqual([]);
  }
  expect([...reported]).toEqual([kind]);
}

it('completes a full restore after an interruption at any step', () =>
  interruptAtEachStep('full', full(), 'old'));

it(
  'completes an online restore that keeps keys after an interruption at any step',
  { tags: ['nightly'] },
  () => interruptAtEachStep('online', online('keep'), 'new'),
);

it('completes an online restore that replaces keys after an interruption at any step', () =>
  interruptAtEachStep('online', online('replace'), 'old'));

it('refuses an online restore while another is unfinished, until the suggested abort', async () => {
  for (const args of [full(), online('replace')]) {
    await redis.flushall();
    await interrupt(3, args);
    const { code, stderr } = await backup(...online('keep'));
    expect(code).toBe(7);
    await succeed(...suggested(stderr));
    await succeed(...online('keep'));
    await expectData('old');
  }
});

const findings = async (): Promise<Finding[]> =>
  JSON.parse((await runCommand(Status, endpoints())).stdout).findings ?? [];
const findingOf = async (kind: Finding['kind']) =>
  (await findings()).find((it) => it.kind === kind);

it('reports an interrupted online restore, and copies that cluster only on request', {
  tags: ['nightly'],
}, async () => {
  await interrupt(13, online('keep'));
  expect(await runCommand(Health, endpoints())).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('degraded: an online restore is unfinished'),
  });
  const metrics = async () => (await fetch(`http://${address('http')}/metrics`)).text();
  const before = await metrics();
  expect(before).toContain('rkv_findings{kind="partly-restored",severity="critical"} 1');

  const warned = { code: 0, stderr: expect.stringContaining('may lack keys') };
  const partial = sandbox.path('partial.rkvb');
  for (const args of [
    ['backup', 'create', partial],
    ['export', sandbox.path('partial.ndjson')],
  ]) {
    const { code, stderr } = await cluster.rkv(...args);
    expect([code, existsSync(args.at(-1)!)]).toEqual([7, false]);
    expect(await cluster.rkv(...args, /add (--[a-z-]+)/.exec(stderr)![1]!)).toMatchObject(warned);
  }
  expect(await metrics()).toContain(/^rkv_backup_last_completed.*/m.exec(before)![0]);
  expect(await sandbox.rkv(['backup', 'verify', partial])).toMatchObject(warned);
  expect(await planPrune([file, partial], 1, Infinity)).toContainEqual({
    file,
    action: 'keep',
    reason: 'recent',
  });

  await succeed(...suggested((await findingOf('partly-restored'))!.remedy.split('`')[1]!));
  expect(await metrics()).toContain('rkv_findings{kind="partly-restored",severity="critical"} 0');
  expect(await backup(...online('keep', partial))).toMatchObject(warned);
  expect(await cluster.rkv('backup', 'create', partial, '--force')).toMatchObject({ code: 0 });
});

it('reports an interrupted full restore, until the suggested abort', async () => {
  await interrupt(3, full());
  expect(await runCommand(Health, endpoints())).toMatchObject({
    code: 5,
    stdout: expect.stringContaining('unavailable: the restore'),
  });
  await succeed(...suggested((await findingOf('restore-unfinished'))!.remedy.split('`')[1]!));
  expect(await findingOf('restore-unfinished')).toBeUndefined();
});

it('starts an online restore over after a second FLUSHALL', async () => {
  const args = online('keep');
  await interrupt(13, args);
  expect(await redis.llen('list')).toBe(LIST.length);
  await redis.flushall();
  await succeed(...args);
  await expectData('old');
});

it('applies a repeated request if, and only if, the restored data lacks it', async () => {
  await put('late');
  await redis.flushall();
  await succeed(...full(), '--functions', 'keep');
  for (const key of ['early', 'late']) expect((await put(key)).ok).toBe(true);
  expect(await redis.mget('early', 'late')).toEqual([null, 'put']);
});

it('keeps a renamed library, and says how to replace it', async () => {
  const { code, stdout: report, stderr } = await backup(...full());
  expect([code, stderr]).toEqual([7, expect.stringContaining("'original' was not loaded")]);
  expect(await redis.fcall('f', 0)).toBe('renamed');
  await redis.set('user:1', 'new');
  expect(await succeed(...suggested(report))).toContain('added original; deleted renamed');
  await expect.poll(() => redis.fcall('f', 0)).toBe('original');
  await expectData('new');
});

it('undoes a FLUSHALL by the guide, although a client has written since', async () => {
  await redis.set('user:1', 'new');
  expect(await backup(...full())).toMatchObject({
    code: 7,
    stderr: expect.stringContaining('rkv backup restore-keys SOURCE --existing keep'),
  });
  const guide = readFileSync(join(PROJECT, 'docs/guide/backup.md'), 'utf8');
  const [dryRun, keep, replace] = guide
    .match(/rkv backup restore-keys FILE.*?(?= 2>>|$)/gm)!
    .map(suggested);
  expect(await backup(...dryRun!)).toMatchObject({
    stdout: expect.stringContaining('2 created, 0 replaced, 1 kept'),
    stderr: 'existing key "user:1" in database 0\n',
  });
  expect(await redis.dbsize()).toBe(1);
  await succeed(...keep!);
  await expectData('new');
  expect((await backup(...replace!, '--key', 'typo')).stderr).toContain("no key 'typo'");
  expect(await succeed(...replace!)).toContain('0 created, 1 replaced');
  await expectData('old');
});

it('verifies a pipe before it writes to a serving cluster', async () => {
  const args = ['backup', ...online('keep', '-'), ...endpoints()];
  const input = readFileSync(file);
  expect(await sandbox.rkv(args, { input: input.subarray(0, -1) })).toMatchObject({ code: 8 });
  expect(await redis.dbsize()).toBe(0);
  expect(await sandbox.json(args, { input })).toMatchObject({ restore: { keys: { created: 3 } } });
  await expectData('old');
});

it('restores the largest member online', { tags: ['nightly'] }, async () => {
  const member = Buffer.alloc(MAX_MEMBER_BYTES, 'm');
  await redis.zadd('jobs', 7, member);
  await sandbox.json(['backup', 'create', 'large', ...endpoints()]);
  await redis.del('jobs');
  await succeed(...online('keep', sandbox.path('large')));
  expect(await redis.zscore('jobs', member)).toBe('7');
});

it("judges expiry by the cluster's clock, although that of the CLI is a day ahead", async () => {
  const now = Date.now;
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 86_400_000);
  await succeed(...online('keep')).finally(() => clock.mockRestore());
  await expectData('old');
});

const notifications = async () =>
  ((await redis.config('GET', 'notify-keyspace-events')) as string[])[1];

it('brings back the settings that do not depend on machines, and reports the others', async () => {
  const saved = sandbox.path('settings.rkvb');
  await redis.config('SET', 'notify-keyspace-events', 'Ex', 'maxclients', '500');
  await sandbox.json(['backup', 'create', saved, ...endpoints()]);
  await redis.config('SET', 'notify-keyspace-events', '', 'maxclients', '600');
  const advice = await succeed('restore', saved, '--no-settings');
  expect(await notifications()).toBe('');
  expect(advice).toContain('restore-metadata FILE --settings');
  await succeed('restore-metadata', saved, '--settings');
  expect(await notifications()).toBe('xE');

  await redis.config('SET', 'notify-keyspace-events', '');
  const report = await succeed('restore', saved);
  expect(report).toMatch(
    /settings: restored notifyKeyspaceEvents=\w+\n.*skipped maxConnections=500/,
  );
  expect(await notifications()).toBe('xE');
  expect(await redis.config('GET', 'maxclients')).toEqual(['maxclients', '600']);
});

it.each([
  ['a flush inside MULTI', 'FLUSHALL', 'follows a FLUSHALL'],
  ['a mass deletion', 'DEL a b', 'fell from 2 to 0'],
])('restores the settings from an archive, and needs --at after %s', async (_, loss, doubt) => {
  const [name = '', ...keys] = loss.split(' ');
  const archive = sandbox.path(`archive-${name}`);
  await redis.mset('a', 1, 'b', 2);
  const archiver = sandbox.start(['backup', 'follow', archive, ...endpoints()]);
  const closed = once(archiver, 'close');
  await waitFor('the full backup', () => existsSync(join(archive, 'chain-000001/full.stored')));
  await redis.config('SET', 'notify-keyspace-events', 'Kg');
  await redis
    .multi()
    .call(name, ...keys)
    .exec();
  archiver.kill('SIGTERM');
  await closed;
  await redis.config('SET', 'notify-keyspace-events', '');
  expect(await backup('restore', archive)).toMatchObject({
    code: 7,
    stderr: expect.stringContaining(doubt),
  });
  expect(await notifications()).toBe('');
  await succeed('restore', archive, '--at', 'latest');
  expect(await notifications()).toBe('gK');
});

// Last, because access control cannot be turned off.
it('revives a deleted user only on request', async () => {
  const password = 'the-password';
  await redis.acl('SETUSER', 'admin', 'on', `>${password}`, '~*', '&*', '+@all');
  redis.disconnect();
  other.disconnect();
  redis = redis.duplicate({ username: 'admin', password });
  vi.stubEnv('RKV_PASSWORD', password);
  onTestFinished(() => void vi.unstubAllEnvs());
  await redis.acl('SETUSER', 'former', 'on', `>${password}`);
  await redis.set('a', 1);
  await sandbox.json(['backup', 'create', file, '--force', ...endpoints()], {
    env: { RKV_PASSWORD: password },
  });
  for (const [args, expected] of [
    [full(), 7],
    [[...full(), '--no-add-users'], 0],
    [online('keep'), 0],
  ] as const) {
    await redis.acl('DELUSER', 'former');
    await redis.flushall();
    const { code, stdout: report } = await backup(...args);
    expect(code).toBe(expected);
    expect(await redis.acl('USERS')).toEqual(['admin']);
    await succeed(...suggested(report));
    expect(await redis.acl('USERS')).toEqual(['admin', 'former']);
  }
  const args = [...full(), '--add-users'];
  for (let step = 0, isDone = false; !isDone; step++) {
    await redis.acl('DELUSER', 'former');
    await redis.flushall();
    const result = await interrupt(step, args);
    isDone = result.code === 0;
    if (!isDone) await followAdvice(result, args);
    expect([await redis.get('a'), await redis.acl('USERS')]).toEqual(['1', ['admin', 'former']]);
  }
});
