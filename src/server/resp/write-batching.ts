/**
 * Batches a connection's pipelined writes to one key, such as repeated INCRs or HSETs. They would
 * otherwise run one at a time; as a transaction they keep their order and need only one log entry.
 */

import type { RoutedResponse } from '../../cluster/router/types.js';
import { encodeExec } from '../../common/commands/exec.js';
import { RkvError } from '../../common/errors.js';
import type { FailureCode } from '../../common/reply.js';
import type { Command } from '../../common/request.js';
import type { PendingCommand } from './pending-command.js';

/** Keeps a batch well below the limits of a log entry. */
const MAX_COMMANDS = 128;
const MAX_BYTES = 64 * 1024;

/** Failures that may mean earlier commands used up the transaction's execution budget. */
const BUDGET_ERRORS: ReadonlySet<FailureCode> = new Set(['TOO_LARGE', 'REPLY_TOO_LARGE']);

/**
 * Commands in a transaction share one execution budget. These use almost none of it, regardless of
 * value size. Others could fail in a batch although they would succeed alone.
 */
const BATCHABLE_COMMANDS: ReadonlySet<string> = new Set([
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

const isBatchable = ({ entry, keys }: PendingCommand): boolean =>
  keys?.length === 1 && BATCHABLE_COMMANDS.has(entry.fullName);

/** Returns `first` and the chain of batchable commands blocked only by it. */
export function collectBatch(first: PendingCommand): readonly PendingCommand[] {
  const batch = [first];
  if (!isBatchable(first)) return batch;
  let bytes = first.size;
  for (let last = first; batch.length < MAX_COMMANDS; ) {
    const { dependents } = last;
    const next = dependents?.length === 1 ? dependents[0] : undefined;
    if (next === undefined || next.blockers > 1 || !isBatchable(next)) break;
    bytes += next.size;
    if (bytes > MAX_BYTES) break;
    batch.push(next);
    last = next;
  }
  return batch;
}

export const encodeBatch = (batch: readonly PendingCommand[]): Command =>
  encodeExec({ watched: [], commands: batch.map(({ command }) => command) }, 0);

/**
 * Returns the results for a prefix of the batch. The remaining commands had no effect and must be
 * retried: either the budget ran out, or the batch was rejected for low disk space, where deletes
 * may still succeed alone.
 */
export function splitBatchResult(result: RoutedResponse, count: number): readonly RoutedResponse[] {
  if (result instanceof RkvError) {
    return result.code === 'FULL' ? [] : new Array(count).fill(result);
  }
  if (result.kind === 'failed') return [];
  if (result.kind !== 'list') return new Array(count).fill(result);
  const { items } = result;
  let end = items.length;
  for (; end > 0; end--) {
    const item = items[end - 1];
    if (item?.kind !== 'failed' || !BUDGET_ERRORS.has(item.code)) break;
  }
  return items.slice(0, end);
}
