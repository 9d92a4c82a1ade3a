/**
 * Blocking commands. Handlers never wait: without data they return null, as Redis does inside MULTI.
 * `planWait` describes what a command waits for, and cluster/blocking does the waiting.
 */

import { bulk, isArrayReply, isErrorReply, NULL_ARRAY, type Reply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import { asBuffer, EMPTY_BYTES, toByteKey } from '../../common/bytes.js';
import { parseSafeInteger } from '../../common/decimal.js';
import { parseDouble } from '../encodings/strtod.js';
import { CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import { type Key, STREAM, type Txn } from '../handler/txn.js';
import {
  arg,
  choiceArg,
  countedKeys,
  multiPopArgs,
  optionToken,
  unlessInvalid,
} from '../spec/args.js';
import {
  type Args,
  type CommandFlag,
  type CommandSpec,
  KEY_SPECS,
  rkvCommand,
} from '../spec/spec.js';
import { List } from '../types/list.js';
import { SortedSet } from '../types/sorted-set.js';
import { Stream } from '../types/stream.js';
import { ConsumerGroup } from '../types/stream-group.js';
import { parseId } from '../types/stream-id.js';
import { parseStreamRead } from './stream-reads.js';

/** Each key of a blocking command costs a separate read. */
export const MAX_WAIT_KEYS = 4096;

/** Stands for any number of elements. Small enough that sums of demands stay exact. */
const UNLIMITED = 2 ** 31 - 1;
const READY = 'rkv.ready';
const CONDITION_KINDS = ['LIST', 'ZSET', 'STREAM', 'GROUP', 'CLAIM'] as const;
const BEFORE_ANY_ENTRY = bulk('0-0');
const LIST_ENDS = ['LEFT', 'RIGHT'];

/**
 * What a client waits for: an element of a list or sorted set, a stream entry after the ID in
 * `detail`, or an undelivered entry for the consumer group in `detail`. `CLAIM` is like `GROUP`, but
 * also accepts idle pending entries. Its `detail` is `min-idle-time:group`.
 */
export type WaitCondition = readonly [
  database: number,
  key: Uint8Array,
  kind: (typeof CONDITION_KINDS)[number],
  detail: Uint8Array,
];

export interface WaitPlan {
  /** 0 waits forever. */
  readonly timeoutMs: number;
  /** The most elements that the command takes from a key. 0 for XREAD, which consumes nothing. */
  readonly demand: number;
  /** Cut off after one more than `MAX_WAIT_KEYS`, since such a command is rejected. */
  readonly conditions: readonly WaitCondition[];
}

/**
 * A read that returns the number of elements that satisfy the condition. A result of `-n` means that
 * there are none, but that there will be one in `n` ms without any write.
 */
export const readinessCheck = ([database, key, kind, detail]: WaitCondition): Command => ({
  name: READY,
  database,
  args: [key, bulk(kind), detail],
});

function countForGroup(txn: Txn, key: Key, name: Uint8Array, minIdleMs: number | null): number {
  const stream = key.type === STREAM ? Stream.open(txn, key) : null;
  const group = stream && ConsumerGroup.open(stream, toByteKey(name));
  // The consumers of a deleted group are woken to receive an error.
  if (group === null) return UNLIMITED;
  const undelivered = group.stream.countAbove(group.lastDeliveredId);
  if (minIdleMs === null) return undelivered;
  const cutoff = txn.now - minIdleMs;
  const count = undelivered + group.countClaimable(cutoff);
  return count > 0 ? count : Math.max(cutoff - (group.oldestDeliveryAt ?? cutoff), -UNLIMITED);
}

/** Parses a timeout in seconds and returns milliseconds. */
function timeoutArg(args: Args, index: number): number {
  const seconds = parseDouble(arg(args, index));
  if (seconds === null) throw new CommandError('ERR timeout is not a float or out of range');
  const timeoutMs = Math.ceil(seconds * 1000);
  if (timeoutMs >= 2 ** 63) throw new CommandError('ERR timeout is out of range');
  if (timeoutMs < 0) throw new CommandError('ERR timeout is negative');
  return timeoutMs;
}

interface BlockingPop extends CommandSpec {
  /** Validates all arguments, and returns the keys to pop from. */
  readonly parse: (args: Args) => {
    readonly sources: Args;
    readonly timeoutMs: number;
    readonly count?: number;
  };
}

/** Runs the command that a blocking one is named after: LPOP for BLPOP. */
const callNonBlocking = (txn: Txn, name: string, args: Args): Reply =>
  txn.call({ name: name.slice(1), database: txn.database, args });

const blockingSpecFields = (name: string, ...flags: CommandFlag[]) =>
  ({
    name,
    group: name.startsWith('bz') ? 'sorted-set' : 'list',
    flags,
    complexity: 'O(log N) per key and element',
  }) as const;

function singlePop(name: string, summary: string): BlockingPop {
  const isSortedSet = name.startsWith('bz');
  const parse = (args: Args) => ({
    sources: args.slice(0, -1),
    timeoutMs: timeoutArg(args, args.length - 1),
  });
  return {
    ...blockingSpecFields(name, 'write', 'blocking', ...(isSortedSet ? ['fast' as const] : [])),
    arity: -3,
    keys: { ...KEY_SPECS.POP, last: -2 },
    since: isSortedSet ? '5.0.0' : '2.0.0',
    summary,
    parse,
    handler(txn, args) {
      const source = parse(args).sources.find((key) => txn.key(key).exists);
      if (source === undefined) return NULL_ARRAY;
      const popped = callNonBlocking(txn, name, [source]);
      if (isErrorReply(popped)) return popped;
      return isArrayReply(popped) ? [source, ...popped] : [source, popped];
    },
  };
}

function multiPop(name: string, ends: readonly string[], summary: string): BlockingPop {
  const parse = (args: Args) => {
    const { names, count } = multiPopArgs(args.slice(1), ends);
    return { sources: names, count, timeoutMs: timeoutArg(args, 0) };
  };
  return {
    ...blockingSpecFields(name, 'write', 'blocking'),
    arity: -5,
    keys: KEY_SPECS.MOVABLE_POP,
    movableKeys: (args) => countedKeys(args, 1),
    since: '7.0.0',
    summary,
    parse,
    handler(txn, args) {
      parse(args);
      return callNonBlocking(txn, name, args.slice(1));
    },
  };
}

function blockingMove(name: string, since: string, endCount: number, summary: string): BlockingPop {
  const parse = (args: Args) => {
    for (let i = 0; i < endCount; i++) choiceArg(args, 2 + i, LIST_ENDS);
    return { sources: args.slice(0, 1), timeoutMs: timeoutArg(args, 2 + endCount) };
  };
  return {
    ...blockingSpecFields(name, 'write', 'denyoom', 'blocking'),
    arity: 4 + endCount,
    keys: KEY_SPECS.SOURCE_AND_DESTINATION,
    since,
    summary,
    parse,
    handler(txn, args) {
      parse(args);
      return callNonBlocking(txn, name, args.slice(0, -1));
    },
  };
}

const POPS: readonly BlockingPop[] = [
  singlePop('blpop', 'Waits for a list to exist and takes its head.'),
  singlePop('brpop', 'Waits for a list to exist and takes its tail.'),
  singlePop('bzpopmin', 'Waits for a sorted set to exist and takes its lowest member.'),
  singlePop('bzpopmax', 'Waits for a sorted set to exist and takes its highest member.'),
  multiPop('blmpop', LIST_ENDS, 'Waits for a list to exist and takes elements from it.'),
  multiPop('bzmpop', ['MIN', 'MAX'], 'Waits for a sorted set to exist and takes members from it.'),
  blockingMove('blmove', '6.2.0', 2, 'Waits for a list to exist and moves an element to another.'),
  blockingMove(
    'brpoplpush',
    '2.2.0',
    0,
    'Waits for a list to exist and moves its tail to the head of another.',
  ),
];

/**
 * Describes the wait of a command that has the `blocking` flag.
 *
 * @returns Null if the command should simply run: it has no BLOCK option, or has invalid arguments
 *   that its handler reports.
 */
export function planWait({ name, database, args }: Command): WaitPlan | null {
  return unlessInvalid(() => {
    const pop = POPS.find((spec) => spec.name === name);
    if (pop !== undefined) {
      const { sources, timeoutMs, count = 1 } = pop.parse(args);
      const kind = pop.group === 'list' ? 'LIST' : 'ZSET';
      return {
        timeoutMs,
        demand: Math.min(count, UNLIMITED),
        conditions: sources
          .slice(0, MAX_WAIT_KEYS + 1)
          .map((key) => [database, key, kind, EMPTY_BYTES]),
      };
    }
    const { blockMs, keys, ids, group, count, minIdleMs } = parseStreamRead(name, args);
    if (blockMs === null) return null;
    const groupKind = minIdleMs === null ? 'GROUP' : 'CLAIM';
    const groupDetail = bulk(minIdleMs === null ? (group ?? '') : `${minIdleMs}:${group}`);
    return {
      timeoutMs: blockMs,
      demand: group === null ? 0 : Math.min(count, UNLIMITED),
      conditions: keys.slice(0, MAX_WAIT_KEYS + 1).map((key, i) => {
        if (group !== null) return [database, key, groupKind, groupDetail];
        const after = optionToken(ids[i]) === '+' ? BEFORE_ANY_ENTRY : arg(ids, i);
        return [database, key, 'STREAM', after];
      }),
    };
  });
}

export const BLOCKING_COMMANDS: readonly CommandSpec[] = [
  ...POPS,
  {
    name: READY,
    arity: 4,
    ...rkvCommand('readonly', 'fast'),
    keys: KEY_SPECS.READ_METADATA,
    complexity: 'O(log N)',
    summary: 'Returns the number of elements that are available to a blocking command.',
    usage: 'key LIST ""|ZSET ""|STREAM id|GROUP group|CLAIM min-idle-time:group',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      const kind = choiceArg(args, 1, CONDITION_KINDS);
      if (kind === 'LIST') return new List(key).length;
      if (kind === 'ZSET') return new SortedSet(key).size;
      const detail = arg(args, 2);
      if (kind === 'STREAM') return Stream.open(txn, key)?.countAbove(parseId(detail)) ?? 0;
      if (kind === 'GROUP') return countForGroup(txn, key, detail, null);
      const colon = asBuffer(detail).indexOf(':');
      const minIdleMs = parseSafeInteger(detail.subarray(0, colon), 0);
      if (colon < 0 || minIdleMs === null) throw SYNTAX_ERROR;
      return countForGroup(txn, key, detail.subarray(colon + 1), minIdleMs);
    },
  },
];
