import { createHash } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ALL_GRANTS } from '../../src/api/users.js';
import { REDIS } from '../../src/kv/access/categories.js';
import { MAX_GROUPED_REQUESTS } from '../../src/kv/request.js';
import { RESP_SPECS } from '../../src/redis/commands/table.js';
import { CommandRegistry } from '../../src/redis/registry.js';
import { startRespServer } from '../../src/redis/server.js';
import type { RespServer, RespServerOptions } from '../../src/redis/types.js';
import { USER_CHANGED } from '../../src/server/auth/caller.js';
import { IMPLICIT_USER } from '../../src/server/auth/user-service.js';
import { memoryAccessControl } from '../server/auth/support.js';
import { type ManualClock, manualClock } from '../support/manual-clock.js';
import { FakeRouter, serverOptions } from './support/fake-server.js';
import { plain, RespClient } from './support/resp-client.js';

const ENTRIES = new CommandRegistry(RESP_SPECS).entries.flatMap((entry) =>
  entry.subcommands ? entry.subentries : [entry],
);
const NOPERM = expect.stringMatching(/^-NOPERM/);
let server: RespServer;
let pubsub: RespServerOptions['pubsub'];
let clock: ManualClock;
let node: ReturnType<typeof memoryAccessControl>;
let admin: RespClient;
let app: RespClient;

const run = (client: RespClient, line: string) => client.call(...line.split(' '));

async function open(user?: string, address = server.address): Promise<RespClient> {
  const client = await RespClient.connect(address!);
  if (user !== undefined) expect(await client.call('AUTH', user, 'any')).toBe('+OK');
  return client;
}

beforeEach(async () => {
  clock = manualClock(1, setImmediate);
  node = memoryAccessControl();
  await node.auth.users.import('test', [{ ...IMPLICIT_USER, name: 'admin' }]);
  const options = serverOptions(new FakeRouter(() => 0));
  pubsub = options.pubsub;
  server = await startRespServer({
    ...options,
    listenSentinel: '127.0.0.1:0',
    auth: node.auth,
    clock,
  });
  admin = await open('admin');
  await run(
    admin,
    'ACL SETUSER app on nopass ~app:* %R~shared:* &news.* +@all -@admin -script|flush',
  );
  app = await open('app');
});

afterEach(async () => {
  await server.close(0);
  await node.auth.close();
});

it('broadcasts only the names of keys that a user may read', async () => {
  expect(await run(app, 'CLIENT TRACKING ON BCAST')).toMatch(/^-NOPERM/);
  const id = await run(admin, 'CLIENT ID');
  expect(await run(app, `CLIENT TRACKING ON REDIRECT ${id}`)).toMatch(/does not exist/);
  expect(await run(app, 'CLIENT TRACKING ON BCAST PREFIX shared:')).toBe('+OK');
  await run(admin, 'ACL SETUSER app resetkeys ~app:*');
  await app.whenClosed();
});

it('broadcasts nothing to a user that has patterns but not the read right', async () => {
  await node.auth.users.update('test', 'app', { ...ALL_GRANTS, rights: [] });
  expect(await run(app, 'CLIENT TRACKING ON BCAST')).toMatch(/^-NOPERM/);
});

it('stops redirecting to a connection that logs in as another user', async () => {
  const target = await open('app');
  await run(target, 'HELLO 3');
  await run(app, `CLIENT TRACKING ON REDIRECT ${await run(target, 'CLIENT ID')}`);
  await run(target, 'AUTH admin any');
  await run(admin, 'ACL SETUSER app ~*');
  await run(app, 'GET app:1');
  await run(app, 'FLUSHALL');
  expect(await run(app, 'CLIENT TRACKINGINFO')).toContainEqual(['on', 'broken_redirect']);
  expect(await run(target, 'PING')).toBe('+PONG');
});

describe('on the Sentinel port', () => {
  it('needs a login, and grants discovery but no failover with @connection', async () => {
    await run(admin, 'ACL SETUSER app -@all +@connection');
    const client = await open(undefined, server.sentinelAddress);
    for (const line of ['SENTINEL MASTERS', 'INFO', 'ROLE', 'SUBSCRIBE +sdown'])
      expect(await run(client, line), line).toMatch(/^-NOAUTH/);
    await run(client, 'AUTH app any');
    expect(await run(client, 'SENTINEL MASTERS')).toEqual([]);
    expect(await run(client, 'SENTINEL FAILOVER mymaster')).toEqual(NOPERM);
    expect(await run(admin, 'ACL SETUSER app -sentinel|masters')).toBe('+OK');
    expect(await run(client, 'SENTINEL MASTERS')).toEqual(NOPERM);
  });

  it('needs no channel permissions, unlike on a data port', async () => {
    expect(await run(app, 'SUBSCRIBE +switch-master')).toEqual(NOPERM);
    const client = await open('app', server.sentinelAddress);
    expect(await run(client, 'PSUBSCRIBE *')).toEqual(['psubscribe', '*', 1]);
    await run(admin, 'ACL SETUSER app resetchannels');
    expect(await run(client, 'SUBSCRIBE +sdown')).toEqual(['subscribe', '+sdown', 2]);
    await run(admin, 'ACL SETUSER app -psubscribe');
    await client.whenClosed();
  });
});

describe('before login', () => {
  it('rejects every command except AUTH, HELLO, QUIT and RESET', async () => {
    const client = await open();
    for (const { fullName, spec, nameTokens } of ENTRIES) {
      if (['auth', 'quit', 'reset'].includes(fullName)) continue;
      const args = new Array(Math.abs(spec.arity) - nameTokens).fill('1');
      expect(await client.call(...fullName.split('|'), ...args), fullName).toMatch(/^-NOAUTH/);
    }
  });

  it.each(['*11\r\n', '*1\r\n$16385\r\n', 'x'.repeat(16_385)])(
    'closes the connection for large request %#',
    async (bytes) => {
      const client = await open();
      client.send(bytes);
      expect(await client.next()).toMatchObject({
        text: expect.stringContaining('Protocol error'),
      });
      await client.whenClosed();
    },
  );

  it('accepts a large request that is pipelined behind the login', async () => {
    const replies = await (await open()).pipeline([
      ['HELLO', '3', 'AUTH', 'app', 'x'],
      ['SET', 'app:1', 'x'.repeat(100_000)],
    ]);
    expect(replies[1]).toBe('+OK');
  });

  it('buffers little for a client that never reads', async () => {
    const client = await open();
    client.socket.pause();
    client.send(`${'x'.repeat(128)} ${'y'.repeat(128)}\r\n`.repeat(80_000));
    const buffers = async () =>
      /qbuf=(\d+).*omem=(\d+).*user=default/
        .exec(String(await run(admin, 'CLIENT LIST')))!
        .slice(1)
        .map(Number);
    await vi.waitFor(async () => {
      const before = await buffers();
      expect(Math.min(...before)).toBeGreaterThan(0);
      expect(await buffers()).toEqual(before);
    }, 15_000);
    expect(Math.max(...(await buffers()))).toBeLessThan(1024 * 1024);
    client.close();
  });

  it('lets a login wait for longer than ten seconds, and closes only if it fails', async () => {
    const caller = await node.auth.login({ user: 'app', password: Buffer.alloc(0) }, 'a:1');
    const turns: (() => void)[] = [];
    vi.spyOn(node.auth, 'login').mockImplementation(async ({ user }) => {
      await new Promise<void>((resolve) => turns.push(resolve));
      return user === 'app' ? caller : node.auth.anonymous();
    });
    const [valid, guesser] = [await open(), await open()];
    const replies = Promise.all([run(valid, 'AUTH app any'), run(guesser, 'AUTH other any')]);
    await expect.poll(() => turns).toHaveLength(2);
    clock.advance(20_000);
    for (const start of turns) start();
    expect(await replies).toEqual(['+OK', expect.stringMatching(/^-WRONGPASS/)]);
    clock.advance(10_000);
    await guesser.whenClosed();
    expect(await run(valid, 'PING')).toBe('+PONG');
  });

  it('closes the connection after ten seconds, also after RESET', async () => {
    const client = await open();
    await run(client, 'PING');
    await run(app, 'RESET');
    clock.advance(10_000);
    await Promise.all([client.whenClosed(), app.whenClosed()]);
    expect(await run(admin, 'PING')).toBe('+PONG');
  });
});

describe('permissions', () => {
  it('checks its own calls with the categories of their Redis equivalents', () => {
    for (const command of Object.values(REDIS))
      expect(ENTRIES.find(({ fullName }) => fullName === command.name)?.acl).toEqual(command);
  });

  it.each([
    'FLUSHALL',
    'DEBUG SLEEP 0',
    'CONFIG GET *',
    'MONITOR',
    'SLOWLOG GET',
    'CLIENT UNBLOCK 1',
    'ACL LIST',
    'ACL SETUSER app +@all',
    'KEYS *',
    'KEYS app*',
    'SCAN 0',
    'SCAN 0 MATCH app:* MATCH *',
    'DBSIZE',
    'CLUSTER GETKEYSINSLOT 1 1',
    'WATCH x',
    'MEMORY USAGE x',
    'SUBSCRIBE news.a x',
    'SSUBSCRIBE x',
    'PSUBSCRIBE n*',
    'PUBSUB CHANNELS',
    'BLPOP x 0',
  ])('denies %s', async (line) => {
    expect(await run(app, line)).toEqual(NOPERM);
  });

  it('logs admin actions, allowed or not', async () => {
    await run(app, 'FLUSHALL');
    expect(node.log).toContainEqual(
      expect.objectContaining({ message: 'admin action', user: 'admin', action: 'acl|setuser' }),
    );
    expect(node.log.at(-1)).toMatchObject({
      message: 'admin action denied',
      user: 'app',
      action: 'flushall',
    });
  });

  it.each([
    ['script|flush', ['RKV.EXEC 0 0 SCRIPT|FLUSH 0 0 script|flush 0']],
    ['script|flush', ['RKV.EXEC 0 0 get 1 app:1 0 script|flush 0']],
    ['script|flush', ['RKV.EXEC 0 0 rkv.once 3 id script|flush sync']],
    ['script|flush', ['MULTI', 'SCRIPT FLUSH', 'EXEC']],
    ['config|resetstat', ['MULTI', 'CONFIG RESETSTAT', 'EXEC']],
    ['flushall', ['RKV.ONCE id flushall sync']],
    ['rkv.scripts', ['RKV.SCRIPTS sha']],
  ])('logs %s once for %j', async (action, lines) => {
    node.log.length = 0;
    for (const client of [admin, app]) await client.pipeline(lines.map((line) => line.split(' ')));
    expect(node.log).toMatchObject([
      { message: 'admin action', user: 'admin', action },
      { message: 'admin action denied', user: 'app', action },
    ]);
  });

  it.each(['SCRIPT FLUSH', 'CONFIG RESETSTAT'])(
    'logs a queued %s as denied if the right is gone by EXEC',
    async (line) => {
      await run(admin, 'ACL SETUSER app +@admin +script');
      node.log.length = 0;
      await app.pipeline([['MULTI'], line.split(' ')]);
      await run(admin, 'ACL SETUSER app -@admin -script');
      await run(app, 'EXEC');
      expect(node.log.filter((entry) => 'client' in entry)).toMatchObject([
        { action: 'acl|setuser' },
        { message: 'admin action denied', user: 'app' },
      ]);
    },
  );

  it('aborts a transaction that has a denied command', async () => {
    const replies = await app.pipeline([
      ['MULTI'],
      ['SET', 'app:1', 'v'],
      ['GET', 'x'],
      ['EXEC'],
      ['GET', 'app:1'],
    ]);
    expect(replies.slice(2)).toEqual([NOPERM, expect.stringMatching(/^-EXECABORT/), null]);
  });
});

describe('revocation', () => {
  /** Logs in to a second server, whose requests wait until the test answers them. */
  async function openSlow() {
    const router = new FakeRouter('manual');
    const options = { ...serverOptions(router), auth: node.auth, clock };
    const follow = vi.spyOn(options.keyChanges, 'follow');
    const slow = await startRespServer(options);
    onTestFinished(() => slow.close(0));
    const client = await RespClient.connect(slow.address!);
    await run(client, 'AUTH app any');
    const nextRequest = () => vi.waitUntil(() => router.held[0], { timeout: 10_000, interval: 1 });
    return { router, client, follow, nextRequest };
  }

  it.each([
    'SET app:1 v',
    'SET app:1 v,SET app:2 v',
    'EVAL return 1 app:1',
    'KEYS app:*',
    'MULTI,SET app:1 v,EXEC',
    'MULTI,PING,SET app:1 v,EXEC',
  ])('resends %s after a change only while it is allowed', async (lines) => {
    const { client, nextRequest } = await openSlow();
    const replies = client.pipeline(lines.split(',').map((line) => line.split(' ')));
    for (const rule of ['~more:*', 'resetkeys']) {
      const request = await nextRequest();
      await run(admin, `ACL SETUSER app ${rule}`);
      request.respond(USER_CHANGED);
    }
    expect((await replies).at(-1)).toEqual(NOPERM);
  });

  it('applies to a command that waits for CLIENT UNPAUSE', async () => {
    await run(admin, 'CLIENT PAUSE 100000 WRITE');
    const reply = run(app, 'SET app:1 v');
    await expect.poll(() => run(admin, 'CLIENT LIST')).toContain('cmd=set');
    await run(admin, 'ACL SETUSER app resetkeys');
    await run(admin, 'CLIENT UNPAUSE');
    expect(await reply).toEqual(NOPERM);
  });

  it('flushes a tracking client, and then reports only the keys that it reads again', async () => {
    const { client, follow, nextRequest } = await openSlow();
    const get = (key: string) =>
      Promise.all([client.call('GET', key), nextRequest().then((request) => request.finish())]);
    await run(client, 'HELLO 3');
    await run(client, 'CLIENT TRACKING ON');
    await get('shared:1');
    await run(admin, 'ACL SETUSER app resetkeys ~app:*');
    expect(await run(client, 'PING')).toEqual(['invalidate', null]);
    await client.next();
    await get('app:1');
    await follow.mock.lastCall![0].onChanges(['shared:1', 'app:1'].map((key) => [key, 0, 1]));
    expect(await run(client, 'PING')).toEqual(['invalidate', ['app:1']]);
  });

  it.each([
    ['SUBSCRIBE news.a', 'resetchannels'],
    ['SUBSCRIBE news.a', '-subscribe'],
    ['SSUBSCRIBE news.a', 'resetchannels'],
    ['CLIENT TRACKING ON', '-client|tracking'],
  ])('ends %s after %s', async (line, rule) => {
    await run(app, line);
    await run(admin, `ACL SETUSER app ${rule}`);
    await app.whenClosed();
  });

  it.each([
    ['SET app:1 v', NOPERM],
    ['SUBSCRIBE news.a', [NOPERM]],
  ])('applies to a queued %s', async (line, reply) => {
    await run(app, 'MULTI');
    expect(await run(app, line)).toBe('+QUEUED');
    await run(admin, 'ACL SETUSER app resetkeys resetchannels');
    expect(await run(app, 'EXEC')).toEqual(reply);
  });

  it('disconnects a subscriber only when it loses its channel', async () => {
    await run(app, 'PSUBSCRIBE news.eu.*');
    await run(admin, 'ACL SETUSER app resetkeys');
    expect(await run(app, 'PING')).toEqual(['pong', '']);
    await run(admin, 'ACL SETUSER app resetchannels');
    await app.whenClosed();
  });

  it('sends keyspace notifications only for the keys that a subscriber may read', async () => {
    const publish = (channel: string, payload: string) =>
      pubsub.publish(['channel', Buffer.from(channel), Buffer.from(payload)]);
    const events = (key: string) =>
      Promise.all([publish(`__keyspace@0__:${key}`, 'set'), publish('__keyevent@12__:set', key)]);
    await run(admin, 'ACL SETUSER app allchannels');
    await run(app, 'PSUBSCRIBE *');
    expect(await events('secret')).toEqual([0, 0]);
    expect(await events('shared:1')).toEqual([1, 1]);
    expect(plain(await app.next())).toEqual(['pmessage', '*', '__keyspace@0__:shared:1', 'set']);
    expect(plain(await app.next())).toEqual(['pmessage', '*', '__keyevent@12__:set', 'shared:1']);
    await run(admin, 'ACL SETUSER app resetkeys');
    expect(await events('shared:1')).toEqual([0, 0]);
    expect(await publish('__other__:secret', 'secret')).toBe(1);
  });

  it('rejects pipelined commands that were still queued', async () => {
    const { router, client } = await openSlow();
    // The reads fill a group, so the writes wait.
    const reads = Array<string[]>(MAX_GROUPED_REQUESTS).fill(['GET', 'app:1']);
    const replies = client.pipeline([...reads, ['SET', 'app:1', 'v'], ['SET', 'app:2', 'v']]);
    await expect.poll(() => router.held.length).toBe(1);
    await run(admin, 'ACL SETUSER app resetkeys %R~app:*');
    router.held[0]?.finish();
    expect((await replies).slice(-2)).toEqual([NOPERM, NOPERM]);
  });

  it('disconnects a monitor', async () => {
    await node.auth.users.update('test', 'app', ALL_GRANTS);
    expect(await run(app, 'MONITOR')).toBe('+OK');
    await run(admin, 'ACL SETUSER app -@admin');
    await app.whenClosed();
  });

  it.each([
    'ACL DELUSER app',
    'ACL SETUSER app off',
    'ACL SETUSER app resetpass',
    'CLIENT KILL USER app',
  ])('disconnects after %s', async (line) => {
    await run(admin, line);
    await app.whenClosed();
  });
});

describe('ACL', () => {
  const APP =
    'user app on nopass sanitize-payload ~app:* %R~shared:* resetchannels &news.* +@all -@admin -script|flush';

  it.each(['-flushal', '-rkv.get', '+@strings', '(~x on)', '#abc', '%X~a', 'nonsense'])(
    'rejects the rule %s and changes nothing',
    async (rule) => {
      expect(await run(admin, `ACL SETUSER app allkeys ${rule}`)).toMatch(
        /^-ERR Error in ACL SETUSER/,
      );
      expect(await run(admin, 'ACL LIST')).toContain(APP);
    },
  );

  it('rotates passwords without showing them', async () => {
    await run(admin, 'CONFIG SET slowlog-log-slower-than 0');
    await run(admin, 'ACL SETUSER default on >secret1 >secret2');
    const [first, second] = [await open(), await open()];
    expect([await run(first, 'AUTH secret1'), await run(second, 'AUTH secret2')]).toEqual([
      '+OK',
      '+OK',
    ]);
    await run(admin, 'ACL SETUSER default <secret1');
    await first.whenClosed();
    await run(admin, 'ACL SETUSER default reset on >secret2 +acl|whoami');
    expect(await run(second, 'AUTH secret1')).toMatch(/^-WRONGPASS/);
    expect(await run(second, 'ACL WHOAMI')).toBe('default');
    await run(admin, 'ACL DRYRUN app AUTH secret3');
    const shown = String(
      await admin.pipeline([
        ['SLOWLOG', 'GET'],
        ['ACL', 'LIST'],
        ['ACL', 'GETUSER', 'default'],
      ]),
    );
    expect(shown).toContain('(redacted)');
    expect(shown).not.toMatch(/secret|scrypt/);
  });

  it('accepts the SHA-256 digest of a password in place of the password', async () => {
    const digest = (password: string) => createHash('sha256').update(password).digest('hex');
    await run(admin, `ACL SETUSER app #${digest('one')} >two !${digest('two')}`);
    expect(await run(await open(), 'AUTH app one')).toBe('+OK');
    expect(await node.auth.users.records()).toMatchObject([
      {},
      { passwordHashes: [expect.not.stringContaining(digest('one'))] },
    ]);
  });

  it('lists presets as the rules that they stand for', async () => {
    await node.auth.users.update('test', 'app', { rights: ['read', 'write', '-del'] });
    const rules = (await run(admin, 'ACL LIST')) as string[];
    await run(admin, rules[1]!.replace('user app', 'ACL SETUSER copy'));
    expect(await run(admin, 'ACL GETUSER copy')).toEqual(await run(admin, 'ACL GETUSER app'));
    const replies = await app.pipeline([
      ['SET', 'app:1', 'v'],
      ['DEL', 'app:1'],
      ['CLIENT', 'LIST'],
    ]);
    expect(replies).toEqual(['+OK', NOPERM, NOPERM]);
  });

  it('logs failed logins without unknown names, and counts denials in INFO', async () => {
    await run(app, 'FLUSHALL');
    await run(app, 'AUTH s3cret x');
    expect(await run(admin, 'ACL LOG 1')).toEqual([expect.arrayContaining(['auth', '(redacted)'])]);
    expect(await run(admin, 'INFO stats')).toMatch(/denied_auth:1.*denied_cmd:0.*denied_key:1/s);
  });

  it('describes users and categories', async () => {
    expect(await run(admin, 'ACL USERS')).toEqual(['admin', 'app']);
    expect(await run(admin, 'ACL GETUSER app')).toContain('~app:* %R~shared:*');
    expect(await run(admin, 'ACL DRYRUN app GET shared:1')).toBe('+OK');
    expect(await run(admin, 'ACL DRYRUN app DEL shared:1')).toContain("access the 'shared:1' key");
    expect(await run(app, 'ACL HELP')).toContain('+WHOAMI');
    expect(await run(admin, 'ACL SAVE')).toBe('+OK');
    expect(await run(app, 'ACL CAT dangerous')).toContain('flushall');
    expect(await run(app, 'ACL GENPASS 20')).toMatch(/^[\da-f]{5}$/);
  });
});
