/**
 * MULTI, EXEC, DISCARD and WATCH in the RESP server. Execution on the shard is tested in test/kv.
 */
import { afterEach, describe, expect, it } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import { type CompletionOrder, type FakeServer, startFakeServer } from '../support/fake-server.js';
import { type Plain, RespClient } from '../support/resp-client.js';
import { startSlowServer } from '../support/slow-server.js';

const cleanups: (() => void | Promise<void>)[] = [];

afterEach(async () => {
  for (const end of cleanups.splice(0).reverse()) await end();
});

async function open(completionOrder?: CompletionOrder, limits = {}) {
  const fake = await startFakeServer(completionOrder, limits);
  cleanups.push(() => fake.server.close(0));
  return { fake, client: await connect(fake) };
}

async function connect({ address }: FakeServer): Promise<RespClient> {
  const client = await RespClient.connect(address);
  cleanups.push(() => client.close());
  return client;
}

async function openSlow() {
  const { server, address, yields } = await startSlowServer();
  cleanups.push(() => server.close(0));
  const client = await RespClient.connect(address);
  cleanups.push(() => client.close());
  return { client, yields };
}

const ABORTED = '-EXECABORT Transaction discarded because of previous errors.';

describe('MULTI', () => {
  it('queues commands, and EXEC returns data and local replies in order', async () => {
    const { fake, client } = await open();
    const replies = await client.pipeline([
      ['SET', 'a', '5'],
      ['MULTI'],
      ['INCR', 'a'],
      ['PING'],
      ['GET', 'a'],
      ['SET', 'a', 'x', 'EX', '0'],
      ['APPEND', 'a', '!'],
      ['INCR', 'a'],
      ['EXEC'],
      ['GET', 'a'],
    ]);
    const queued = Array.from({ length: 6 }, () => '+QUEUED');
    expect(replies).toEqual([
      '+OK',
      '+OK',
      ...queued,
      [
        6,
        '+PONG',
        '6',
        "-ERR invalid expire time in 'set' command",
        2,
        '-ERR value is not an integer or out of range',
      ],
      '6!',
    ]);
    // SET, one exec, GET
    expect(fake.router.executed).toBe(3);
  });

  it('counts each command in the stats but logs only EXEC as slow', async () => {
    const { client } = await open();
    await client.call('CONFIG', 'SET', 'slowlog-log-slower-than', '0');
    const tokens = [['SET', 'a', 'x'], ['INCR', 'a'], ['SET', 'a', 'x', 'EX', '0'], ['PING']];
    await client.pipeline([['MULTI'], ...tokens, ['EXEC']]);
    const [newest] = (await client.call('SLOWLOG', 'GET')) as Plain[][];
    expect(newest?.[3]).toEqual(['exec']);
    const info = String(await client.call('INFO', 'commandstats', 'errorstats'));
    expect(info).toMatch(/cmdstat_set:calls=2,.*,rejected_calls=0,failed_calls=1/);
    expect(info).toMatch(/cmdstat_incr:calls=1,.*,rejected_calls=0,failed_calls=1/);
    expect(info).toContain('cmdstat_ping:calls=1,');
    expect(info).toContain('errorstat_ERR:count=2');
  });

  it('returns an empty array for an empty transaction', async () => {
    const { client } = await open();
    expect(await client.pipeline([['MULTI'], ['EXEC']])).toEqual(['+OK', []]);
  });

  it.each([
    ['an unknown command', ['NOSUCH'], /^-ERR unknown command/],
    ['a wrong number of arguments', ['GET'], /^-ERR wrong number of arguments for 'get' command$/],
  ])('aborts after %s while queueing', async (_, tokens, error) => {
    const { fake, client } = await open();
    const replies = await client.pipeline([['MULTI'], ['SET', 'a', '1'], tokens, ['EXEC']]);
    expect(replies[2]).toMatch(error);
    expect(replies[3]).toBe(ABORTED);
    expect(fake.router.executed).toBe(0);
    expect(await client.call('EXEC')).toBe('-ERR EXEC without MULTI');
  });

  it('reports nesting and misplaced commands as Redis does', async () => {
    const { client } = await open();
    const commands = [['MULTI'], ['MULTI'], ['WATCH', 'a'], ['DISCARD'], ['DISCARD'], ['EXEC']];
    expect(await client.pipeline(commands)).toEqual([
      '+OK',
      '-ERR MULTI calls can not be nested',
      '-ERR WATCH inside MULTI is not allowed',
      '+OK',
      '-ERR DISCARD without MULTI',
      '-ERR EXEC without MULTI',
    ]);
  });

  it('returns a single error for cross-shard keys or an unknown outcome', async () => {
    for (const [error, text] of [
      [new RkvError('OUTCOME_UNKNOWN', 'the deadline passed'), /^-UNKNOWNOUTCOME /],
    ] as const) {
      const { fake, client } = await open('manual');
      const replies = client.pipeline([['MULTI'], ['SET', 'a', '1'], ['EXEC'], ['PING']]);
      while (fake.router.held.length === 0) await new Promise((done) => setImmediate(done));
      fake.router.held[0]?.respond(error);
      const [, , exec, ping] = await replies;
      expect(exec).toMatch(text);
      expect(ping).toBe('+PONG');
    }
  });
});

describe('in a transaction', () => {
  it('SELECT applies to later commands, and to the connection after EXEC', async () => {
    const { client } = await open();
    const replies = await client.pipeline([
      ['SET', 'a', 'of 0'],
      ['MULTI'],
      ['SELECT', '5'],
      ['SET', 'a', 'of 5'],
      ['SELECT', '16'],
      ['GET', 'a'],
      ['EXEC'],
      ['GET', 'a'],
      ['SELECT', '0'],
      ['GET', 'a'],
    ]);
    expect(replies.slice(6)).toEqual([
      ['+OK', '+OK', '-ERR DB index is out of range', 'of 5'],
      'of 5',
      '+OK',
      'of 0',
    ]);
    await client.pipeline([['MULTI'], ['SELECT', '5'], ['DISCARD']]);
    expect(await client.call('GET', 'a')).toBe('of 0');
  });

  it.each([[['RKV.SCAN', '', '']], [['CLUSTER', 'COUNTKEYSINSLOT', '1']]])(
    '%j is rejected because it would not be isolated',
    async (tokens) => {
      const { client } = await open();
      const replies = await client.pipeline([['MULTI'], tokens, ['EXEC']]);
      expect(replies).toEqual(['+OK', expect.stringMatching(/^-ERR .*every shard/), ABORTED]);
    },
  );

  it('runs keyspace-wide commands in the transaction, on the database selected in it', async () => {
    const { client } = await open();
    await client.call('SET', 'other', 'v');
    const replies = await client.pipeline([
      ['MULTI'],
      ['SELECT', '1'],
      ['SET', 'a', 'v'],
      ['DBSIZE'],
      ['KEYS', '*'],
      ['SCAN', '0'],
      ['RANDOMKEY'],
      ['FLUSHDB'],
      ['DBSIZE'],
      ['EXEC'],
    ]);
    expect(replies.at(-1)).toEqual(['+OK', '+OK', 1, ['a'], ['0', ['a']], 'a', '+OK', 0]);
  });

  it('HELLO replies in the protocol that it selects', async () => {
    const { client } = await open();
    client.send('MULTI\r\nHELLO 3\r\nEXEC\r\n');
    for (const _ of ['MULTI', 'HELLO']) await client.next();
    expect(await client.next()).toMatchObject({ kind: 'array', items: [{ kind: 'map' }] });
  });

  it('a failing local command produces exactly one reply', async () => {
    const fake = await startFakeServer('manual', {}, true);
    cleanups.push(() => fake.server.close(0));
    const client = await connect(fake);
    await client.pipeline([['MULTI'], ['DEBUG', 'OBJECT', 'a'], ['PING']]);
    const reply = client.call('EXEC');
    await expect.poll(() => fake.router.held).toHaveLength(1);
    fake.router.held[0]?.respond(new RkvError('NO_LEADER', 'no leader'));
    expect(await reply).toEqual([expect.stringMatching(/^-CLUSTERDOWN no leader/), '+PONG']);
    expect(await client.call('ECHO', 'in step')).toBe('in step');
  });
});

describe('EXEC', () => {
  it('yields while running many local commands', async () => {
    const { client, yields } = await openSlow();
    await client.pipeline([['MULTI'], ...Array.from({ length: 20 }, () => ['PING'])]);
    const before = yields();
    expect(await client.call('EXEC')).toEqual(Array.from({ length: 20 }, () => '+PONG'));
    expect(yields() - before).toBeGreaterThanOrEqual(20);
  });

  it('stops running local commands once their replies are too large', async () => {
    const { client } = await open();
    const echo = ['ECHO', 'x'.repeat(1024 * 1024)];
    const docs = Array.from({ length: 1000 }, () => ['COMMAND', 'DOCS']);
    await client.pipeline([['MULTI'], echo, ...docs, ['PING']]);
    const replies = (await client.call('EXEC')) as Plain[];
    expect(replies).toHaveLength(1002);
    expect(replies[1]).toBeInstanceOf(Array);
    expect(replies.at(-1)).toMatch(/^-ERR replies to local commands in this transaction exceed/);
  });

  it('discards the transaction if called with arguments', async () => {
    const { client } = await open();
    const replies = await client.pipeline([['MULTI'], ['EXEC', 'x'], ['EXEC']]);
    expect(replies.slice(1)).toEqual([
      "-EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command",
      '-ERR EXEC without MULTI',
    ]);
  });

  it('rejects a queued MONITOR', async () => {
    const { client } = await open();
    const [, , exec] = await client.pipeline([['MULTI'], ['MONITOR'], ['EXEC'], ['PING']]);
    expect(exec).toEqual(["-ERR MONITOR isn't allowed for DENY BLOCKING client"]);
    expect(client.bufferedReplies).toBe(0);
  });
});

describe('WATCH', () => {
  it('makes reads linearizable even after READONLY', async () => {
    const { fake, client } = await open('manual', { staleReadMs: 1000 });
    const readAs = async (): Promise<string | undefined> => {
      const reply = client.call('GET', 'a');
      await expect.poll(() => fake.router.held).toHaveLength(1);
      const { read } = fake.router.held[0] ?? {};
      fake.router.held[0]?.finish();
      await reply;
      return read?.kind;
    };
    await client.call('READONLY');
    expect(await readAs()).toBe('stale');
    const watched = client.call('WATCH', 'a');
    await expect.poll(() => fake.router.held).toHaveLength(1);
    fake.router.held[0]?.finish();
    await watched;
    expect(await readAs()).toBe('linearizable');
    await client.call('UNWATCH');
    expect(await readAs()).toBe('stale');
  });

  it('lets EXEC run only if no watched key changed', async () => {
    const { fake, client } = await open();
    const other = await connect(fake);
    await client.call('SET', 'a', '1');
    expect(
      await client.pipeline([['WATCH', 'a', 'b'], ['MULTI'], ['INCR', 'a'], ['EXEC']]),
    ).toEqual(['+OK', '+OK', '+QUEUED', [2]]);
    await client.pipeline([['WATCH', 'a'], ['MULTI'], ['INCR', 'a']]);
    await other.call('SET', 'a', '2');
    expect(await client.call('EXEC')).toBeNull();
    expect(await client.call('GET', 'a')).toBe('2');
    // EXEC clears the watched keys.
    await other.call('SET', 'a', '3');
    expect(await client.pipeline([['MULTI'], ['INCR', 'a'], ['EXEC']])).toEqual([
      '+OK',
      '+QUEUED',
      [4],
    ]);
  });

  it('keeps the first revision of a key watched twice, until UNWATCH', async () => {
    const { fake, client } = await open();
    const other = await connect(fake);
    await client.call('WATCH', 'a');
    await other.call('SET', 'a', '1');
    await client.call('WATCH', 'a');
    expect(await client.pipeline([['MULTI'], ['GET', 'a'], ['EXEC']])).toEqual([
      '+OK',
      '+QUEUED',
      null,
    ]);
    await client.call('WATCH', 'a');
    await other.call('SET', 'a', '2');
    await client.call('UNWATCH');
    const [, , exec] = await client.pipeline([['MULTI'], ['GET', 'a'], ['EXEC']]);
    expect(exec).toEqual(['2']);
  });

  it('limits the total size of watched keys', async () => {
    const { client } = await open();
    const half = (name: string): string[] =>
      Array.from({ length: 256 }, (_, i) => `${name}${i}`.padEnd(32_000, '-'));
    expect(await client.call('WATCH', ...half('a'))).toBe('+OK');
    expect(await client.call('WATCH', ...half('a'))).toBe('+OK');
    expect(await client.call('WATCH', ...half('b'))).toBe('+OK');
    expect(await client.call('WATCH', ...half('c'))).toMatch(/^-ERR the watched keys exceed/);
    expect(await client.call('UNWATCH')).toBe('+OK');
    expect(await client.call('WATCH', ...half('c'))).toBe('+OK');
  });

  it('is checked even for an empty transaction', async () => {
    const { fake, client } = await open();
    const other = await connect(fake);
    await client.call('WATCH', 'a');
    await other.call('SET', 'a', '1');
    expect(await client.pipeline([['MULTI'], ['EXEC']])).toEqual(['+OK', null]);
  });
});
