/** A streamed reply equals the reply that the same command has inside MULTI, which is not streamed. */
import { afterEach, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { ReplySpool } from '../../../src/redis/connection/spool.js';
import { type Plain, plain, RespClient } from '../../redis/support/resp-client.js';
import { useNode } from './support.js';

const node = useNode({ engine: 'level', shortCommandSteps: 20_000 });
const NAMES = Array.from({ length: 3001 }, (_, i) => `${i}`.padEnd(400, '-'));
const BITS_BYTES = 40 << 20;

async function open(): Promise<RespClient> {
  const client = await RespClient.connect(node.redis);
  onTestFinished(() => client.close());
  return client.failAfter(60_000);
}

beforeAll(async () => {
  const client = (await RespClient.connect(node.redis)).failAfter(60_000);
  await client.pipeline([
    ['SADD', 'set', ...NAMES],
    ['RPUSH', 'list', ...NAMES],
    ['HSET', 'hash', ...NAMES.flatMap((name) => [name, `v${name}`])],
    ['ZADD', 'zset', ...NAMES.flatMap((name, i) => [i / 2, name])],
    ['SET', 'string', NAMES.join()],
    ['SETRANGE', 'bits', BITS_BYTES - 1, 'x'],
    ...NAMES.slice(0, 300).map((name) => ['XADD', 'stream', '*', 'f', name.repeat(10)]),
    ...NAMES.slice(0, 100).map((name) => ['SET', `long:${name.repeat(20)}`, 'v']),
  ]);
  client.close();
});
afterEach(() => void vi.restoreAllMocks());

it.each([
  'GET string',
  'GETRANGE string 7 -9',
  'GETRANGE bits -6000000 99999999',
  'MGET string missing set string',
  'SMEMBERS set',
  'SUNION set missing',
  'HGETALL hash',
  'HKEYS hash',
  'HVALS hash',
  'LRANGE list 1 -2',
  'SORT_RO list ALPHA',
  'ZRANGE zset 0 -1 WITHSCORES',
  'ZREVRANGEBYSCORE zset +inf 3 LIMIT 2 2900',
  'ZUNION 1 zset WITHSCORES',
  'XREVRANGE stream + - COUNT 290',
  'DUMP hash',
  'KEYS long:*',
])('%s', async (line) => {
  const client = await open();
  const command = line.split(' ');
  const reads = vi.spyOn(ReplySpool.prototype, 'read');
  const format = (reply: Plain | undefined) =>
    JSON.stringify(command[0] === 'KEYS' ? (reply as Plain[]).toSorted() : reply);
  for (const protocol of [2, 3]) {
    const [, streamed, pong, , , whole] = await client.pipeline([
      ['HELLO', protocol],
      command,
      ['PING'],
      ['MULTI'],
      command,
      ['EXEC'],
    ]);
    expect([format(streamed) === format((whole as Plain[])[0]), pong]).toEqual([true, '+PONG']);
  }
  expect(reads).toHaveBeenCalledTimes(2);
});

it('keeps messages out of the reply', async () => {
  const [client, publisher] = [await open(), await open()];
  const reads = vi.spyOn(ReplySpool.prototype, 'read');
  await client.pipeline([
    ['HELLO', 3],
    ['SUBSCRIBE', 'c'],
  ]);
  client.socket.pause();
  client.send('GET bits\r\n');
  await expect.poll(() => reads.mock.calls).toHaveLength(1);
  await publisher.call('PUBLISH', 'c', 'm');
  client.socket.resume();
  expect((plain(await client.next()) as string).length).toBe(BITS_BYTES);
  expect(plain(await client.next())).toEqual(['message', 'c', 'm']);
});

it('frees the spool of a client that leaves, and runs its later writes', async () => {
  const [client, other] = [await open(), await open()];
  const [reads, closes] = [
    vi.spyOn(ReplySpool.prototype, 'read'),
    vi.spyOn(ReplySpool.prototype, 'close'),
  ];
  client.socket.pause();
  client.send('GET bits\r\nSET after 1\r\n');
  await expect.poll(() => reads.mock.calls).toHaveLength(1);
  client.close();
  await expect.poll(() => other.call('GET', 'after')).toBe('1');
  expect(closes).toHaveBeenCalled();
});

it('closes the connection if the spool fails after the first byte', async () => {
  const client = await open();
  vi.spyOn(ReplySpool.prototype, 'read').mockImplementation(async function* () {
    yield Buffer.from('$2000000\r\n'.padEnd(1_000_000));
    throw new Error('EIO');
  });
  await expect(client.call('GET', 'string')).rejects.toThrow(/closed/);
});
