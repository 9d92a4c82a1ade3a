/**
 * Batches a connection's pipelined writes to one key, such as repeated INCRs or HSETs. They would
 * otherwise run one at a time; as a transaction they keep their order and need only one log entry.
 */

import type { RoutedResponse } from '../../cluster/router/types.js';
import { encodeExec } from '../../common/commands/exec.js';
import { RkvError } from '../../common/errors.js';
import type { FailureCode } from '../../common/reply.js';
import type { Command } from '../../common/request.js';
import type { Pending } from './pending.js';

/** Keeps a batch well below the limits of a log entry. */
const MAX_COMMANDS = 128;
const MAX_BYTES = 64 * 1024;

/** Failures that may mean earlier commands used up the transaction's execution budget. */
const NO_ROOM: ReadonlySet<FailureCode> = new Set(['TOO_LARGE', 'REPLY_TOO_LARGE']);

/**
 * Commands in a transaction share one execution budget. These use almost none of it, regardless of
 * value size. Others could fail in a batch although they would succeed alone.
 */
const CHEAP: ReadonlySet<string> = new Set([
  'incr',
  'decr',
  'incrby',
  'decrby',
  'incrbyfloat',
  'hset',
  'hmset',
  'hsetnx',
  'hincrby',
  'hincrbyfloat',
  'del',
  'unlink',
]);

const mayGoTogether = ({ entry, keys }: Pending): boolean =>
  keys?.length === 1 && CHEAP.has(entry.fullName);

/** Returns `first` and the chain of batchable commands blocked only by it. */
export function runFrom(first: Pending): readonly Pending[] {
  const run = [first];
  if (!mayGoTogether(first)) return run;
  let bytes = first.size;
  for (let last = first; run.length < MAX_COMMANDS; ) {
    const { dependents } = last;
    const next = dependents?.length === 1 ? dependents[0] : undefined;
    if (next === undefined || next.blockers > 1 || !mayGoTogether(next)) break;
    bytes += next.size;
    if (bytes > MAX_BYTES) break;
    run.push(next);
    last = next;
  }
  return run;
}

export const commandOf = (run: readonly Pending[]): Command =>
  encodeExec({ watched: [], commands: run.map(({ command }) => command) }, 0);

/**
 * Returns the results for a prefix of the batch. The remaining commands had no effect and must be
 * retried: either the budget ran out, or the batch was rejected for low disk space, where deletes
 * may still succeed alone.
 */
export function answersOf(answer: RoutedResponse, count: number): readonly RoutedResponse[] {
  if (answer instanceof RkvError) {
    return answer.code === 'FULL' ? [] : new Array(count).fill(answer);
  }
  if (answer.kind === 'failed') return [];
  if (answer.kind !== 'list') return new Array(count).fill(answer);
  const { items } = answer;
  let end = items.length;
  for (; end > 0; end--) {
    const item = items[end - 1];
    if (item?.kind !== 'failed' || !NO_ROOM.has(item.code)) break;
  }
  return items.slice(0, end);
}
