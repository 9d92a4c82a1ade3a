/** Restores one shard's real chunks into a keyspace in memory, with clients and crashes between the requests. */
import { randomUUID } from 'node:crypto';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { RESTORE_PROGRESS_KEY } from '../../../src/api/backup.js';
import type { Command } from '../../../src/api/request.js';
import { readChunks } from '../../../src/cluster/backup/read-chunks.js';
import { runToEnd } from '../../../src/common/steps.js';
import { decodeExec, EXEC, encodeExec } from '../../../src/kv/commands/transaction.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { createBackup } from '../../../src/tools/backup/backup.js';
import { IndexedBackup, type KeySelection } from '../../../src/tools/backup/indexed-backup.js';
import { LibraryRestore } from '../../../src/tools/backup/libraries.js';
import { type OnlineOptions, OnlineRestore } from '../../../src/tools/backup/online-restore.js';
import { abortOnlineRestore } from '../../../src/tools/backup/restore-progress.js';
import { SeekableFile } from '../../../src/tools/migrate/seekable-file.js';
import { at, command, Driver, show } from '../../kv/driver.js';
import { MemoryKeyspace, type Token } from '../../kv/support/memory-keyspace.js';

const WALL_OFFSET_MS = 70_000;
const numbers = (length: number) => Array.from({ length }, (_, i) => i);
/** Two of these need a staging key. */
const LARGE = Buffer.alloc(600_000, 'x');

let source: Driver;
let keyspace: MemoryKeyspace;
const target = { execute: async (request: Command) => keyspace.execute(request) };

function resetTarget(): void {
  keyspace = new MemoryKeyspace(4096);
  keyspace.now = at(source.time + WALL_OFFSET_MS);
}

beforeEach(async () => {
  source = await Driver.open();
  resetTarget();
});

async function backUp(selection: Partial<KeySelection> = {}): Promise<IndexedBackup> {
  const view = await source.node.openKeyView();
  const { shard: group, range } = source.state.descriptor;
  const chunks = readChunks(view, [{ group, range }]);
  const manifest = { id: 'ab', wallOffsetMs: WALL_OFFSET_MS, keys: source.state.counts().keys };
  const cluster = {
    open: async () => ({ manifest, nodes: [1] }),
    read: async ({ index }: { index: number }) => stored[index] ?? null,
    release: () => view.close(),
  };
  const stored: Buffer[] = [];
  for await (const chunk of chunks) stored.push(chunk);
  const file = SeekableFile.temporary();
  onTestFinished(() => file.close());
  await createBackup(cluster as never, async (bytes) => file.append(bytes), { timeoutMs: 0 });
  return IndexedBackup.open(file, 'file', { database: null, prefix: '', ...selection });
}

interface Options extends Partial<OnlineOptions> {
  /** Runs before each request after the start, with the number of earlier ones. */
  readonly before?: (index: number, request: Command) => unknown;
}

async function restore(
  backup: IndexedBackup,
  { before = () => undefined, ...options }: Options = {},
) {
  let index: number | null = null;
  const execute = async (request: Command) => {
    if (index !== null) await before(index++, request);
    return keyspace.execute(request);
  };
  const defaults = { existing: 'keep', isDryRun: false, now: () => keyspace.now } as const;
  const started = await OnlineRestore.start({ execute }, backup, { ...defaults, ...options });
  index = 0;
  const result = await started.run();
  await started.finish();
  return { ...result, requests: index };
}

async function expectSame(name: string, ...args: Token[]): Promise<void> {
  const isSame =
    show(keyspace.execute(command(name, ...args))) === (await source.read(name, ...args));
  expect(isSame, `${name} ${args.join(' ')}`).toBe(true);
}

it('restores every type from interleaved chunks, with its order and its times', async () => {
  // The chunks of these two buckets alternate in the file.
  const tags = numbers(200).filter((tag) => keyBucket(Buffer.from(`${tag}`)) % 32 === 1);
  const lists = tags.slice(0, 2).flatMap((tag) => [`{${tag}}a`, `{${tag}}b\xff`]);
  expect(new Set(lists.map((key) => keyBucket(Buffer.from(key)))).size).toBe(2);
  for (const key of lists) await source.write('rpush', key, key, ...numbers(2100));
  await source.write('pexpire', lists[0]!, 4000);
  await source.write('set', 'string', '\0\xff', 'PX', 5000);
  await source.write('hset', 'hash', ...numbers(2400));
  await source.write('hset', 'ordered', 'z', 1, 'a', 2, 'm', 3);
  await source.write('hpexpire', 'ordered', 3000, 'FIELDS', 1, 'a');
  await source.write('sadd', 'set', ...numbers(1100));
  await source.write('sadd', 'small set', 2, 1, 'z', 'a');
  await source.write('zadd', 'zset', '-inf', 'low', 0.1, 'tenth', ...numbers(2400));
  await source.write('append', 'text', LARGE);
  await source.write('setbit', 'sparse', 4e8, 1);
  await source.write('setbit', 'sparse', 2 ** 32 - 1, 0);
  await source.write('xgroup|create', 'empty', 'g', 0, 'MKSTREAM');
  await source.write(
    'eval',
    "for i = 1, 2100 do redis.call('xadd', KEYS[1], i, 'f', i) end",
    1,
    'stream',
  );
  for (const group of ['1:g', 'h']) {
    await source.write('xgroup|create', 'stream', group, 0);
    await source.write('xreadgroup', 'GROUP', group, 'c:', 'COUNT', 5, 'STREAMS', 'stream', '>');
  }
  await source.write('xgroup|createconsumer', 'stream', 'h', 'idle');
  await source.write('xdel', 'stream', 3, 2100);
  source.time += 1000;
  keyspace.advance(1000);

  expect(await restore(await backUp())).toMatchObject({ created: 14 });
  expect(keyspace.keys()).toHaveLength(14);
  for (const key of keyspace.keys()) await expectSame('pttl', key);
  for (const key of [...lists, 'string', 'hash', 'set', 'small set', 'zset', 'text', 'empty'])
    await expectSame('dump', key);
  for (const read of [
    'hgetall ordered',
    'hpttl ordered FIELDS 2 a z',
    'strlen sparse',
    'bitpos sparse 1',
    'xrange stream - +',
    'xinfo|stream stream',
    'xinfo|groups stream',
    'xpending stream 1:g - + 10',
  ])
    await expectSame(...(read.split(' ') as [string]));
});

it('counts in a dry run what it then does, and only to the selected keys', async () => {
  await source.write('mset', 'user:1', 'old', 'user:2', 'old', 'other', 'old');
  await source.send({ ...command('set', 'user:3', 'old'), database: 3 });
  keyspace.run('mset', 'user:1', 'new', 'user:9', 'new');
  const backup = await backUp({ prefix: 'user:', database: 0 });
  const { revision } = keyspace;
  const listed: string[] = [];
  const dryRun = { isDryRun: true, onExisting: (key: string) => listed.push(key) };
  expect(await restore(backup, dryRun)).toMatchObject({ created: 1, kept: 1 });
  expect([keyspace.revision, listed]).toEqual([revision, ['key "user:1" in database 0']]);
  expect(await restore(backup)).toMatchObject({ created: 1, kept: 1 });
  expect(keyspace.run('mget', 'user:1', 'user:2', 'other')).toEqual(['new', 'old', null]);
  expect(await restore(await backUp(), { existing: 'replace' })).toMatchObject({
    created: 2,
    replaced: 2,
  });
  expect(keyspace.run('mget', 'user:1', 'user:3', 'user:9')).toEqual(['old', null, 'new']);
  await expect(restore(await backUp({ prefix: 'user:*' }))).rejects.toMatchObject({
    code: 'NOT_FOUND',
  });
});

it('replaces nothing with an expired value, a lock or an old checkpoint', async () => {
  await source.write('set', 'brief', 'old', 'PX', 10);
  await source.write('hset', 'fields', 'f', 'old');
  await source.write('hpexpire', 'fields', 10, 'FIELDS', 1, 'f');
  await source.write('set', 'lock:job', `${randomUUID()} host`, 'PX', 60_000);
  await source.write('set', 'lock:gate', 'old', 'PX', 60_000);
  await source.write('set', RESTORE_PROGRESS_KEY, 'old');
  const keys = ['brief', 'fields', 'lock:job', 'lock:gate'];
  for (const key of keys) keyspace.run('set', key, 'new');
  keyspace.advance(10);
  expect(await restore(await backUp(), { existing: 'replace' })).toMatchObject({
    created: 0,
    replaced: 1,
    expired: 2,
    locks: 1,
  });
  expect(keyspace.run('mget', ...keys)).toEqual(['new', 'new', 'new', 'old']);
});

it('stages a hash with an expiring field, and notices if the copy is deleted', async () => {
  await source.write('hset', 'hash', 'brief', 1, 'a', LARGE, 'b', LARGE);
  await source.write('hpexpire', 'hash', 3000, 'FIELDS', 1, 'brief');
  const backup = await backUp();
  const before = () => {
    const [staging = ''] = keyspace.keys().filter((key) => key.startsWith('rkv-import:'));
    if (keyspace.run('hexists', staging, 'brief') === 1) keyspace.run('del', staging);
  };
  await expect(restore(backup, { before })).rejects.toThrow('partial copy was deleted');
  await restore(backup);
  await expectSame('hpttl', 'hash', 'FIELDS', 3, 'brief', 'a', 'b');
});

it('replaces nothing with a value that expires while it is staged', async () => {
  await source.write('rpush', 'list', LARGE, LARGE);
  await source.write('pexpire', 'list', 10);
  keyspace.run('set', 'list', 'new');
  const result = await restore(await backUp(), {
    existing: 'replace',
    before: () => keyspace.advance(10),
  });
  expect(result).toMatchObject({ expired: 1, replaced: 0 });
  expect([keyspace.keys(), keyspace.run('get', 'list')]).toEqual([['list'], 'new']);
});

describe('between any two requests', () => {
  const KEYS = ['{t}a', '{t}b', '{t}large', '{t}z'];
  const lengths = () => KEYS.map((key) => keyspace.run('llen', key));
  let backup: IndexedBackup;
  let steps: number[];

  beforeEach(async () => {
    for (const key of KEYS)
      await source.write('rpush', key, ...(key === '{t}large' ? [LARGE, LARGE] : [1, 2]));
    backup = await backUp();
    steps = numbers((await restore(backup)).requests);
    expect(steps.length).toBeGreaterThan(10);
  });

  it.each(['keep', 'replace'] as const)(
    '%s survives a crash, and undoes no later write',
    async (existing) => {
      for (const step of steps)
        for (const delivery of ['before the rerun', 'during the rerun']) {
          resetTarget();
          const lost: Command[] = [];
          const crash = (index: number, request: Command) => {
            if (index >= step && lost.push(request)) throw new Error('killed');
          };
          await expect(restore(backup, { existing, before: crash })).rejects.toThrow('killed');
          const deliver = () => keyspace.execute(lost[0]!);
          // The last request follows the report, after which there is no rerun.
          if (delivery === 'before the rerun' && step !== steps.at(-1)) deliver();
          // A worker drains the queues that are back. They must not be filled again.
          const expected = lengths().map((length) => 2 - Number(length));
          expect(expected).not.toContain(1);
          keyspace.run('del', ...KEYS);
          const result = await restore(backup, {
            existing,
            before: (index) => index === 0 && deliver(),
          });
          expect([result.created, lengths()]).toEqual([KEYS.length, expected]);
          expect(keyspace.keys().filter((key) => !KEYS.includes(key))).toEqual([]);
        }
    },
  );

  it.each([
    ['keep', '{t}b'],
    ['replace', '{t}b'],
    ['keep', '{t}large'],
    ['replace', '{t}large'],
  ] as const)(
    '%s skips no key after a failed command for %s and a crash',
    async (existing, key) => {
      resetTarget();
      if (existing === 'replace') keyspace.run('rpush', key, 'mine');
      const previous = keyspace.run('lrange', key, 0, -1);
      const writesKey = ({ name, args }: Command) =>
        name !== 'del' && args.some((arg) => Buffer.from(key).equals(arg));
      let hasFailed = false;
      const execute = async (request: Command) => {
        if (hasFailed) throw new Error('killed');
        if (request.name !== EXEC) return keyspace.execute(request);
        const batch = runToEnd(decodeExec(request.args));
        hasFailed = batch.commands.some(writesKey);
        const commands = batch.commands.map((each) =>
          writesKey(each) ? command('incrby', key, 'x') : each,
        );
        return keyspace.execute(encodeExec({ ...batch, commands }, 0));
      };
      const options = { existing, isDryRun: false, now: () => keyspace.now };
      const first = await OnlineRestore.start({ execute }, backup, options);
      await expect(first.run()).rejects.toThrow();
      expect(keyspace.run('lrange', key, 0, -1)).toEqual(previous);
      await restore(backup, { existing });
      expect([keyspace.keys(), lengths()]).toEqual([KEYS, [2, 2, 2, 2]]);
    },
  );

  it("keep does not overwrite a client's write", async () => {
    for (const step of steps) {
      resetTarget();
      const written = KEYS.slice(1);
      const before = (index: number) =>
        index === step && written.map((key) => keyspace.run('rpush', key, 'mine'));
      await restore(backup, { before });
      for (const key of written) expect(keyspace.run('lindex', key, -1)).toBe('mine');
      expect(keyspace.keys()).toEqual(KEYS);
    }
  });

  it('a second flush fails the restore, and the rerun starts over', async () => {
    for (const step of steps) {
      resetTarget();
      const before = (index: number) => index === step && keyspace.run('del', ...keyspace.keys());
      await expect(restore(backup, { before })).rejects.toMatchObject({ code: 'CONFLICT' });
      await restore(backup);
      expect(lengths()).toEqual([2, 2, 2, 2]);
    }
  });

  it('deleting the staging key neither truncates nor deletes the key', async () => {
    let failures = 0;
    for (const step of steps) {
      resetTarget();
      keyspace.run('rpush', '{t}large', 1, 2, 3);
      const staging = () => keyspace.keys().find((key) => key.startsWith('rkv-import:')) ?? '';
      const before = (index: number) => index === step && keyspace.run('del', staging());
      await restore(backup, { existing: 'replace', before }).catch(() => {
        failures++;
        expect(keyspace.run('llen', '{t}large')).toBe(3);
        return restore(backup, { existing: 'replace' });
      });
      expect(lengths()).toEqual([2, 2, 2, 2]);
    }
    expect(failures).toBeGreaterThan(1);
  });

  it('other options are refused until an abort, which stops the restore', async () => {
    const before = async (index: number) => {
      if (index > 0) return;
      await expect(restore(backup, { existing: 'replace' })).rejects.toThrow(
        'backup ab with --existing keep is unfinished',
      );
      expect(await abortOnlineRestore(target)).toBe(true);
    };
    await expect(restore(backup, { before })).rejects.toThrow('aborted');
    expect(await abortOnlineRestore(target)).toBe(false);
  });
});

describe('function libraries', () => {
  /** `a:fg` is library `a` with the functions `f` and `g`. */
  const code = (spec: string, reply: string): string =>
    [
      `#!lua name=${spec[0]}`,
      ...[...spec.slice(2)].map(
        (name) => `redis.register_function('${name}', function() return '${reply}' end)`,
      ),
    ].join('\n');

  it.each([
    ['keep', 'a:f b:g', 'a:f', 'new old', { added: ['b'], skipped: ['a'] }],
    ['update', 'a:f b:g', 'a:g b:f', 'old old', { replaced: ['a', 'b'], deleted: [] }],
    ['update', 'a:f b:g', 'c:F', 'new old', { added: ['b'], skipped: ['a'] }],
    ['update', 'a:f b:g', 'a:g c:f', 'new new', { skipped: ['a', 'b'] }],
    ['replace', 'a:f b:g', 'c:fg', 'old old', { added: ['a', 'b'], deleted: ['c'] }],
  ] as const)('%s restores %s over %s', async (policy, old, current, replies, report) => {
    for (const spec of old.split(' ')) await source.write('function|load', code(spec, 'old'));
    for (const spec of current.split(' ')) keyspace.run('function|load', code(spec, 'new'));
    const libraries = new LibraryRestore(target, policy);
    await libraries.plan((await backUp()).libraries);
    await libraries.load();
    expect(libraries.report).toMatchObject(report);
    const listing = JSON.stringify(keyspace.run('function|list', 'WITHCODE'));
    const replyOf = (name: string) =>
      new RegExp(`'${name}', function.. return '(\\w+)`, 'i').exec(listing)?.[1];
    expect(`${replyOf('f')} ${replyOf('g')}`).toBe(replies);
  });
});
