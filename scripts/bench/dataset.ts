/** A large data set of mixed types, for the soak test. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { BUCKETS, keyBucket } from '../../src/shard/slot.js';
import { type CommandArgs, connectResp, isError } from './resp-client.js';

export const VALUE_BYTES = 128;
/** Of every 25 keys, one each is a hash, list, set, sorted set and stream. The rest are strings. */
const TYPE_CYCLE = 25;
const STRINGS_PER_CYCLE = 20;
const PIPELINE_DEPTH = 250;
const QUARTERS = 4;
const TIMEOUT_MS = 60_000;
const YEAR_SECONDS = 365 * 86_400;

const VALUES = Array.from({ length: 4093 }, () => randomBytes(VALUE_BYTES / 2).toString('hex'));

/** The number of strings among the first `keys` keys. `keys` must be a multiple of 25. */
export const countStrings = (keys: number): number => (keys / TYPE_CYCLE) * STRINGS_PER_CYCLE;

/** The name that `redis-benchmark -r` gives to its key number `index`. */
export const stringKey = (index: number): string => `key:${String(index).padStart(12, '0')}`;

/** The command that creates key number `index`. Every tenth string has a TTL. */
function createKey(index: number): CommandArgs {
  const cycle = Math.floor(index / TYPE_CYCLE);
  const position = index % TYPE_CYCLE;
  const value = VALUES[index % VALUES.length]!;
  if (position < STRINGS_PER_CYCLE) {
    const set = ['SET', stringKey(cycle * STRINGS_PER_CYCLE + position), value];
    return position % 10 === 0 ? [...set, 'EX', YEAR_SECONDS] : set;
  }
  const parts = value.match(/.{1,32}/g)!;
  const pairs = parts.flatMap((part, i) => [i, part]);
  return [
    ['HSET', `user:${cycle}`, ...pairs],
    ['RPUSH', `list:${cycle}`, ...parts],
    ['SADD', `tags:${cycle}`, ...parts],
    ['ZADD', `rank:${cycle}`, ...pairs],
    ['XADD', `log:${cycle}`, '*', ...pairs],
  ][position - STRINGS_PER_CYCLE]!;
}

/** Replaces the plain SETs by one MSET. */
function mergeSets(commands: readonly CommandArgs[]): CommandArgs[] {
  const isPlain = (command: CommandArgs) => command[0] === 'SET' && command.length === 3;
  const pairs = commands.filter(isPlain).flatMap((command) => command.slice(1));
  return [['MSET', ...pairs], ...commands.filter((command) => !isPlain(command))];
}

/**
 * Creates the keys numbered from `from` up to `to`, through the Redis port at `address`. Each
 * pipeline stays within a quarter of the slots, which avoids cross-shard commits with four shards.
 */
export async function loadKeys(address: string, from: number, to: number): Promise<void> {
  const pending = Array.from({ length: QUARTERS }, (): CommandArgs[] => []);
  let next = from;
  function nextPipeline(): CommandArgs[] | undefined {
    while (next < to) {
      const command = createKey(next++);
      const bucket = keyBucket(Buffer.from(command[1] as string));
      const commands = pending[Math.floor((bucket * QUARTERS) / BUCKETS)]!;
      if (commands.push(command) === PIPELINE_DEPTH) return mergeSets(commands.splice(0));
    }
    return pending.find((commands) => commands.length > 0)?.splice(0);
  }
  async function runClient(): Promise<void> {
    const connection = await connectResp(address, TIMEOUT_MS);
    try {
      for (let commands = nextPipeline(); commands; commands = nextPipeline()) {
        for (let attempt = 1; commands.length > 0; attempt++) {
          const replies = await connection.pipeline(commands);
          const error = replies.find(isError);
          if (error === undefined) break;
          assert(attempt < 10, `Loading failed: ${error}`);
          console.error(`Retrying after ${error}`);
          commands = commands.filter((_, i) => isError(replies[i]!));
          await sleep(500);
        }
      }
    } finally {
      connection.close();
    }
  }
  await Promise.all(Array.from({ length: 2 * QUARTERS }, runClient));
}
