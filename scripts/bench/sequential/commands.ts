/** The commands of the `sequential` scenario, with their data and their expected replies. */
import assert from 'node:assert/strict';
import type { Plain } from '../../../test/redis/support/resp-client.js';
import { median } from '../compare.js';
import type { CommandArgs, RespClient } from '../resp-client.js';

/** Commands that are sent in one packet. The client then waits for all their replies. */
interface RoundTrip {
  readonly commands: readonly CommandArgs[];
  readonly expected: readonly Plain[];
}

/** What is timed. It can be repeated without changing its replies. */
export type Operation = readonly RoundTrip[];

export interface CommandCase {
  readonly name: string;
  readonly operation: Operation;
}

/** An operation is repeated for `durationMs`, but within these counts. */
export interface Repetition {
  readonly durationMs: number;
  readonly minCount: number;
  readonly maxCount: number;
}

const VALUE = 'x'.repeat(256);
const READ_SCRIPT = "return redis.call('get', KEYS[1])";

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

export const COMMAND_CASES: readonly CommandCase[] = [
  { name: 'SET', operation: [SET] },
  { name: 'GET', operation: [GET] },
  { name: 'EVAL that only reads', operation: [single(['EVAL', READ_SCRIPT, 1, 'a'], VALUE)] },
  { name: 'RPOP of an empty list', operation: [single(['RPOP', 'empty'], null)] },
  {
    name: 'WATCH, two GETs and EXEC',
    operation: [single(['WATCH', 'a'], '+OK'), GET, single(['GET', 'b'], VALUE), inMulti(SET)],
  },
];

/** Writes the data that `COMMAND_CASES` read. */
export async function preload(connection: RespClient): Promise<void> {
  assert.equal(await connection.call('MSET', 'a', VALUE, 'b', VALUE), '+OK');
}

/** Returns the milliseconds spent in the round trips, which excludes checking the replies. */
async function timeOnce(connection: Pick<RespClient, 'pipeline'>, operation: Operation) {
  let elapsedMs = 0;
  for (const { commands, expected } of operation) {
    const startedAt = performance.now();
    const replies = await connection.pipeline(commands);
    elapsedMs += performance.now() - startedAt;
    assert.deepEqual(replies, expected);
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
