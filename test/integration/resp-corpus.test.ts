/** Checks the parser's hostile-input corpus and random inline commands against a real Redis. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RequestParser } from '../../src/redis/codec/request-parser.js';
import { DEFAULT_RESP_LIMITS } from '../../src/redis/types.js';
import { HOSTILE } from '../redis/corpus/hostile.js';
import { ReplyParser } from '../redis/support/reply-parser.js';
import { type RespValue, toPlain } from '../redis/support/resp-value.js';
import { canRun } from '../support/dependencies.js';

const installed = canRun('redis-server', ['--version']);
const SENTINEL = Buffer.from('*2\r\n$4\r\nECHO\r\n$9\r\nthe end 7\r\n');

let folder = '';
let redis: ChildProcess | null = null;
const socketPath = (): string => join(folder, 'redis.sock');

/** Collects replies until Redis closes the connection or echoes the sentinel. */
async function exchange(sent: Buffer, last: Buffer): Promise<RespValue[]> {
  const socket = connect(socketPath());
  const parser = new ReplyParser();
  const replies: RespValue[] = [];
  socket.on('data', (bytes) => {
    parser.push(bytes);
    for (let reply = parser.next(); reply !== undefined; reply = parser.next()) {
      replies.push(reply);
      if (reply.kind === 'bulk' && String(reply.bytes) === 'the end 7') socket.destroy();
    }
  });
  // Closing with unread input resets the connection, after the replies have arrived.
  socket.on('error', () => undefined);
  const closed = new Promise((resolve) => socket.on('close', resolve));
  socket.write(Buffer.concat([sent, last]));
  await closed;
  return replies;
}

beforeAll(async () => {
  if (!installed) return;
  folder = await mkdtemp(join(tmpdir(), 'rkv-corpus-'));
  const options = ['--port', '0', '--unixsocket', socketPath(), '--save', '', '--dir', folder];
  redis = spawn('redis-server', options, { stdio: ['ignore', 'pipe', 'ignore'] });
  let log = '';
  for await (const bytes of redis.stdout!) {
    log += String(bytes);
    if (/ready to accept connections/i.test(log)) break;
  }
  redis.stdout!.resume();
});

afterAll(async () => {
  if (redis !== null && redis.exitCode === null) {
    const gone = once(redis, 'exit');
    redis.kill('SIGKILL');
    await gone;
  }
  if (folder !== '') await rm(folder, { recursive: true, force: true });
});

describe.skipIf(!installed)('Redis', () => {
  const sameAsRedis = HOSTILE.filter(({ unlikeRedis }) => unlikeRedis === undefined);

  it.each(sameAsRedis.filter(({ error }) => error !== null))('refuses $name', async (testCase) => {
    const replies = await exchange(testCase.sent, Buffer.alloc(0));
    expect(replies.at(-1)).toEqual({ kind: 'error', text: `ERR ${testCase.error}` });
    expect(replies).toHaveLength(testCase.commands.length + 1);
  });

  const complete = sameAsRedis.filter(
    ({ error, name }) => error === null && !name.includes('alone'),
  );
  it.each(complete.filter(({ sent }) => sent.at(-1) === 10))('takes $name', async (testCase) => {
    const replies = await exchange(testCase.sent, SENTINEL);
    expect(replies).toHaveLength(testCase.commands.length + 1);
  });

  it('splits lines as we do', async () => {
    const part = fc.constantFrom('"', "'", '\\', 'x', '4', 'n', 'a', ' ', '\t', '\v', '\r', '\xff');
    const line = fc.array(part, { maxLength: 12 }).map((parts) => parts.join(''));
    await fc.assert(
      fc.property(fc.array(line, { minLength: 1, maxLength: 20 }), async (lines) => {
        const sent = lines.map((text) => `eval "return ARGV" 0 ${text}\n`).join('');
        const bytes = Buffer.from(sent, 'latin1');
        const replies = (await exchange(bytes, SENTINEL)).map(toPlain);
        const ours = new RequestParser(DEFAULT_RESP_LIMITS);
        ours.push(Buffer.concat([bytes, SENTINEL]));
        for (const reply of replies.slice(0, -1)) {
          expect(ours.next()).toBe(true);
          expect(reply).toEqual(ours.command.args(3));
        }
        const found = ours.next();
        if (found) expect(replies.at(-1)).toEqual(ours.command.arg(1));
        else expect(replies.at(-1)).toHaveProperty('message', `ERR ${ours.error}`);
      }),
      { numRuns: 60 },
    );
  });
});
