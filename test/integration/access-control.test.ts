/** Access control across real nodes. The tests share one cluster and run in order. */
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ALL_GRANTS, type Grants } from '../../src/api/users.js';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { openChannel } from '../../src/client/connection.js';
import { Dispatcher } from '../../src/client/dispatcher.js';
import { loginInterceptors } from '../../src/client/security.js';
import { ClientSession } from '../../src/client/session.js';
import { startNode } from '../../src/embedded.js';
import { GRPC_RULES, HTTP_RULES } from '../../src/server/auth/rules.js';
import { command } from '../kv/support/memory-keyspace.js';
import { RespClient } from '../redis/support/resp-client.js';
import { kill, type LocalCluster, useSandbox, waitFor } from './support.js';

const PASSWORD = 'pä:ss s3cret';
const APP: Grants = {
  rights: ['read', 'write'],
  readKeys: ['app:*'],
  writeKeys: ['app:*'],
  channels: [],
};
const DENIED = { code: 'NOT_ALLOWED' };
const DENIED_IN_SCRIPT = expect.stringContaining('ERR ACL failure in script');
const sandbox = useSandbox('all');
const opened: { close(): unknown }[] = [];
let cluster: LocalCluster;
let admin: Client;
let app: Client;

function track<T extends { close(): unknown }>(resource: T): T {
  opened.push(resource);
  return resource;
}
const address = (api: string, node = 0) => cluster.nodes[node]!.addresses[api]!;
const login = (user?: string, node = 0) => ({
  endpoints: [address('grpc', node)],
  user,
  password: user && PASSWORD,
});
const rkv = (line: string, user = 'admin') =>
  sandbox.rkv([...line.split(' '), '--cluster', cluster.name], {
    input: `${PASSWORD}\n`,
    env: { RKV_USER: user, RKV_PASSWORD: PASSWORD },
  });

const http = (user: string | undefined, method: string, path: string, node = 0) =>
  fetch(`http://${address('http', node)}${path}`, {
    method,
    headers: user
      ? { authorization: `Basic ${Buffer.from(`${user}:${PASSWORD}`).toString('base64')}` }
      : {},
  });

async function redis(user: string, node: number): Promise<RespClient> {
  const client = track(await RespClient.connect(address('redis', node)));
  expect(await client.call('AUTH', user, Buffer.from(PASSWORD))).toBe('+OK');
  return client;
}

/** Calls any RPC with an empty request. */
function rpc(user: string | undefined, path: string) {
  const channel = track(
    openChannel(address('grpc'), { interceptors: loginInterceptors(login(user)) }),
  );
  const identity = (bytes: Buffer) => bytes;
  return channel.makeServerStreamRequest(path, identity, identity, Buffer.alloc(0));
}
const rpcError = async (user: string | undefined, path: string) =>
  (await once(rpc(user, path), 'error'))[0].details;

beforeAll(async () => {
  cluster = await sandbox.up();
});
afterAll(async () => {
  for (const resource of opened) await resource.close();
});

it('ends anonymous access when the first user is added', async () => {
  const anonymous = track(await connect(login()));
  admin = track(await connect(login('admin')));
  await anonymous.set('secret', 'hidden');
  expect(await rkv('user add admin --rights read,write,admin --new-password-file -')).toMatchObject(
    { code: 0 },
  );
  await expect(anonymous.get('secret')).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  expect(String((await admin.get('secret'))?.value)).toBe('hidden');
  const added = await rkv('user add app --rights read,write --keys app:* --new-password-file -');
  expect(JSON.parse(added.stdout)).toEqual({
    user: { name: 'app', enabled: true, noPassword: false, ...APP },
  });
  app = track(await connect(login('app', 2)));
});

it('exits with 4 and names the cause', async () => {
  const results = await Promise.all([
    cluster.rkv('get', 'k'),
    rkv('get k', 'unknown'),
    rkv('get k', 'app'),
  ]);
  expect(results.map(({ code }) => code)).toEqual([4, 4, 4]);
  expect(results.map(({ stderr }) => stderr).join()).toMatch(
    /requires a user name.*wrong user name.*read the key 'k'/s,
  );
});

it('enforces the rule of every route and RPC', async () => {
  for (const [route, rule] of HTTP_RULES) {
    const [method = '', path = ''] = route.replace(/:\w+/, '1').split(' ');
    expect((await http(undefined, method, path)).status === 401, route).toBe(rule !== 'public');
    if (rule === 'admin' || rule === 'backup')
      expect((await http('app', method, path)).status, route).toBe(403);
  }
  expect((await http(undefined, 'HEAD', '/v1/kv/secret')).headers.get('www-authenticate')).toMatch(
    /^Basic/,
  );
  expect((await http(undefined, 'GET', '/readyz')).status).toBe(200);
  for (const [path, rule] of GRPC_RULES) {
    if (rule !== 'public')
      expect(await rpcError(undefined, path), path).toMatch(/^UNAUTHENTICATED/);
    if (rule === 'admin' || rule === 'backup')
      expect(await rpcError('app', path), path).toMatch(/^NOT_ALLOWED/);
  }
});

it('checks keys in every API', async () => {
  expect((await http('app', 'PUT', '/v1/kv/app:1')).status).toBe(200);
  for (const path of [
    '/v1/kv/secret',
    '/v1/kv',
    '/v1/browse?prefix=&database=0&cursor=',
    '/v1/inspect?key=secret&database=0&cursor=0',
  ])
    expect((await http('app', 'GET', path)).status).toBe(403);
  for (const name of ['Get', 'Put', 'Scan'])
    expect(await rpcError('app', `/rkv.v1.Kv/${name}`)).toMatch(/^NOT_ALLOWED/);
  await expect(app.transaction((txn) => txn.get('secret'))).rejects.toMatchObject(DENIED);
  await app.transaction(async (txn) =>
    txn.set('app:1', `${(await txn.scan({ prefix: 'app:' })).length}`),
  );
  expect(
    (await app.scanPage({ prefix: 'app:', reverse: true, cursor: Buffer.from('z') })).items,
  ).toHaveLength(1);
  expect(await (await redis('app', 1)).call('KEYS', 'app:*')).toEqual(['app:1']);
  for (const database of [254, 255])
    await expect(
      admin.execute(command('rkv.exec', 0, database, 'get', 1, 'k')),
    ).rejects.toMatchObject(DENIED);
});

it('restricts scripts whichever node runs them', async () => {
  const script =
    "for i = 1, 8 do redis.call('set', 'app:s' .. i, 'v') end return redis.call('get', ARGV[1])";
  for (const node of [0, 1, 2]) {
    const client = await redis('app', node);
    const sha = String(await client.call('SCRIPT', 'LOAD', script));
    const calls = ['secret', 'app:s1', 'secret'].map((key) => ['EVALSHA', sha, '0', key]);
    const expected = [DENIED_IN_SCRIPT, 'v', DENIED_IN_SCRIPT];
    expect(await client.pipeline(calls)).toEqual(expected);
    expect((await client.pipeline([['MULTI'], ...calls, ['EXEC']])).at(-1)).toEqual(expected);
    expect(
      await client.call('EVAL_RO', "return redis.call('get', ARGV[1])", '0', 'secret'),
    ).toEqual(DENIED_IN_SCRIPT);
  }
  expect(await app.execute(command('eval', script, 0, 'secret'))).toMatchObject({
    text: DENIED_IN_SCRIPT,
  });
});

it.each(['eval', 'evalsha', 'fcall', 'eval_ro', 'evalsha_ro', 'fcall_ro'])(
  'denies the declared keys of %s before it runs',
  async (name) => {
    const args = ['while true do end', '1', 'secret'];
    const call = [name, ...args];
    const denied = '-NOPERM No permissions to access a key';
    expect(await (await redis('app', 1)).pipeline([call, ['MULTI'], call, ['EXEC']])).toEqual([
      denied,
      '+OK',
      denied,
      expect.stringMatching(/^-EXECABORT/),
    ]);
    for (const each of [command(name, ...args), command('rkv.exec', 0, 0, name, 3, ...args)])
      await expect(app.execute(each)).rejects.toMatchObject(DENIED);
  },
);

it('applies command rules in every API', async () => {
  const added = await rkv('user add ruled --rights +@all,-@dangerous,-del --new-password-file -');
  expect(JSON.parse(added.stdout).user.rights).toEqual(['+@all', '-@dangerous', '-del']);
  const client = track(await connect(login('ruled', 1)));
  await client.set('ruled', 'v');
  await expect(client.del('ruled')).rejects.toMatchObject(DENIED);
  await expect(client.transaction(async (txn) => txn.del('ruled'))).rejects.toMatchObject(DENIED);
  await expect(client.admin.users.list()).rejects.toMatchObject(DENIED);
  expect((await http('ruled', 'DELETE', '/v1/kv/ruled')).status).toBe(403);
  expect((await http('ruled', 'POST', '/v1/nodes/1/drain')).status).toBe(403);
  expect((await http('ruled', 'POST', '/v1/nodes/resize')).status).toBe(403);
  // The loop moves the script to a worker thread, and its keys span the shards.
  const script = `for i = 1, 8 do redis.call('set', 'ruled' .. i, 'v') end
    for i = 1, tonumber(ARGV[1]) do end return redis.call('del', 'ruled')`;
  for (const node of [0, 1, 2])
    for (const rounds of ['0', '20000000'])
      expect(await (await redis('ruled', node)).call('EVAL', script, '0', rounds)).toEqual(
        DENIED_IN_SCRIPT,
      );
  expect((await http('ruled', 'GET', '/v1/kv/ruled')).status).toBe(200);
  await admin.admin.users.update('ruled', { rights: ['+@all', '-get'] });
  await waitFor(
    'the change',
    async () => (await http('ruled', 'GET', '/v1/kv/ruled')).status === 403,
  );
  for (const path of ['/v1/kv', '/v1/watch?key=ruled'])
    expect((await http('ruled', 'GET', path)).status).toBe(403);
  await admin.admin.users.remove('ruled');
});

it("runs a function with its caller's permissions, and protects libraries", async () => {
  const code = `#!lua name=acl
    redis.register_function('peek', function(keys, args) return redis.call('get', keys[1] or args[1]) end)`;
  await admin.execute(command('function', 'load', code));
  const client = await redis('app', 1);
  expect(await client.call('FCALL', 'peek', '1', 'app:s1')).toBe('v');
  for (const denied of [
    ['FUNCTION', 'LOAD', 'REPLACE', code],
    ['FUNCTION', 'DELETE', 'acl'],
    ['FUNCTION', 'FLUSH'],
  ])
    expect(await client.call(...denied)).toMatch(/^-NOPERM/);
  expect(await client.call('FCALL', 'peek', '0', 'secret')).toEqual(DENIED_IN_SCRIPT);
  await rkv('user add caller --rights +@all,-get,-fcall_ro,-function|stats --new-password-file -');
  const ruled = await redis('caller', 2);
  expect(await ruled.call('FCALL', 'peek', '1', 'app:s1')).toMatch(/ACL failure.*'get' command/);
  expect(await ruled.call('FCALL_RO', 'peek', '0')).toMatch(/^-NOPERM.*'fcall_ro'/);
  expect(await ruled.call('FUNCTION', 'STATS')).toMatch(/^-NOPERM.*'function\|stats'/);
  expect(await ruled.call('FUNCTION', 'DELETE', 'acl')).toBe('+OK');
  await admin.admin.users.remove('caller');
});

it("does not replay the replies of another user's session", async () => {
  class FixedSession extends Dispatcher {
    override readonly session = Object.assign(new ClientSession(), { id: 'sixteen byte id!' });
  }
  const increment = (user: string) =>
    new Promise((done) =>
      track(new FixedSession(login(user))).submit(command('incr', 'app:n'), done),
    );
  expect([await increment('admin'), await increment('admin'), await increment('app')]).toEqual([
    1, 1, 2,
  ]);
});

it('revokes blocked clients and open streams on every node', async () => {
  const [blocked, observer] = [await redis('app', 1), await redis('admin', 1)];
  const popped = blocked.call('BLPOP', 'app:queue', '0');
  await waitFor('the client to block', async () =>
    String(await observer.call('INFO', 'clients')).includes('blocked_clients:1'),
  );
  const stream = rpc('app', '/rkv.v1.Admin/WatchTopology');
  await once(stream, 'data');
  const ended = once(stream, 'error');
  expect(await rkv('user update app --rights read')).toMatchObject({ code: 0 });
  expect(await popped).toMatch(/^-NOPERM/);
  expect((await ended)[0].details).toContain('permissions have changed');
  await waitFor('the write to be denied', () =>
    app.set('app:1', 'v').then(
      () => false,
      ({ code }) => code === 'NOT_ALLOWED',
    ),
  );
  expect(await app.get('app:1')).not.toBeNull();
});

it('authorizes watches, and ends only those that lose their permission', async () => {
  expect((await http('app', 'GET', '/v1/watch?prefix=ap')).status).toBe(403);
  const events = await http('app', 'GET', '/v1/watch?prefix=app:');
  const watch = (key: string) => app.watch({ key, initial: true })[Symbol.asyncIterator]();
  await expect(watch('secret').next()).rejects.toMatchObject(DENIED);
  const [kept, lost] = [watch('app:1'), watch('app:n')];
  await Promise.all([kept.next(), lost.next()]);
  await admin.admin.users.update('app', { readKeys: ['app:1'] });
  expect(await events.text()).toContain('permissions have changed');
  await expect(lost.next()).rejects.toMatchObject(DENIED);
  await admin.set('app:1', 'later');
  expect((await kept.next()).value).toMatchObject({ value: Buffer.from('later') });
  await kept.return?.();
});

it('stops the running and the queued scripts of a removed user', async () => {
  await admin.admin.users.add('looper', { ...APP, password: PASSWORD });
  await admin.set('app:loop0', 'before');
  const keys = [0, 1, 2].map((i) => `app:loop${i}`);
  const script = "redis.call('set', KEYS[1], 'after') while true do end";
  const replies = Promise.all(
    keys.map(async (key) => (await redis('looper', 1)).call('EVAL', script, '1', key)),
  );
  await expect
    .poll(async () => (await http('admin', 'GET', '/v1/commands')).text())
    .toContain('"queued"');
  // The locks of a running script delay no plain read.
  expect(String((await admin.get('app:loop0'))?.value)).toBe('before');
  await admin.admin.users.remove('looper');
  expect(await replies).toEqual(keys.map(() => '-NOAUTH Authentication required.'));
  expect(await admin.execute(command('del', ...keys))).toBe(1);
});

it('allows nothing but backups with the backup right', async () => {
  await admin.admin.users.add('saver', { ...ALL_GRANTS, rights: ['backup'], password: PASSWORD });
  await expect
    .poll(async () => (await http('saver', 'POST', '/v1/backup/record')).status)
    .toBe(200);
  for (const method of ['GET', 'PUT'])
    expect((await http('saver', method, '/v1/kv/a')).status).toBe(403);
  for (const [path, rule] of GRPC_RULES)
    if (rule === 'admin') expect(await rpcError('saver', path), path).toMatch(/^NOT_ALLOWED/);
  await admin.admin.users.remove('saver');
});

it('ends a backup whose user loses the admin right', async () => {
  await admin.admin.users.add('operator', { ...ALL_GRANTS, password: PASSWORD });
  const { backup } = track(await connect(login('operator'))).admin;
  const { manifest, nodes } = await backup.open();
  const read = () => backup.read({ id: manifest.id, node: nodes[0]!, index: 0 });
  await read();
  await admin.admin.users.update('operator', { rights: ['read'] });
  await expect.poll(() => read().catch((error) => error)).toMatchObject(DENIED);
  await admin.admin.backup.release(manifest.id);
});

it('sets no cookies, and serves the dashboard with a Content Security Policy', async () => {
  const page = await http(undefined, 'GET', '/');
  expect(page.headers.get('content-security-policy')).toMatch(
    /^default-src 'self';.*frame-ancestors 'none'/,
  );
  for (const { ok, headers } of [page, await http('admin', 'GET', '/v1/kv/secret')])
    expect([ok, headers.get('set-cookie')]).toEqual([true, null]);
});

it('names the target of admin actions in every API', async () => {
  await expect(admin.admin.removeNode(99)).rejects.toThrow();
  await fetch(`http://${address('http')}/v1/shards/7/move?dryRun=true`, {
    method: 'POST',
    headers: {
      authorization: `Basic ${Buffer.from(`admin:${PASSWORD}`).toString('base64')}`,
      'content-type': 'application/json',
    },
    body: JSON.stringify({ from: 1, to: 99 }),
  });
  await admin.admin.users.import(await admin.admin.users.export());
  await (await redis('admin', 0)).pipeline([
    ['CLIENT', 'KILL', 'USER', 'ghost'],
    ['CONFIG', 'SET', 'tls-client-key-file-pass', 's3cret'],
    ['SELECT', 3],
    ['FLUSHDB'],
    ...['MULTI', 'SELECT 4', 'FLUSHDB', 'SELECT 5', 'FLUSHDB', 'EXEC'].map((line) =>
      line.split(' '),
    ),
    ['EVAL', "for db = 6, 7 do redis.call('select', db) redis.call('flushdb') end", 0],
  ]);
  const targetsOf = async (action: string) =>
    (await Promise.all(cluster.nodes.map(({ log }) => readFile(log, 'utf8'))))
      .flatMap((text) => text.split('\n'))
      .filter((line) => line.includes(`"action":"${action}"`))
      .map((line) => JSON.parse(line).target);
  const expected: [string, object][] = [
    ['/rkv.v1.Admin/RemoveNode', { node: 99 }],
    ['/rkv.v1.Admin/AddUser', { name: 'app', password: '(redacted)' }],
    [
      '/rkv.v1.Admin/ImportUsers',
      { items: expect.arrayContaining([expect.objectContaining({ name: 'admin' })]) },
    ],
    ['POST /v1/shards/7/move?dryRun=true', { id: 7, from: 1, to: 99, dryRun: true }],
    ['client|kill', { args: ['USER', 'ghost'] }],
    ['config|set', { args: ['tls-client-key-file-pass', '(redacted)'] }],
    ...[3, 4, 5, 6, 7].map((database): [string, object] => ['flushdb', { database }]),
  ];
  for (const [action, target] of expected)
    await expect.poll(() => targetsOf(action)).toContainEqual(expect.objectContaining(target));
});

it('keeps secrets out of the status and the logs', async () => {
  const logs = (await Promise.all(cluster.nodes.map(({ log }) => readFile(log, 'utf8')))).join();
  for (const message of ['login failed', 'admin action', 'changed users'])
    expect(logs).toContain(message);
  const shown = [
    await admin.admin.status(),
    await admin.admin.options(),
    await admin.admin.settings(),
    await admin.admin.users.list(),
  ];
  expect(logs + JSON.stringify(shown)).not.toMatch(/s3cret|scrypt|hidden/);
});

it('never serves anonymous clients or removed users while recovering from a crash', async () => {
  await admin.admin.users.remove('app');
  for (const { pid } of cluster.nodes) kill(pid!);
  const statuses = new Set<number>();
  await waitFor('the cluster to recover', async () => {
    for (const user of [undefined, 'app'])
      statuses.add((await http(user, 'GET', '/metrics')).status);
    return (await http('admin', 'GET', '/v1/kv/secret')).ok;
  });
  expect(statuses).not.toContain(200);
});

it('sends the users to a new node in a snapshot', async () => {
  expect(await rkv('node add')).toMatchObject({ code: 0 });
  cluster = await sandbox.cluster(cluster.name);
  const statusFor = async (user?: string) => (await http(user, 'GET', '/v1/kv/secret', 3)).status;
  expect(await statusFor()).not.toBe(200);
  await expect.poll(() => statusFor('admin')).toBe(200);
  expect(await statusFor()).toBe(401);
});

it('creates the first admin from a file, and resets a lost password on request', async () => {
  const adminPasswordFile = sandbox.path('password');
  const [any, off] = ['127.0.0.1:0', 'off'];
  const listeners = {
    listenGrpc: any,
    listenPeer: any,
    listenHttp: off,
    listenRedis: off,
    listenRedisCluster: off,
    listenSentinel: off,
  };
  const options = {
    ...listeners,
    dataDir: sandbox.path('single'),
    replicas: 1,
    shards: 1,
    adminPasswordFile,
  };
  await expect(startNode({ options })).rejects.toThrow('cannot read');
  for (const { file, resetAdminPassword, valid, invalid } of [
    { file: 'one', resetAdminPassword: false, valid: 'one', invalid: undefined },
    { file: 'two', resetAdminPassword: false, valid: 'one', invalid: 'two' },
    { file: 'two', resetAdminPassword: true, valid: 'two', invalid: 'one' },
  ]) {
    await writeFile(adminPasswordFile, `${file}\n`);
    const node = await startNode({ options: { ...options, resetAdminPassword } });
    try {
      const endpoints = [node.addresses.grpc!];
      await (await waitFor('the login', () => connect({ endpoints, password: valid }))).close();
      await expect(connect({ endpoints, password: invalid })).rejects.toMatchObject({
        code: 'UNAUTHENTICATED',
      });
    } finally {
      await node.stop();
    }
  }
});
