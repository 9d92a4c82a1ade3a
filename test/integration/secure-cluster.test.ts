/** `--secure` through the CLI. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { type LocalCluster, PROJECT, useSandbox } from './support.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;

async function rkv(line: string): Promise<string> {
  const { code, stdout, stderr } = await cluster.rkv(...line.split(' '));
  expect(code, stdout + stderr).toBe(0);
  return stdout.trim();
}

beforeAll(async () => {
  cluster = await sandbox.up(['--secure', '--nodes', '1', '--shards', '1']);
  await rkv('set k v');
});

it('exits 4 for a remote client without the right CA', async () => {
  const get = (...flags: string[]) =>
    sandbox.rkv(['get', 'k', '--endpoints', cluster.nodes[0]!.addresses.grpc!, ...flags], {
      env: { RKV_PASSWORD_FILE: join(cluster.dir, 'admin-password') },
    });
  const denied = (cause: string) => ({ code: 4, stderr: expect.stringContaining(cause) });
  await sandbox.json(['cert', 'ca']);
  expect(await get()).toMatchObject(denied('requires TLS'));
  expect(await get('--cacert', 'certs/ca.crt')).toMatchObject(denied('trusted CA'));
  expect(await get('--cacert', join(cluster.dir, 'certs/ca.crt'))).toMatchObject({ code: 0 });
});

it.runIf(process.platform === 'linux')('keeps the password out of process lists', async () => {
  const password = (await readFile(join(cluster.dir, 'admin-password'), 'utf8')).trim();
  const { pid } = cluster.nodes[0]!;
  const supervisor = /^PPid:\s*(\d+)/m.exec(await readFile(`/proc/${pid}/status`, 'utf8'))?.[1];
  for (const each of [pid, supervisor])
    for (const file of ['cmdline', 'environ'])
      expect((await readFile(`/proc/${each}/${file}`)).includes(password), file).toBe(false);
});

it('joins a node and sends it a snapshot, even with an outdated password file', async () => {
  const file = join(cluster.dir, 'admin-password');
  const password = await readFile(file);
  await writeFile(sandbox.path('current'), password);
  await writeFile(file, 'outdated');
  expect(await cluster.rkv('get', 'k')).toMatchObject({ code: 4 });
  await rkv('node add --password-file current');
  await writeFile(file, password);
  await rkv('shard move 1 --from 1 --to 2');
  expect(await rkv('get k')).toBe('v');
});

it('stays secure after a restart, with the same CA and password', async () => {
  const secrets = () =>
    Promise.all(
      ['certs/ca.crt', 'admin-password'].map((name) => readFile(join(cluster.dir, name))),
    );
  const before = await secrets();
  await rkv('cluster down');
  expect(JSON.parse(await rkv('cluster up -d'))).toHaveProperty('caFile');
  expect(await secrets()).toEqual(before);
  expect(await rkv('get k')).toBe('v');
});

it('passes the CA and password to the command of cluster run', async () => {
  const script = `
    const { Redis } = require(${JSON.stringify(join(PROJECT, 'node_modules/ioredis'))});
    const { REDIS_URL, RKV_CACERT } = process.env;
    const redis = new Redis(REDIS_URL, { tls: { ca: fs.readFileSync(RKV_CACERT) } });
    redis.set('k', 'v').then(console.log).finally(() => redis.disconnect());`;
  const args = ['cluster', 'run', '--secure', '-n', '1', '--', process.execPath, '-e', script];
  expect(await sandbox.rkv(args)).toMatchObject({ code: 0, stdout: 'OK\n' });
});
