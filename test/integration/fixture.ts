/** What scripts/gen-fixtures.ts, which writes test/fixtures, shares with the tests that read them. */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { type Client, connect } from '../../src/index.js';

export const FIXTURES = join(import.meta.dirname, '../fixtures');
export const ADMIN = { user: 'admin', password: 'fixture-admin' };
export const WATCHED_PREFIX = 'watched:';

/** The contents of expected.json. */
export interface Expected {
  /** The node's wall clock when it was killed, in Unix milliseconds. */
  readonly stoppedAt: number;
  /** Resumes a watch of `WATCHED_PREFIX`. */
  readonly watchToken: string;
  /** `TYPE KEY VALUE` of the events after the token, in order for each key. */
  readonly events: readonly string[];
  /** The result of {@link query} for each command. */
  readonly replies: Readonly<Record<string, string>>;
}

/**
 * Returns the arguments and environment of a node on free ports whose wall clock starts at `now`.
 * Watch history and idempotency keys expire, so a fixture is written and read at a fixed date.
 */
export function serveAt(dataDir: string, now: number) {
  const shiftClock = `const { now } = Date; Date.now = () => now() + ${now - Date.now()};`;
  const listen = ['grpc', 'peer', 'redis', 'sentinel'].flatMap((api) => [
    `--listen-${api}`,
    '127.0.0.1:0',
  ]);
  const off = ['--listen-http', 'off', '--listen-redis-cluster', 'off'];
  return {
    args: ['serve', '--data-dir', dataDir, ...listen, ...off],
    env: {
      NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(shiftClock)}`,
      // Avoids the wrapper process, so that signals reach the node itself.
      UV_THREADPOOL_SIZE: '16',
      RKV_BALANCE_MS: '0',
      RKV_WATCH_RETENTION_MS: '3600000',
    },
  };
}

export const openClient = (address: string): Promise<Client> =>
  connect({ endpoints: [address], ...ADMIN, timeoutMs: 60_000, waitForReady: true });

export const openRedis = (address: string | null, { user, password } = ADMIN): Redis =>
  new Redis(`redis://${address}`, {
    username: user,
    password,
    protocol: 2,
    enableReadyCheck: false,
    retryStrategy: null,
  });

/** The number of array elements per item, for replies that have no defined order. */
const UNORDERED: Readonly<Record<string, number>> = { HGETALL: 2, SMEMBERS: 1, KEYS: 1 };

/**
 * Runs a command, in which single quotes enclose an argument with spaces.
 *
 * @returns The reply as JSON, or its start and hash if it is long.
 */
export async function query(redis: Redis, command: string): Promise<string> {
  const [name = '', ...args] = [...command.matchAll(/'([^']*)'|[^ ]+/g)].map(
    ([word, quoted]) => quoted ?? word,
  );
  let reply = await redis.call(name, args);
  const width = UNORDERED[name];
  if (width !== undefined) {
    const all = reply as string[];
    reply = all.flatMap((_, at) => (at % width ? [] : all.slice(at, at + width).join('='))).sort();
  }
  const text = JSON.stringify(reply);
  if (text.length <= 300) return text;
  return `${text.slice(0, 40)}… ${createHash('sha256').update(text).digest('hex')}`;
}
