/** Ordering and grouping of one connection's pipelined commands. */

import * as fc from 'fast-check';
import { afterEach, describe, expect, it } from 'vitest';
import { errorReply } from '../../../src/api/reply.js';
import type { RoutedResponse } from '../../../src/cluster/router/types.js';
import { RkvError } from '../../../src/common/errors.js';
import { REPLY_TOO_LARGE } from '../../../src/kv/handler/errors.js';
import { commandRequest, commandsOf, MAX_GROUPED_REQUESTS } from '../../../src/kv/request.js';
import { Lane, MAX_LARGE_GROUP_BYTES, PendingCommand } from '../../../src/redis/pipeline/lane.js';
import { type CompletionOrder, type FakeServer, startFakeServer } from '../support/fake-server.js';
import { type Plain, plain, RespClient } from '../support/resp-client.js';

const cleanups: (() => void | Promise<void>)[] = [];

afterEach(async () => {
  for (const end of cleanups.splice(0).reverse()) await end();
});

async function open(
  completionOrder?: CompletionOrder,
  limits: Parameters<typeof startFakeServer>[1] = {},
  port: 'address' | 'clusterAddress' = 'address',
): Promise<{ fake: FakeServer; client: RespClient }> {
  const fake = await startFakeServer(completionOrder, limits);
  const client = await RespClient.connect(fake[port]);
  cleanups.push(() => fake.server.close(0));
  cleanups.push(() => client.close());
  return { fake, client };
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}

const split = (...lines: string[]): string[][] => lines.map((line) => line.split(' '));
const repeat = (count: number, line: string): string[] => Array<string>(count).fill(line);

/** The command names of each request in flight. */
const inFlight = ({ router }: FakeServer): string[] =>
  router.held.map(({ work }) => Array.from(commandsOf(work), ({ name }) => name).join(' '));

/** Waits for the only request in flight, checks its commands, and runs it or gives it `response`. */
async function serve(fake: FakeServer, names: string, response?: RoutedResponse): Promise<void> {
  await until(() => fake.router.held.length > 0);
  expect(inFlight(fake)).toEqual([names]);
  if (response === undefined) fake.router.held[0]?.finish();
  else fake.router.held[0]?.respond(response);
}

async function untilReceived(fake: FakeServer, name: string): Promise<void> {
  const observer = await RespClient.connect(fake.address);
  cleanups.push(() => observer.close());
  await expect.poll(() => observer.call('CLIENT', 'LIST')).toContain(`cmd=${name}`);
}

const UNKNOWN = new RkvError('OUTCOME_UNKNOWN', 'the deadline passed');
const NO_LEADER = new RkvError('NO_LEADER', 'no leader');
const unknown = expect.stringMatching(/^-UNKNOWNOUTCOME/);
const clusterDown = expect.stringMatching(/^-CLUSTERDOWN/);
const skipped = expect.stringMatching(/^-TRYAGAIN not run.*nothing was changed$/);

/** In different buckets, none of which the cluster port redirects. */
const key = fc.constantFrom('a', 'b', 'f');
const value = fc.constantFrom('1', '2', 'x');
const command = fc.oneof(
  fc.tuple(fc.constant('GET'), key),
  fc.tuple(fc.constant('SET'), key, value),
  fc.tuple(fc.constant('INCR'), key),
  fc.tuple(fc.constant('APPEND'), key, value),
  fc.tuple(fc.constant('DEL'), key, key),
  fc.tuple(fc.constant('MGET'), key, key, key),
  fc.tuple(fc.constant('MSET'), key, value, key, value),
  fc.tuple(fc.constant('EXISTS'), key, key),
  fc.tuple(fc.constant('PING'), value),
  fc.tuple(fc.constant('NOSUCH'), key),
);

/** Completes pending requests in a seeded random order. */
const randomOrder = (seed: number): ((waiting: number) => number) => {
  let state = seed + 1;
  return (waiting) => {
    state = (state * 1_103_515_245 + 12_345) % 2_147_483_648;
    return state % waiting;
  };
};

async function read(client: RespClient, count: number): Promise<Plain[]> {
  const replies: Plain[] = [];
  while (replies.length < count) replies.push(plain(await client.next()));
  return replies;
}

const counted = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

describe('a pipeline', () => {
  it.each([
    ['address', 'connection'],
    ['clusterAddress', 'connection'],
    ['address', 'slot'],
  ] as const)(
    'matches sequential execution in any shard completion order: %s, order per %s',
    async (port, order) => {
      await fc.assert(
        fc.property(fc.array(command, { maxLength: 40 }), fc.nat(), async (commands, seed) => {
          const batched = await open(randomOrder(seed), { order }, port);
          const sequential = await open();
          const expected: Plain[] = [];
          for (const tokens of commands) expected.push(await sequential.client.call(...tokens));
          expect(await batched.client.pipeline(commands)).toEqual(expected);
          for (const end of cleanups.splice(0).reverse()) await end();
        }),
        { numRuns: 60 },
      );
    },
  );

  it('sends a lone command as it is, and those that arrive meanwhile as the next group', async () => {
    const { fake, client } = await open('manual');
    client.send('SET a 1\r\n');
    await until(() => fake.router.held.length === 1);
    expect(fake.router.held[0]?.work.kind).toBe('command');
    client.send('SET b 1\r\nGET a\r\n');
    await untilReceived(fake, 'get');
    await serve(fake, 'set');
    await serve(fake, 'set get');
    expect(await read(client, 3)).toEqual(['+OK', '+OK', '1']);
  });

  it('groups mixed commands, scripts and transactions that arrive together', async () => {
    const { fake, client } = await open('manual');
    const replies = client.pipeline([
      ...split('GET a', 'SET a 1', 'SELECT 1', 'GET a', 'MULTI', 'INCR b', 'LPOP b', 'EXEC'),
      ['EVAL', 'return 7', '0'],
    ]);
    await serve(fake, 'get set get incr lpop eval');
    const exec = [1, expect.stringMatching(/^-WRONGTYPE/)];
    expect(await replies).toEqual([null, '+OK', '+OK', null, '+OK', '+QUEUED', '+QUEUED', exec, 7]);
    expect(await client.call('INFO', 'commandstats')).toMatch(
      /cmdstat_lpop:calls=1,.*failed_calls=1/,
    );
  });

  it.each([
    ['a long run of reads', repeat(20, 'GET a'), repeat(20, 'get')],
    ['PUBLISH', ['PUBLISH c m', 'SPUBLISH c m'], ['publish', 'spublish']],
    ['XREAD without BLOCK', ['XREAD STREAMS s 0'], ['xread']],
    ['WAIT or UNWATCH', ['WAIT 1 0', 'WAITAOF 1 1 0', 'UNWATCH'], []],
  ])('does not end a group at %s', async (_title, lines, names) => {
    const { fake, client } = await open('manual');
    const replies = client.pipeline(split('INCR a', ...lines, 'INCR a'));
    await serve(fake, ['incr', ...names, 'incr'].join(' '));
    expect((await replies).at(-1)).toBe(2);
  });

  it('limits the members and bytes of a group', async () => {
    const { fake, client } = await open('manual');
    const large = `SET a ${'x'.repeat(MAX_LARGE_GROUP_BYTES)}`;
    const replies = client.pipeline(
      split(...repeat(MAX_GROUPED_REQUESTS + 2, 'DEL a'), large, 'DEL a'),
    );
    for (const names of [repeat(MAX_GROUPED_REQUESTS, 'del').join(' '), 'del del', 'set', 'del'])
      await serve(fake, names);
    expect((await replies).slice(-2)).toEqual(['+OK', 1]);
  });

  it.each([
    { valueBytes: 100_000, members: 10 },
    // These bypass the write window, so only the size of their group protects other clients.
    { valueBytes: 30_000, members: 8 },
  ])('groups $members values of $valueBytes bytes', ({ valueBytes, members }) => {
    const lane = new Lane(null);
    const args = [Buffer.from('a'), Buffer.alloc(valueBytes)];
    for (let i = 0; i < 20; i++) {
      const pending = PendingCommand.fromEncodedReply([]);
      pending.request = commandRequest({ name: 'set', database: 0, args });
      lane.push(pending);
    }
    expect(lane.nextGroup(() => false)).toHaveLength(members);
  });

  it('sends the members after a prefix again, in smaller groups at first', async () => {
    const { fake, client } = await open('manual');
    const replies = client.pipeline(split(...repeat(5, 'INCR a')));
    await serve(fake, 'incr incr incr incr incr', [0]);
    for (const names of ['incr', 'incr incr', 'incr']) await serve(fake, names);
    expect(await replies).toEqual([0, ...counted(4)]);
  });

  it('runs the members of a rejected group singly', async () => {
    const { fake, client } = await open('manual');
    const replies = client.pipeline(split(...repeat(3, 'INCR a')));
    await serve(fake, 'incr incr incr', REPLY_TOO_LARGE.reply);
    for (let i = 0; i < 3; i++) await serve(fake, 'incr');
    expect(await replies).toEqual(counted(3));
  });

  it('gives each RKV.SET its own revision', async () => {
    const { client } = await open();
    const replies = await client.pipeline(counted(3).map(() => ['RKV.SET', 'a', 'v']));
    expect(replies).toEqual(counted(3).map((revision) => [1, revision, null]));
  });

  it('orders a command with undeclared keys against all others', async () => {
    const { client } = await open((waiting) => waiting - 1);
    const lines = ['SET name:1 old', 'RPUSH ids 1', 'SORT ids GET name:*', 'SET name:1 new'];
    expect(await client.pipeline(lines.map((line) => line.split(' ')))).toEqual([
      '+OK',
      1,
      ['old'],
      '+OK',
    ]);
  });

  it('still deletes when the disk is full', async () => {
    const { fake, client } = await open('manual');
    const replies = client.pipeline(split('INCR a', 'DEL a', 'GET a'));
    const full = new RkvError('FULL', 'no space');
    await serve(fake, 'incr del get', full);
    await serve(fake, 'incr', full);
    await serve(fake, 'del get');
    expect(await replies).toEqual([expect.stringMatching(/^-OOM/), 0, null]);
  });

  it('replies to 10,000 commands in order, with one request in flight', async () => {
    const { fake, client } = await open(randomOrder(7), { inFlight: 64 });
    const commands: string[][] = [];
    const model = new Map<string, number>();
    const expected: Plain[] = [];
    for (let i = 0; i < 10_000; i++) {
      const name = `k${(i * 7919) % 101}`;
      if (i % 5 === 0) {
        commands.push(['PING', `${i}`]);
        expected.push(`${i}`);
      } else {
        commands.push(['INCR', name]);
        model.set(name, (model.get(name) ?? 0) + 1);
        expected.push(model.get(name) ?? 0);
      }
    }
    expect(await client.pipeline(commands)).toEqual(expected);
    expect(fake.router.maxInFlight).toBe(1);
    expect(fake.router.executed).toBeLessThan(1000);
  });

  it('replies to pending commands after a half-close', async () => {
    const { client } = await open(randomOrder(3));
    client.send('SET a 1\r\nGET a\r\nINCR a\r\n');
    client.socket.end();
    await client.whenClosed();
    expect(client.bufferedReplies).toBe(3);
  });
});

describe('after a failure', () => {
  it('only the writes of the group have an unknown outcome', async () => {
    const { fake, client } = await open('manual');
    const replies = client.pipeline(split('SET a 1', 'GET a', 'SET b 1'));
    await serve(fake, 'set get set', UNKNOWN);
    expect(await replies).toEqual([unknown, expect.stringMatching(/^-REPLYLOST/), unknown]);
  });

  it('the commands before an unavailable shard have run, and those behind it have not', async () => {
    const { fake, client } = await open('manual');
    const replies = client.pipeline(split('SET a 1', 'SET b 1', 'SET c 1'));
    await serve(fake, 'set set set', NO_LEADER);
    await serve(fake, 'set');
    await serve(fake, 'set', NO_LEADER);
    expect(await replies).toEqual(['+OK', clusterDown, skipped]);
    expect(fake.router.executed).toBe(3);
  });

  it.each([
    'SET b 1',
    'PUBLISH c m',
    'BLPOP q 0',
    'FLUSHALL',
    'DBSIZE',
    'WATCH a',
    'MULTI,SET b 1,EXEC',
    'MULTI,SET b 1,PING,EXEC',
  ])('%s is refused, whether or not it had been parsed', async (lines) => {
    for (const limits of [{}, { inFlight: 1 }]) {
      const { fake, client } = await open('manual', limits);
      const replies = client.pipeline(split('SET a 1', ...lines.split(',')));
      await until(() => fake.router.held.length > 0);
      // A refused group is followed by its first member alone.
      if (fake.router.held[0]?.name === 'group') fake.router.held[0].respond(NO_LEADER);
      await serve(fake, 'set', UNKNOWN);
      expect((await replies).at(-1)).toEqual(skipped);
      const next = client.pipeline(split('SET a 1'));
      await serve(fake, 'set');
      expect(await next).toEqual(['+OK']);
    }
  });

  it.each(['FT.SEARCH idx *', 'FT.INFO idx', 'FT._LIST'])(
    'of %s, the commands behind it run, and it is not sent again',
    async (line) => {
      const name = line.split(' ')[0]!.toLowerCase();
      const filling = errorReply('NOT_READY', 'TRYAGAIN the index is being filled');
      for (const port of ['address', 'clusterAddress'] as const)
        for (const failure of [NO_LEADER, UNKNOWN, filling]) {
          const { fake, client } = await open('manual', {}, port);
          const replies = client.pipeline(split(line, 'SET a 1', 'INCR a'));
          await serve(fake, name, failure);
          await serve(fake, 'set incr');
          expect(await replies).toEqual([expect.stringMatching(/^-/), '+OK', 2]);
          expect(inFlight(fake)).toEqual([]);
        }
    },
  );

  it.each([
    ['LRANGE a 0 9', 'LTRIM a 10 -1'],
    ['FT.DROPINDEX idx DD', 'HSET a f 1'],
    ['FT.CREATE idx SCHEMA f TAG', 'HSET a f 1'],
  ])('of %s, %s is refused', async (first, second) => {
    const { fake, client } = await open('manual', { inFlight: 1 });
    const replies = client.pipeline(split(first, second));
    await serve(fake, first.split(' ')[0]!.toLowerCase(), NO_LEADER);
    expect(await replies).toEqual([clusterDown, skipped]);
  });

  it('a search does not let the commands behind it pass an earlier failure', async () => {
    const { fake, client } = await open('manual');
    const replies = client.pipeline(split('SET a 1', 'FT.SEARCH idx *', 'INCR a'));
    await serve(fake, 'set', NO_LEADER);
    expect(await replies).toEqual([clusterDown, skipped, skipped]);
  });

  it('of a conditional EXEC, the commands behind it are refused', async () => {
    const { fake, client } = await open('manual');
    const replies = client.pipeline(split('WATCH a', 'MULTI', 'SET a 1', 'EXEC', 'SET b 1'));
    await serve(fake, 'rkv.revision');
    await serve(fake, 'set', UNKNOWN);
    expect((await replies).slice(-2)).toEqual([unknown, skipped]);
  });

  it('SELECT still applies to the next pipeline', async () => {
    const { fake, client } = await open('manual', { inFlight: 1 });
    const replies = client.pipeline(split('SET a 1', 'SELECT 2', 'SET a 2'));
    await serve(fake, 'set', NO_LEADER);
    expect(await replies).toEqual([clusterDown, '+OK', skipped]);
    client.send('GET a\r\n');
    await until(() => fake.router.held.length === 1);
    expect(fake.router.held[0]?.work).toMatchObject({ database: 2 });
  });

  it('the rest of a pipeline that is still arriving is refused', async () => {
    const { fake, client } = await open('manual');
    client.send('SET a 1\r\nSET b');
    await serve(fake, 'set', UNKNOWN);
    expect(await read(client, 1)).toEqual([unknown]);
    client.send(' 1\r\nSET c 1\r\n');
    expect(await read(client, 2)).toEqual([skipped, skipped]);
  });

  it('a pipeline that is longer than the input buffer is refused to its end', async () => {
    const { fake, client } = await open('manual', { inFlight: 1 });
    const replies = client.pipeline(split(...repeat(5000, `SET a ${'x'.repeat(100)}`)));
    await serve(fake, 'set', UNKNOWN);
    await Promise.race([replies, until(() => fake.router.executed > 1 || client.closed)]);
    expect(fake.router.executed).toBe(1);
  });
});

describe('on the cluster port', () => {
  /** In the bucket of `b`, but in another slot. */
  const NEAR_B = 'k166';

  it('different buckets run concurrently, and each in order', async () => {
    const { fake, client } = await open('manual', {}, 'clusterAddress');
    const replies = client.pipeline(split('SET b 1', 'GET f', 'INCR b', 'MGET {b}1 b', 'MGET f b'));
    await until(() => fake.router.held.length > 0);
    expect(inFlight(fake)).toEqual(['set incr mget', 'get']);
    fake.router.held[1]?.finish();
    await serve(fake, 'set incr mget');
    await serve(fake, 'mget');
    expect(await replies).toEqual(['+OK', null, 2, [null, '2'], [null, '2']]);
  });

  it('a multi-key command is not ordered with other slots of its buckets', async () => {
    const { fake, client } = await open('manual', {}, 'clusterAddress');
    client.send(`INCR ${NEAR_B}\r\nMGET b f\r\nDECR ${NEAR_B}\r\nGET b\r\n`);
    await until(() => fake.router.held.length > 0);
    expect(inFlight(fake)).toEqual(['incr decr', 'mget get']);
  });

  it('a failure stops a multi-key command that waits behind it in the bucket', async () => {
    const { fake, client } = await open('manual', {}, 'clusterAddress');
    client.send(`INCR ${NEAR_B}\r\n`);
    await until(() => fake.router.held.length > 0);
    client.send('INCR b\r\nMSET b 1 f 1\r\n');
    await untilReceived(fake, 'mset');
    await serve(fake, 'incr', UNKNOWN);
    expect(await read(client, 3)).toEqual([unknown, skipped, skipped]);
  });

  it('commands follow a PUBLISH into its group, and later return to their buckets', async () => {
    const { fake, client } = await open('manual', {}, 'clusterAddress');
    const mixed = client.pipeline(
      split('INCR b', 'PUBLISH c m', 'INCR f', 'PUBLISH c m', 'INCR b'),
    );
    await serve(fake, 'incr');
    await serve(fake, 'publish');
    await serve(fake, 'incr publish incr');
    expect(await mixed).toEqual([1, 0, 1, 0, 2]);
    client.send('GET b\r\nGET f\r\n');
    await until(() => fake.router.held.length > 0);
    expect(inFlight(fake)).toEqual(['get', 'get']);
  });

  it('a failure behind a PUBLISH stops the next command on its key', async () => {
    const { fake, client } = await open('manual', { inFlight: 2 }, 'clusterAddress');
    const replies = client.pipeline(split('PUBLISH c m', 'SET b 1', 'APPEND b 2'));
    await serve(fake, 'publish');
    await serve(fake, 'set', UNKNOWN);
    expect(await replies).toEqual([0, unknown, skipped]);
  });

  it('a failure stops only the commands of its bucket', async () => {
    const { fake, client } = await open('manual', {}, 'clusterAddress');
    const replies = client.pipeline(split('INCR b', 'INCR b', 'INCR f', 'INCR f'));
    await until(() => fake.router.held.length === 2);
    for (const held of [...fake.router.held]) held.respond(NO_LEADER);
    await until(() => fake.router.held.length === 2);
    fake.router.held[0]?.respond(NO_LEADER);
    await serve(fake, 'incr');
    await serve(fake, 'incr');
    expect(await replies).toEqual([clusterDown, skipped, 1, 2]);
  });
});

describe('with order per slot', () => {
  const openPerSlot = () => open('manual', { order: 'slot' });

  /** Waits for as many requests as expected, and checks their commands. */
  async function expectInFlight(fake: FakeServer, ...expected: string[]): Promise<void> {
    await until(() => fake.router.held.length >= expected.length);
    expect(inFlight(fake)).toEqual(expected);
  }

  it('a multi-key command holds up only the commands on its slots', async () => {
    const { fake, client } = await openPerSlot();
    const replies = client.pipeline(split('SET a 1', 'MGET a b', 'INCR b', 'DECR f'));
    await expectInFlight(fake, 'set', 'decr');
    fake.router.held[0]?.finish();
    await expectInFlight(fake, 'decr', 'mget incr');
    for (const held of fake.router.held.toReversed()) held.finish();
    expect(await replies).toEqual(['+OK', ['1', null], 1, -1]);
  });

  it('a group of multi-key commands ends before one that must wait', async () => {
    const { fake, client } = await openPerSlot();
    const replies = client.pipeline(split('MGET a b', 'DEL a b', 'INCR f', 'EXISTS a f'));
    await expectInFlight(fake, 'mget del', 'incr');
    for (const held of [...fake.router.held]) held.finish();
    await serve(fake, 'exists');
    expect(await replies).toEqual([[null, null], 0, 1, 1]);

    client.send('GET a\r\nGET b\r\n');
    await expectInFlight(fake, 'get', 'get');
  });

  it('a busy bucket returns to its own lane', async () => {
    const { fake, client } = await openPerSlot();
    client.send('MGET a b\r\nINCR a\r\nINCR b\r\n');
    await serve(fake, 'mget incr incr', [[null, null]]);
    client.send('DECR a\r\nDECR b\r\n');
    await untilReceived(fake, 'decr');
    await serve(fake, 'incr');
    await serve(fake, 'incr');
    await expectInFlight(fake, 'decr', 'decr');
  });

  it('a failure does not stop a multi-key command on other buckets', async () => {
    const { fake, client } = await openPerSlot();
    client.send('GET c\r\nINCR a\r\n');
    await expectInFlight(fake, 'get', 'incr');
    fake.router.held[1]?.respond(NO_LEADER);
    client.send('MGET b f\r\n');
    await expectInFlight(fake, 'get', 'mget');
  });

  it('a key stays refused until the client has been told of its failed write', async () => {
    const { fake, client } = await openPerSlot();
    client.send('MSET a 1 b 1\r\nGET f\r\nMSET c 1 d 1\r\n');
    await expectInFlight(fake, 'mset mset', 'get');
    fake.router.held[0]?.respond(UNKNOWN);
    expect(await read(client, 1)).toEqual([unknown]);
    client.send('SET c 2\r\n');
    await untilReceived(fake, 'set');
    await serve(fake, 'get');
    expect(await read(client, 3)).toEqual([null, unknown, skipped]);
  });

  it('a transaction is ordered by its keys', async () => {
    const { fake, client } = await openPerSlot();
    client.send('MULTI\r\nINCR a\r\nEXPIRE a 60\r\nEXEC\r\nGET a\r\nDECR f\r\n');
    await expectInFlight(fake, 'incr expire get', 'decr');
  });

  it.each([
    'EVAL return(1) 1 b',
    'SORT b BY a*',
    'SPUBLISH b m',
    'MULTI,INCR b,PUBLISH c m,EXEC',
    'MULTI,INCR b,EVAL return(1) 1 b,EXEC',
  ])('%s waits for every earlier command', async (lines) => {
    const { fake, client } = await openPerSlot();
    const replies = client.pipeline(split('MSET a 1 f 1', ...lines.split(',')));
    await serve(fake, 'mset', NO_LEADER);
    expect((await replies).at(-1)).toEqual(skipped);
  });

  it('a failure stops the commands that are ordered after it through a multi-key command', async () => {
    const { fake, client } = await openPerSlot();
    client.send('INCR a\r\nMGET b f\r\nRENAME a b\r\nINCR b\r\n');
    await expectInFlight(fake, 'incr', 'mget');
    fake.router.held[0]?.respond(UNKNOWN);
    // The failure is reported, and so forgotten, before the RENAME has its turn.
    expect(await read(client, 1)).toEqual([unknown]);
    await serve(fake, 'mget');
    expect(await read(client, 1)).toEqual([[null, null]]);
    expect(inFlight(fake)).toEqual([]);
    expect(await read(client, 2)).toEqual([skipped, skipped]);

    const next = client.call('INCR', 'b');
    await serve(fake, 'incr');
    expect(await next).toBe(1);
  });
});
