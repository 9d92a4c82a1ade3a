/**
 * Runs the pipelines of docs/guide/backup.md as a backup-only user. The tests build on each other.
 */
import { randomBytes } from 'node:crypto';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { canRun } from '../support/dependencies.js';
import { type LocalCluster, PROJECT, useSandbox } from './support.js';

const read = (path: string) => readFileSync(join(PROJECT, path), 'utf8');

function documented(heading: string) {
  const section = read('docs/guide/backup.md').split(`### ${heading}\n`)[1]!;
  const [create, restore] = section.match(/(?<=```bash\n)[^`]+/g)!;
  return { create, restore: restore! };
}

const KEYS = 40;
const PASSWORD = 'the-password';
const hasTools =
  canRun('age', ['--version']) && canRun('restic', ['backup', '--stdin-from-command', '--help']);

describe.skipIf(!hasTools)('backup pipelines', () => {
  const sandbox = useSandbox('all');
  let source: LocalCluster;
  let target: LocalCluster;
  let from: Redis;
  let to: Redis;

  const url = () => `http://${source.nodes[0]!.addresses.http}`;
  const bash = (script: string, cluster = source) =>
    execa('bash', ['-c', script], {
      cwd: sandbox.path(),
      stdin: 'ignore',
      env: {
        PATH: `${sandbox.path()}:${process.env.PATH}`,
        HOME: sandbox.path(),
        URL: url(),
        RKV_ENDPOINTS: cluster.nodes[0]!.addresses.grpc!,
        RKV_USER: cluster === source ? 'backup' : 'admin',
        RKV_PASSWORD: PASSWORD,
        RESTIC_REPOSITORY: 'repository',
        RESTIC_PASSWORD: PASSWORD,
      },
    });
  const failure = (script: string, cluster = source) => expect(bash(script, cluster)).rejects;
  const http = (method: string, path: string) =>
    fetch(url() + path, {
      method,
      headers: { authorization: `Basic ${btoa(`backup:${PASSWORD}`)}` },
    });
  const lastBackup = async () =>
    Number(/^rkv_backup_last\w+ (.*)/m.exec(await (await http('GET', '/metrics')).text())![1]);
  const redisOf = ({ nodes }: LocalCluster, login = {}) =>
    new Redis(`redis://${nodes[0]!.addresses.redis}`, login);
  const admin = { username: 'admin', password: PASSWORD };

  beforeAll(async () => {
    symlinkSync(join(PROJECT, 'bin/run.js'), sandbox.path('rkv'));
    writeFileSync(sandbox.path('.netrc'), `machine 127.0.0.1 login backup password ${PASSWORD}\n`);
    source = await sandbox.up(['-n', '1']);
    target = await sandbox.up(['-n', '1', '--shards', '2']);
    for (const cluster of [source, target]) {
      const redis = redisOf(cluster);
      await redis.acl('SETUSER', 'admin', 'on', `>${PASSWORD}`, '~*', '&*', '+@all');
      redis.disconnect();
    }
    from = redisOf(source, admin);
    to = redisOf(target, admin);
    await from.acl('SETUSER', 'backup', 'on', `>${PASSWORD}`, '+rkv.backup');
    await from.function(
      'LOAD',
      "#!lua name=lib\nredis.register_function('f', function() return 1 end)",
    );
    await Promise.all(Array.from({ length: KEYS }, (_, i) => from.set(`k${i}`, randomBytes(4000))));
    await bash('age-keygen -o key.txt && age-keygen -y key.txt > recipients.txt');
  }, 90_000);

  afterAll(() => {
    from?.disconnect();
    to?.disconnect();
  });

  it('refuses a terminal', async () => {
    for (const verb of ['create', 'verify'])
      await failure(`script -qec 'rkv backup ${verb} -' /dev/null`).toMatchObject({ exitCode: 2 });
  });

  it('records no backup whose reader exits early or fails at the end', async () => {
    await failure('set -o pipefail; rkv backup create - | head -c 1').toMatchObject({
      exitCode: 141,
    });
    await failure(`age() { cat; return 9; }; ${documented('age').create}`).toMatchObject({
      exitCode: 9,
    });
    expect(await lastBackup()).toBe(0);
  });

  it('prints the summary on stderr, and records the backup', async () => {
    const { stdout, stderr } = await bash(
      'rkv backup create - --json | rkv backup verify - --json',
    );
    expect(JSON.parse(stderr)).toMatchObject({ ...JSON.parse(stdout), keys: KEYS });
    expect(await lastBackup()).toBeGreaterThan(0);
  });

  it.each(['age', 'HTTP'])('stores and records a backup with %s', async (heading) => {
    const before = await lastBackup();
    await bash(documented(heading).create);
    expect(await lastBackup()).toBeGreaterThan(before);
  });

  it('records a download by default', async () => {
    const before = await lastBackup();
    await (await http('POST', '/v1/backup')).arrayBuffer();
    await expect.poll(lastBackup, { timeout: 10_000 }).toBeGreaterThan(before);
  });

  it('keeps the cluster closed after a bad stream, until a good one is restored', async () => {
    const { create, restore } = documented('age');
    // This must not replace the good backup.
    await failure(`RKV_PASSWORD=wrong; ${create}`).toMatchObject({ exitCode: 4 });
    for (const script of [
      'head -c -1 rkv-*.age | age -d -i key.txt | rkv backup restore - --add-users',
      'rkv backup restore --add-users <(age -d -i key.txt rkv-*.age | head -c -32; head -c 32 /dev/zero)',
    ]) {
      await failure(script, target).toMatchObject({ exitCode: 8 });
      await expect(to.get('k0')).rejects.toThrow('until a backup is fully restored');
      expect(await to.acl('USERS')).not.toContain('backup');
      expect(await to.function('LIST')).toEqual([]);
    }
    await failure('rkv health', target).toThrow('is unfinished');
    await bash(`FILE=$(ls rkv-*.age); ${restore}`, target);
    expect([await to.dbsize(), await to.fcall('f', 0)]).toEqual([KEYS, 1]);
    expect(await to.acl('USERS')).toContain('backup');
  });

  it('deduplicates with restic, which saves no failed backup', { tags: ['nightly'] }, async () => {
    const { create, restore } = documented('restic');
    const unit = read('configs/systemd/rkv-backup.service').match(/(?<=^ExecStart=\S+ ).*/gm)!;
    expect(create).toContain(unit.join('\n'));
    const size = async () => Number.parseInt((await bash('du -sb repository')).stdout, 10);
    // More than the blocks of at most 8 MiB around the manifest, the new key and the checksum.
    for (let i = 0; i < KEYS; i++) await from.set(`k${i}`, randomBytes(1 << 20));
    await bash(`restic init; ${create}`);
    const first = await size();
    await from.set('new', 'value');
    await bash(create);
    expect((await size()) - first).toBeLessThan(0.65 * first);
    await failure(`RKV_PASSWORD=wrong; ${create}`).toMatchObject({ exitCode: 1 });
    await to.flushall();
    await bash(`SNAPSHOT=latest; ${restore}`, target);
    expect([await to.dbsize(), await to.get('new')]).toEqual([KEYS + 1, 'value']);
  });

  it("keeps the last good backup when the chart's script and the pipelines run after a loss", async () => {
    const chart = (script: string) =>
      bash(`mkdir -p claim; cd claim; bash -e ${PROJECT}/configs/helm/rkv/files/${script}`, target);
    await to.flushall();
    await to.mset('a', 1, 'b', 2, 'c', 3);
    await chart('backup.sh 1');
    const { stdout: good } = await bash('ls claim');
    await to.flushall();
    await to.set('written after the loss', 1);
    // The names have a resolution of one second.
    await bash(`sleep 1; ${documented('age').create}`, target);
    expect((await bash('ls rkv-*.age')).stdout.split('\n')).toHaveLength(2);
    await chart('backup.sh 1');
    await expect(chart('restore.sh')).rejects.toThrow(new RegExp(`${good}: ok.*3 keys`));
    await to.flushall();
    await chart(`restore.sh restore ${good}`);
    expect(await to.mget('a', 'b', 'c')).toEqual(['1', '2', '3']);
  });

  it('cuts off a download whose user loses the right', { tags: ['nightly'] }, async () => {
    const before = await lastBackup();
    const response = await http('POST', '/v1/backup');
    await from.acl('SETUSER', 'backup', '-rkv.backup');
    await expect(response.blob()).rejects.toThrow('terminated');
    expect(await lastBackup()).toBe(before);
  });
});
