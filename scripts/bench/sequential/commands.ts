/** The commands of the `sequential` scenario, with their data and their expected replies. */
import assert from 'node:assert/strict';
import type { Plain } from '../../../test/redis/support/resp-client.js';
import { median } from '../compare.js';
import { type CommandArgs, isError, type RespClient } from '../resp-client.js';

/** Commands that are sent in one packet. The client then waits for all their replies. */
interface RoundTrip {
  readonly commands: readonly CommandArgs[];
  readonly expected: readonly Plain[];
  /** The replies are arrays in no particular order. `expected` has them sorted. */
  readonly isUnordered?: boolean;
}

/** What is timed. It can be repeated without changing its replies. */
export type Operation = readonly RoundTrip[];

export interface CommandCase {
  readonly name: string;
  readonly operation: Operation;
  /** A cheaper way to do the same useful work, which shows how fast the case could be. */
  readonly twin?: Operation;
}

/** An operation is repeated for `durationMs`, but within these counts. */
export interface Repetition {
  readonly durationMs: number;
  readonly minCount: number;
  readonly maxCount: number;
}

const VALUE = 'x'.repeat(256);
const MEMBERS = 10_000;
const PAGE_SIZE = 20;
const KEY_GROUPS = 50;
const KEYS_PER_GROUP = 400;
const READ_SCRIPT = "return redis.call('get', KEYS[1])";

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const member = (rank: number): string => `topic:${rank}`;
const keysOfGroup = (group: number): string[] =>
  range(KEYS_PER_GROUP).map((i) => `app:g${group}:${i}`);
const single = (command: CommandArgs, reply: Plain): RoundTrip => ({
  commands: [command],
  expected: [reply],
});

function inMulti({ commands, expected }: RoundTrip): RoundTrip {
  return {
    commands: [['MULTI'], ...commands, ['EXEC']],
    expected: ['+OK', ...commands.map(() => '+QUEUED'), expected],
  };
}

export const SET = single(['SET', 'a', VALUE], '+OK');
const GET = single(['GET', 'a'], VALUE);
const READ_THEN_WRITE = [GET, single(['GET', 'b'], VALUE), inMulti(SET)];
/** NodeBB lists the topics of a tag like this. */
const PAGE_OF_INTERSECTION: RoundTrip = {
  commands: [
    ['ZINTERSTORE', 'tmp', 2, 'tagged', 'recent'],
    ['ZRANGE', 'tmp', 0, PAGE_SIZE - 1],
    ['DEL', 'tmp'],
  ],
  expected: [MEMBERS, range(PAGE_SIZE).map(member), 1],
};

export const COMMAND_CASES: readonly CommandCase[] = [
  { name: 'SET', operation: [SET] },
  { name: 'GET', operation: [GET] },
  {
    name: 'EVAL that only reads',
    operation: [single(['EVAL', READ_SCRIPT, 1, 'a'], VALUE)],
    twin: [single(['EVAL_RO', READ_SCRIPT, 1, 'a'], VALUE)],
  },
  {
    name: 'RPOP of an empty list',
    operation: [single(['RPOP', 'empty'], null)],
    twin: [single(['LLEN', 'empty'], 0)],
  },
  {
    name: 'WATCH, two GETs and EXEC',
    operation: [single(['WATCH', 'a'], '+OK'), ...READ_THEN_WRITE],
    twin: [single(['EXISTS', 'a'], 1), ...READ_THEN_WRITE],
  },
  {
    name: 'ZINTERSTORE, ZRANGE and DEL',
    operation: [PAGE_OF_INTERSECTION],
    twin: [inMulti(PAGE_OF_INTERSECTION)],
  },
  {
    name: 'KEYS with a prefix',
    operation: [{ ...single(['KEYS', 'app:g7:*'], keysOfGroup(7).sort()), isUnordered: true }],
    twin: [single(['MGET', ...keysOfGroup(7)], keysOfGroup(7))],
  },
];

/** Writes the data that `COMMAND_CASES` read. Each key of a group has its own name as its value. */
export async function preload(connection: RespClient): Promise<void> {
  const scoredMembers = range(MEMBERS).flatMap((rank) => [rank, member(rank)]);
  const replies = await connection.pipeline([
    ['MSET', 'a', VALUE, 'b', VALUE],
    ['ZADD', 'tagged', ...scoredMembers],
    ['ZADD', 'recent', ...scoredMembers],
    ...range(KEY_GROUPS).map((group) => [
      'MSET',
      ...keysOfGroup(group).flatMap((key) => [key, key]),
    ]),
  ]);
  assert.deepEqual(replies.filter(isError), [], 'The preload failed.');
}

const sorted = (reply: Plain): Plain => (Array.isArray(reply) ? reply.toSorted() : reply);

/** Returns the milliseconds spent in the round trips, which excludes checking the replies. */
async function timeOnce(connection: Pick<RespClient, 'pipeline'>, operation: Operation) {
  let elapsedMs = 0;
  for (const { commands, expected, isUnordered } of operation) {
    const startedAt = performance.now();
    const replies = await connection.pipeline(commands);
    elapsedMs += performance.now() - startedAt;
    assert.deepEqual(isUnordered ? replies.map(sorted) : replies, expected);
  }
  return elapsedMs;
}

/**
 * Repeats an operation, and returns its median time in milliseconds.
 *
 * @throws {AssertionError} If any reply differs from the expected one.
 */
export async function timeOperation(
  connection: Pick<RespClient, 'pipeline'>,
  operation: Operation,
  { durationMs, minCount, maxCount }: Repetition,
): Promise<number> {
  const endsAt = performance.now() + durationMs;
  const times: number[] = [];
  while (times.length < minCount || (times.length < maxCount && performance.now() < endsAt))
    times.push(await timeOnce(connection, operation));
  return median(times);
}
