/** Long commands and scripts that need more memory than a small node has, alone or together. */

import { expect } from 'vitest';
import { toPayload } from '../../../src/kv/commands/dump.js';
import { RespClient } from '../../redis/support/resp-client.js';

interface Target {
  readonly redisPorts: readonly number[];
}
type Tokens = Parameters<RespClient['callWithArgs']>[0];

const MILLION = 1_000_000;
/** Final, or retryable while other clients hold much memory. */
const REFUSED = /^-.*--memory/;
/** In a large budget, V8's limit of 512 MiB for one string can come first. */
const STOPPED = /^-.*(--memory|Invalid string length)/;

async function withClient<T>(port: number, use: (client: RespClient) => Promise<T>): Promise<T> {
  const client = (await RespClient.connect(`127.0.0.1:${port}`)).failAfter(200_000);
  return use(client).finally(() => client.close());
}

const call = (port: number, ...tokens: Tokens) =>
  withClient(port, (client) => client.callWithArgs(tokens));

const REPEATED = "local s, t = ('x'):rep(2^20), {} for i = 1, 4000 do t[i] = s end";
const BOMBS = [
  "local s = 'x' while true do s = s .. s end",
  "local s, t = ('x'):rep(2^16), {} for i = 1, 1e9 do t[i] = i .. s:sub(i % 4096) end",
  'local t = {} for i = 1, 1e9 do t[i] = i end',
  "local s = ('x'):rep(2^16) while true do redis.call('rpush', KEYS[1], s) end",
  `${REPEATED} return t`,
  `${REPEATED} return #cmsgpack.pack(t)`,
  `${REPEATED} return #cjson.encode(t)`,
];

/** Every bomb is stopped and writes nothing, while scripts that only fit in turn all complete. */
export async function luaBombs({ redisPorts }: Target): Promise<void> {
  const port = redisPorts[0]!;
  const bombs = BOMBS.map(async (bomb, i) => {
    const source = `redis.call('rpush', KEYS[1], 1) ${bomb}`;
    expect(await call(port, 'EVAL', source, 1, `bomb:${i}`), bomb).toMatch(STOPPED);
    expect(await call(port, 'EXISTS', `bomb:${i}`)).toBe(0);
  });
  const hold = "local s, t = ('x'):rep(2^20), {} for i = 1, 50 do t[i] = s:sub(i) end return #t";
  const modest = Array.from({ length: 6 }, async () =>
    expect(await call(port, 'EVAL', hold, 0)).toBe(50),
  );
  await Promise.all([...bombs, ...modest]);
}

/** Runs commands at once. Each must store all of its result or nothing. Returns which of them did. */
async function storeAll(
  port: number,
  size: number,
  commands: readonly (readonly [sizeCommand: string, key: string, command: Tokens])[],
): Promise<Record<string, boolean>> {
  const outcomes = commands.map(async ([sizeCommand, key, command]) => {
    const reply = String(await call(port, ...command));
    const isStored = !REFUSED.test(reply);
    expect(await call(port, sizeCommand, key), `${key}: ${reply}`).toBe(isStored ? size : 0);
    await call(port, 'DEL', key);
    return [key, isStored];
  });
  return Object.fromEntries(await Promise.all(outcomes));
}

/** The DUMP payload of a set of the numbers below `count`. */
function setPayload(count: number): Buffer {
  const header = Buffer.of(2, 0x80, 0, 0, 0, 0);
  header.writeUInt32BE(count, 2);
  const members = Array.from(
    { length: count },
    (_, i) => String.fromCharCode(String(i).length) + i,
  );
  const unmetered = { checkSize: () => undefined, charge: () => undefined };
  return toPayload(unmetered as never, [header, Buffer.from(members.join(''))], 9);
}

export async function millionElements({ redisPorts }: Target): Promise<Record<string, boolean>> {
  const port = redisPorts[0]!;
  const members = Array.from({ length: MILLION }, (_, i) => i);
  for (let i = 0; i < MILLION; i += 5000)
    expect(await call(port, 'SADD', 'million', ...members.slice(i, i + 5000))).toBe(5000);
  const stored = await storeAll(port, MILLION, [
    ['LLEN', 'sorted', ['SORT', 'million', 'STORE', 'sorted']],
    ['SCARD', 'union', ['SUNIONSTORE', 'union', 'million']],
    ['ZCARD', 'scored', ['ZUNIONSTORE', 'scored', 1, 'million']],
    ['SCARD', 'copied', ['COPY', 'million', 'copied']],
    ['SCARD', 'restored', ['RESTORE', 'restored', 0, setPayload(MILLION)]],
  ]);
  expect(stored.copied).toBe(true);
  await call(port, 'DEL', 'million');
  return stored;
}

export async function largestBitmaps({ redisPorts }: Target): Promise<Record<string, boolean>> {
  const port = redisPorts[0]!;
  await call(port, 'SETBIT', 'bitmap', 2 ** 32 - 1, 1);
  const stored = await storeAll(port, 2 ** 29, [
    ['STRLEN', 'sparse', ['BITOP', 'OR', 'sparse', 'bitmap', 'bitmap']],
    ['STRLEN', 'dense', ['BITOP', 'NOT', 'dense', 'bitmap']],
  ]);
  expect(stored.sparse).toBe(true);
  await call(port, 'DEL', 'bitmap');
  return stored;
}
