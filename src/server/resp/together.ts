/**
 * Writes of one connection to one key, each waiting for the one before it: pipelined INCRs, HSETs
 * into one hash. Those that wait when their turn comes go to the shard as one transaction. It runs
 * them in their order and answers each, for one entry of the log instead of one each.
 */

import type { RoutedResponse } from '../../cluster/router/types.js';
import { encodeExec } from '../../common/commands/exec.js';
import { RkvError } from '../../common/errors.js';
import type { FailureCode } from '../../common/reply.js';
import type { Command } from '../../common/request.js';
import type { Pending } from './pending.js';

/** Of one transaction, so that it never comes near the limits of an entry. */
const MAX_COMMANDS = 128;
const MAX_BYTES = 64 * 1024;

/** What a command in a transaction gets that did not run for what the others had taken. */
const NO_ROOM: ReadonlySet<FailureCode> = new Set(['TOO_LARGE', 'REPLY_TOO_LARGE']);

/**
 * Commands of a transaction share what they may take. These take next to nothing, however large the
 * value is; another could be refused for what those before it took, and succeed alone.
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

/** `first`, whose turn it is, and those behind it that wait for nothing else. */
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
 * What the first of `count` commands are answered; those behind have changed nothing and are to be
 * asked again. That is so at the end of a transaction that took too much, and for all of one that
 * was refused because the disk is full: some commands are let in alone then.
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
