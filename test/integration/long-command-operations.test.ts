/** How operators see and stop long commands, on a real cluster with access control. */
import { readFile } from 'node:fs/promises';
import { Redis } from 'ioredis';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import type { LongCommandList } from '../../src/api/status.js';
import { sha1Hex } from '../../src/kv/scripting/source.js';
import { type LocalCluster, useSandbox, waitFor } from './support.js';

const RUNAWAY = "redis.call('set', KEYS[1], 'written') while true do end";
const PASSWORD = 'secret';
const sandbox = useSandbox('all');
let cluster: LocalCluster;

function redis(node: number, user: string): Redis {
  const client = new Redis(
    `redis://${user}:${PASSWORD}@${cluster.nodes[node - 1]!.addresses.redis}`,
  );
  onTestFinished(() => client.disconnect());
  return client;
}

const http = (node: number, user: string, path: string, method = 'GET') =>
  fetch(`http://${cluster.nodes[node - 1]!.addresses.http}${path}`, {
    method,
    headers: { authorization: `Basic ${btoa(`${user}:${PASSWORD}`)}` },
  });

const metrics = async (node: number) => (await http(node, 'ann', '/metrics')).text();
const list = async (user = 'admin') =>
  (await (await http(1, user, '/v1/commands')).json()) as LongCommandList;

/** Resolves with the script's error message. */
const runAway = (node: number, user: string, key: string) =>
  redis(node, user)
    .eval(RUNAWAY, 1, key)
    .catch(({ message }: Error) => message);

const waitForCommands = (count: number, holdingLocks: number) =>
  waitFor(`${count} long commands`, async () => {
    const { commands } = await list();
    const locking = commands.filter(({ lockedKeys }) => lockedKeys > 0);
    return commands.length === count && locking.length === holdingLocks && commands;
  });

beforeAll(async () => {
  sandbox.env.RKV_SCRIPT_TIMEOUT_MS = '300000';
  cluster = await sandbox.up(['--shards', '2']);
  const rights = { admin: 'read,write,admin', ann: 'read,write', bob: 'read,write' };
  for (const [user, granted] of Object.entries(rights)) {
    const add = `user add ${user} --rights ${granted} --keys * --new-password-file - --cluster`;
    await sandbox.json([...add.split(' '), cluster.name], { input: PASSWORD });
    sandbox.env.RKV_PASSWORD = PASSWORD;
  }
});

it('shows a runaway script in the CLI and the metrics, and lets an admin cancel it', async () => {
  const reply = runAway(2, 'ann', 'canceled');
  const { id } = (await waitForCommands(1, 1))[0]!;
  expect(JSON.parse((await cluster.rkv('command', 'list', '--json')).stdout)).toEqual({
    commands: [
      {
        id,
        node: 2,
        name: 'eval',
        key: 'canceled',
        user: 'ann',
        script: sha1Hex(Buffer.from(RUNAWAY)),
        phase: 'running',
        ageMs: expect.any(Number),
        lockedKeys: 1,
        stagedChunks: 0,
        appliedChunks: 0,
      },
    ],
    omitted: 0,
    unreachable: [],
  });
  const running = await metrics(2);
  expect(running).toContain('rkv_long_commands{phase="running"} 1\n');
  expect(running).toContain('rkv_long_command_workers 1\n');
  expect(running).toMatch(/^rkv_long_command_oldest_seconds [0.]*[1-9]/m);

  expect((await list('ann')).commands).toHaveLength(1);
  expect((await list('bob')).commands).toEqual([]);
  expect((await cluster.rkv('command', 'list', '--user', 'bob')).stdout).toContain('"commands":[]');
  expect((await cluster.rkv('command', 'cancel', id, '--user', 'ann')).code).toBe(4);
  expect((await http(1, 'ann', `/v1/commands/${id}/cancel`, 'POST')).status).toBe(403);

  await waitFor('the advice to cancel it', async () =>
    (await cluster.rkv('status')).stdout.includes(`\`rkv command cancel ${id}\``),
  );
  expect(await cluster.rkv('command', 'cancel', id)).toMatchObject({ code: 0, stderr: '' });
  expect(await reply).toBe('ERR the command was canceled by an operator; nothing was written');
  expect(await redis(1, 'ann').exists('canceled')).toBe(0);
  expect((await cluster.rkv('command', 'cancel', id)).code).toBe(1);
  const ended = await metrics(2);
  expect(ended).toContain('rkv_long_commands{phase="running"} 0\n');
  expect(ended).toContain('rkv_long_commands_ended_total{outcome="canceled"} 1\n');
  await waitFor('the audit log entry', async () => {
    const logs = await Promise.all(cluster.nodes.map(({ log }) => readFile(log, 'utf8')));
    return /"user":"admin".*CancelLongCommand/.test(logs.join('\n'));
  });
});

it('kills running and queued scripts through another node', async () => {
  const keys = ['a', 'b', 'c'];
  const replies = keys.map((key) => runAway(3, 'ann', key));
  await waitForCommands(3, 2);
  await expect(redis(1, 'bob').script('KILL')).rejects.toThrow('NOTBUSY');
  const ann = redis(1, 'ann');
  expect(await ann.script('KILL')).toBe('OK');
  for (const reply of replies) expect(await reply).toMatch(/^ERR Script killed by user/);
  expect(await ann.exists(keys)).toBe(0);
  expect(await ann.set('a', 'unlocked')).toBe('OK');
  await expect(ann.script('KILL')).rejects.toThrow('NOTBUSY');
});

it("cancels a script that waits for another's lock, and leaves the other running", async () => {
  const holder = runAway(2, 'ann', 'contended');
  await waitForCommands(1, 1);
  const waiter = redis(3, 'bob')
    .eval(`for i = 1, 5e7 do end ${RUNAWAY}`, 1, 'contended')
    .catch(String);
  const { id } = (await waitForCommands(2, 1))[1]!;
  expect((await http(1, 'admin', `/v1/commands/${id}/cancel`, 'POST')).status).toBe(200);
  expect(await waiter).toContain('canceled by an operator');
  expect((await list()).commands).toMatchObject([{ user: 'ann', phase: 'running' }]);
  expect(await redis(1, 'admin').script('KILL')).toBe('OK');
  expect(await holder).toContain('SCRIPT KILL');
});

it('shows and kills a runaway function through another node', async () => {
  const ann = redis(1, 'ann');
  const code = `redis.register_function('spin', function(KEYS) ${RUNAWAY} end)`;
  await ann.function('LOAD', `#!lua name=runaway\n${code}`);
  const reply = redis(2, 'ann').fcall('spin', 1, 'spun').catch(String);
  await waitForCommands(1, 1);
  expect(((await ann.function('STATS')) as unknown[])[1]).toEqual([
    'name',
    'spin',
    'command',
    ['fcall', 'spin'],
    'duration_ms',
    expect.any(Number),
  ]);
  await expect(ann.script('KILL')).rejects.toThrow('NOTBUSY');
  await expect(redis(1, 'bob').function('KILL')).rejects.toThrow('NOTBUSY');
  expect(await ann.function('KILL')).toBe('OK');
  expect(await reply).toContain('Script killed by user');
  expect(await ann.exists('spun')).toBe(0);
});

it('audits the FLUSHDB of a script, and its denial', async () => {
  const script = "redis.call('set', KEYS[1], 1) return redis.call('flushdb')";
  await expect(redis(2, 'bob').eval(script, 1, 'k')).rejects.toThrow('ACL failure in script');
  expect(await redis(2, 'admin').eval(script, 1, 'k')).toBe('OK');
  await waitFor('the audit log entries', async () => {
    const log = await readFile(cluster.nodes[1]!.log, 'utf8');
    return /"user":"admin".*"flushdb"/.test(log) && /"user":"bob".*"flushdb".*denied/.test(log);
  });
});

it('reports a node that is down', async () => {
  await cluster.rkv('cluster', 'kill', '3');
  expect((await list()).unreachable).toEqual([3]);
  await expect(redis(1, 'admin').script('KILL')).rejects.toThrow('Node 3 did not respond');
});
