/**
 * This build reads what every earlier release wrote, and refuses formats that it does not know. See
 * docs/compatibility.md. If a test fails, fix the reader: the fixtures of a release never change.
 */

import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { SEARCH_CLUSTER_VERSION } from '../../src/api/cluster-versions.js';
import { connect } from '../../src/client/connect.js';
import { crc32 } from '../../src/common/checksum.js';
import {
  ADMIN,
  type Expected,
  FIXTURES,
  openClient,
  openRedis,
  query,
  serveAt,
  WATCHED_PREFIX,
} from './fixture.js';
import { type Running, waitUntilReady } from './serve.js';
import { useSandbox, waitFor } from './support.js';

const PHASES = ['stored', 'logged'];

/** Its data directory and its backup have older formats. */
const FIRST_CANDIDATE = '1.0.0-rc.1';
/** The cluster versions of the other release candidates. Only the backups of a candidate are still read. */
const CANDIDATE_VERSIONS: Record<string, number> = {
  '1.0.0-rc.2': 9,
  '1.0.0-rc.3': 10,
  '1.0.0-rc.4': 11,
  '1.0.0-rc.5': 12,
};
/** The last development build of cluster version 14, which stores indexes in another format. */
const VERSION_14_BUILD = '21acf89e';
const DATA_FORMAT = 10;
/** The release whose fixture is changed to look like a format that this build does not know. */
const NEWEST_FIXTURE = '1.1.0';

const sandbox = useSandbox('each');

const expectedOf = (release: string): Expected =>
  JSON.parse(readFileSync(join(FIXTURES, release, 'expected.json'), 'utf8'));

function unpack(release: string): string {
  execFileSync('tar', ['-xzf', join(FIXTURES, release, 'data.tar.gz'), '-C', sandbox.path()]);
  return sandbox.path('data');
}

function serve(dataDir: string, now = Date.now()): Promise<Running> {
  const { args, env } = serveAt(dataDir, now);
  // The newer fixtures are compressed, and a build without a compiler must read them too.
  return waitUntilReady(sandbox.start(args, { env: { ...env, RKV_ALLOW_STOCK_LEVELDB: 'true' } }));
}

async function adminClient({ grpc }: Running) {
  const client = await openClient(grpc);
  onTestFinished(() => client.close());
  return client;
}

async function expectContents(node: Running, { replies }: Expected): Promise<void> {
  const login = (credentials = ADMIN) => {
    const redis = openRedis(node.redis, credentials);
    onTestFinished(() => redis.disconnect());
    return redis;
  };
  const client = await adminClient(node);
  // Waits until every shard has replayed its log.
  await client.admin.probe();
  const admin = login();
  const actual: Record<string, string> = {};
  for (const command of Object.keys(replies)) {
    const run = () => query(admin, command);
    // A search fails until its index is filled. Its first answer must be right.
    actual[command] = await (command.startsWith('FT.') ? waitFor('the index', run) : run());
  }
  expect(actual).toEqual(replies);
  for (const p of PHASES) {
    const binary = await client.get(`${p}:other-database`, { database: 9 });
    expect(binary?.value).toEqual(Buffer.of(0, 255));
    const user = login({ user: p, password: `${p}-password` });
    expect(await user.get(`${p}:string`)).toBe(`${p}-value`);
    expect(await user.set('own:key', p)).toBe('OK');
    for (const command of [`HGETALL ${p}:small`, `SET ${p}:string x`, 'GET own:key'])
      await expect(query(user, command)).rejects.toThrow('NOPERM');
    expect(await query(admin, `XREADGROUP GROUP workers bob COUNT 1 STREAMS ${p}:stream >`)).toBe(
      JSON.stringify([[`${p}:stream`, [['4-0', ['number-of-it', '3']]]]]),
    );
  }
}

/** Groups `TYPE KEY VALUE` lines by key, because a watch orders events only within a key. */
const byKey = (events: readonly string[]): string[] =>
  events.toSorted((a, b) => a.split(' ')[1]!.localeCompare(b.split(' ')[1]!));

const RELEASES = readdirSync(FIXTURES).filter((name) => !name.startsWith('archive-'));

const nightlyUnless = (runsBeforeMerge: boolean) => ({ tags: runsBeforeMerge ? [] : ['nightly'] });

describe.each(RELEASES)('written by %s', (release) => {
  const expected = expectedOf(release);
  const isCandidate = release === FIRST_CANDIDATE || release in CANDIDATE_VERSIONS;
  // Before a merge, the other ways to restore are tested with only one of the backups.
  const variant = nightlyUnless(release === '1.0.0-rc.4');

  if (!isCandidate)
    it('a data directory starts, and a watch token resumes', async () => {
      const node = await serve(unpack(release), expected.stoppedAt + 10_000);
      await expectContents(node, expected);
      const client = await adminClient(node);
      expect((await client.admin.status()).shards).toHaveLength(3);
      for (const p of PHASES)
        expect(await client.incr(`${p}:counter`, 1, { idempotencyKey: p })).toBe(1n);

      await client.set(`${WATCHED_PREFIX}a`, 'new');
      const wanted = [...expected.events, `put ${WATCHED_PREFIX}a new`];
      const events: string[] = [];
      const resumeToken = expected.watchToken;
      for await (const event of client.watch({ prefix: WATCHED_PREFIX, resumeToken })) {
        if (event.type !== 'flush') events.push(`${event.type} ${event.key} ${event.value}`);
        if (events.length === wanted.length) break;
      }
      expect(byKey(events)).toEqual(byKey(wanted));
    });

  if (release === '1.0.0')
    it('a data directory gets an index on its stored and its logged keys', async () => {
      const node = await serve(unpack(release), expected.stoppedAt + 10_000);
      const client = await adminClient(node);
      await waitFor('the cluster version to rise', async () => {
        return (await client.admin.status()).cluster.version >= SEARCH_CLUSTER_VERSION;
      });
      const redis = openRedis(node.redis);
      onTestFinished(() => redis.disconnect());
      await query(redis, 'FT.CREATE old SCHEMA a NUMERIC b TAG');
      const found = await waitFor('the backfill', () =>
        redis.call('FT.SEARCH', 'old', '@a:[1 1] @b:{2}', 'NOCONTENT'),
      );
      expect((found as unknown[]).sort()).toEqual([2, 'logged:small', 'stored:small']);
    });

  if (release === VERSION_14_BUILD)
    it('its indexes are filled again, with the words of this build', async () => {
      const node = await serve(unpack(release), expected.stoppedAt + 10_000);
      const client = await adminClient(node);
      const indexes = await waitFor('both indexes to fill', async () => {
        const { indexes = [] } = await client.admin.status();
        return indexes.filter(({ state }) => state === 'ready').length === 2 && indexes;
      });
      expect(indexes).toMatchObject([{ name: 'items' }, { name: 'points' }]);
      const redis = openRedis(node.redis);
      onTestFinished(() => redis.disconnect());
      // Half of the titles have "Straße", which the older build did not fold.
      expect(await query(redis, 'FT.SEARCH items STRASSE LIMIT 0 0')).toBe('[50]');
    });

  async function expectRestoredFrom(from: 'a file' | 'stdin'): Promise<void> {
    const node = await serve(sandbox.path('empty'));
    const file = join(FIXTURES, release, 'backup.rkvb');
    const [name, input] = from === 'stdin' ? ['-', readFileSync(file)] : [file, ''];
    await sandbox.json(['backup', 'restore', name, '--endpoints', node.grpc], { input });
    await expectContents(node, expected);
  }

  it('a backup is restored from a file', () => expectRestoredFrom('a file'));

  it('a backup is restored from stdin', variant, () => expectRestoredFrom('stdin'));

  it('a backup undoes a FLUSHALL in a serving cluster', variant, async () => {
    const node = await serve(sandbox.path('empty'));
    const args = [join(FIXTURES, release, 'backup.rkvb'), '--endpoints', node.grpc];
    const env = { RKV_USER: ADMIN.user, RKV_PASSWORD: ADMIN.password };
    await sandbox.json(['backup', 'restore', ...args]);
    await sandbox.json(['exec', 'flushall', '--endpoints', node.grpc], { env });
    await sandbox.json(['backup', 'restore-keys', ...args, '--existing', 'keep'], { env });
    await expectContents(node, expected);
  });
});

describe('an unknown format is refused, naming both versions', () => {
  /** The mode, modification time and checksum of `dir` and everything in it. */
  const fingerprint = (dir: string) =>
    ['.', ...readdirSync(dir, { recursive: true, encoding: 'utf8' }).sort()].map((name) => {
      const stats = statSync(join(dir, name));
      const crc = stats.isFile() ? crc32(readFileSync(join(dir, name))) : null;
      return [name, stats.mode, stats.mtimeMs, crc];
    });

  const refusal = (code: number, found: number, known: number | string) => ({
    code,
    stderr: expect.stringContaining(`format ${found}, but this rkv only reads format ${known}`),
  });

  it(`in a data directory of ${FIRST_CANDIDATE}, with the way to migrate it`, async () => {
    const dir = unpack(FIRST_CANDIDATE);
    const before = fingerprint(dir);
    const result = await sandbox.rkv(serveAt(dir, 0).args);
    expect(result).toMatchObject(refusal(7, 8, DATA_FORMAT));
    expect(result.stderr).toMatch(/rkv backup create.*rkv backup restore/s);
    expect(fingerprint(dir)).toEqual(before);
  });

  it.each(Object.entries(CANDIDATE_VERSIONS))(
    'in a data directory of %s, with the way to migrate it',
    async (release, version) => {
      const dir = unpack(release);
      const before = fingerprint(dir);
      const { code, stderr } = await sandbox.rkv(serveAt(dir, 0).args);
      expect(code).toBe(7);
      expect(stderr).toContain(`at version ${version}, but this rkv supports versions from 13`);
      expect(stderr).toMatch(/rkv backup create.*rkv backup restore/s);
      expect(fingerprint(dir)).toEqual(before);
    },
  );

  it('in a data directory, which is left untouched', async () => {
    const dir = unpack(NEWEST_FIXTURE);
    const { crc, ...identity } = JSON.parse(readFileSync(join(dir, 'node.json'), 'utf8'));
    const known = DATA_FORMAT;
    const expectRefused = async (args: string[], format: number, isIntact = true) => {
      const fields = { ...identity, format };
      const checksum = isIntact ? crc32(Buffer.from(JSON.stringify(fields))) : crc;
      writeFileSync(join(dir, 'node.json'), JSON.stringify({ ...fields, crc: checksum }));
      const before = fingerprint(dir);
      expect(await sandbox.rkv(args)).toMatchObject(refusal(isIntact ? 7 : 8, format, known));
      expect(fingerprint(dir)).toEqual(before);
    };
    const { args } = serveAt(dir, 0);
    await expectRefused(args, known + 1);
    await expectRefused(args, known + 1, false);
    await expectRefused(['recover', 'plan', dir], known + 1);
  });

  it('in a backup or a watch token, and nothing is written', async () => {
    const node = await serve(sandbox.path('empty'));
    const client = await connect({ endpoints: [node.grpc], timeoutMs: 60_000, waitForReady: true });
    onTestFinished(() => client.close());
    const backup = readFileSync(join(FIXTURES, NEWEST_FIXTURE, 'backup.rkvb'));
    const at = 'rkv.backup\n'.length;
    for (const format of [2, 5]) {
      backup[at] = format;
      writeFileSync(sandbox.path('backup'), backup);
      const result = await sandbox.rkv(['backup', 'restore', 'backup', '--endpoints', node.grpc]);
      expect(result).toMatchObject(refusal(7, format, '3 or 4'));
      expect(readFileSync(sandbox.path('backup')).equals(backup)).toBe(true);
    }
    expect(await client.count()).toBe(0);

    const token = Buffer.from(expectedOf(NEWEST_FIXTURE).watchToken, 'base64url');
    const current = token[0]!;
    for (const format of [current - 1, current + 1]) {
      token[0] = format;
      const resumeToken = token.toString('base64url');
      await expect(
        client.watch({ prefix: WATCHED_PREFIX, resumeToken }).next(),
      ).rejects.toMatchObject({
        code: 'WATCH_TOKEN_INVALID',
        message: refusal(2, format, current).stderr,
      });
    }
  });
});
