/**
 * XREAD and XREADGROUP. The handlers validate BLOCK but never wait, as inside MULTI: without data they
 * return a null array. To block, the caller applies `resolveLastIds` once and repeats the command
 * whenever one of its keys changes.
 */

import { NULL_ARRAY, type Reply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import { must } from '../../common/assert.js';
import { type ByteKey, toByteKey } from '../../common/bytes.js';
import { mapToReplies } from '../handler/bulk.js';
import { CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import { rangeItems } from '../handler/range-reply.js';
import type { Txn } from '../handler/txn.js';
import { arg, integerArg, optionToken, unlessInvalid } from '../spec/args.js';
import { type Args, type CommandSpec, KEY_SPECS, rkvCommand } from '../spec/spec.js';
import { Stream } from '../types/stream.js';
import { ConsumerGroup, nextDeliveryCount, type PendingEntry } from '../types/stream-group.js';
import { formatId, MAX_ID, parseId, type StreamId } from '../types/stream-id.js';
import { openConsumer } from './stream-groups.js';
import { entryReply, SLOW_STREAM_READ, SLOW_STREAM_WRITE } from './streams.js';

class StreamRead {
  /** Null without BLOCK; 0 waits forever. */
  blockMs: number | null = null;
  count = Infinity;
  group: ByteKey | null = null;
  consumer: ByteKey = '';
  noAck = false;
  /** With CLAIM, pending entries that have been idle this long come before new ones. */
  minIdleMs: number | null = null;
  keys: Args = [];
  ids: Args = [];
}

const LAST_ID = 'rkv.xlastid';
const BAD_IDLE_TIME = new CommandError('ERR min-idle-time is not an integer or out of range');
/** The options that only XREADGROUP has, and their numbers of arguments. */
const GROUP_OPTIONS = new Map(Object.entries({ GROUP: 2, CLAIM: 1, NOACK: 0 }));
const BAD_TIMEOUT = new CommandError('ERR timeout is not an integer or out of range');
/**
 * An empty read records the consumer's seen time at most this often. Otherwise each retry of a
 * blocked consumer would modify the key and wake the others.
 */
const SEEN_TIME_RESOLUTION_MS = 1000;

/** Parses the option at `index`, and returns its number of arguments. */
function parseOption(name: string, args: Args, index: number, read: StreamRead): number {
  const token = optionToken(args[index]);
  if (token === 'BLOCK') {
    read.blockMs = integerArg(args, index + 1, BAD_TIMEOUT);
    if (read.blockMs < 0) throw new CommandError('ERR timeout is negative');
    return 1;
  }
  if (token === 'COUNT') {
    const count = integerArg(args, index + 1);
    read.count = count > 0 ? count : Infinity;
    return 1;
  }
  const argumentCount = GROUP_OPTIONS.get(token);
  if (argumentCount === undefined || index + argumentCount >= args.length) throw SYNTAX_ERROR;
  if (name === 'xread')
    throw new CommandError(
      `ERR The ${token} option is only supported by XREADGROUP. You called XREAD instead.`,
    );
  if (token === 'GROUP') {
    read.group = toByteKey(arg(args, index + 1));
    read.consumer = toByteKey(arg(args, index + 2));
  } else if (token === 'CLAIM') {
    read.minIdleMs = integerArg(args, index + 1, BAD_IDLE_TIME);
    if (read.minIdleMs < 0) throw new CommandError('ERR min-idle-time must be a positive integer');
  } else read.noAck = true;
  return argumentCount;
}

/**
 * @param name - `xread` or `xreadgroup`.
 * @throws {CommandError} If the options are invalid. The IDs are not checked.
 */
export function parseStreamRead(name: string, args: Args): StreamRead {
  const read = new StreamRead();
  let i = 0;
  while (optionToken(args[i]) !== 'STREAMS') i += 1 + parseOption(name, args, i, read);
  const streamCount = (args.length - i - 1) / 2;
  if (streamCount === 0) throw SYNTAX_ERROR;
  if (!Number.isInteger(streamCount)) {
    const symbol = name === 'xread' ? '$' : '>';
    throw new CommandError(
      `ERR Unbalanced '${name}' list of streams: for each stream key an ID or '${symbol}' must be specified.`,
    );
  }
  read.keys = args.slice(i + 1, -streamCount);
  read.ids = args.slice(-streamCount);
  return read;
}

/**
 * Replaces each `$` of an XREAD with the stream's current last ID, so that a retry finds the entries
 * added in the meantime.
 *
 * @returns Null if there is nothing to replace. Otherwise run `lookup` and pass its array reply to
 *   `resolve`, which returns the command to repeat.
 * @throws {CommandError} If the options are invalid.
 */
export function resolveLastIds(
  command: Command,
): { readonly lookup: Command; resolve(lastIds: readonly Reply[]): Command } | null {
  const { name, database, args } = command;
  if (name !== 'xread') return null;
  const { keys, ids } = parseStreamRead(name, args);
  if (!ids.some((id) => optionToken(id) === '$')) return null;
  return {
    lookup: { name: LAST_ID, database, args: keys },
    resolve(lastIds) {
      const resolved = ids.map((id, i) =>
        optionToken(id) === '$' ? (lastIds[i] as Uint8Array) : id,
      );
      return { name, database, args: [...args.slice(0, -ids.length), ...resolved] };
    },
  };
}

function streamKeyIndexes(name: string, args: Args): number[] | null {
  const read = unlessInvalid(() => parseStreamRead(name, args));
  return read?.keys.map((_, i) => args.length - 2 * read.keys.length + i) ?? null;
}

const streamsReply = (items: readonly Reply[]): Reply =>
  items.length === 0 ? NULL_ARRAY : { kind: 'nested-map', items };

function xread(txn: Txn, args: Args): Reply {
  const { keys, ids, count } = parseStreamRead('xread', args);
  const items = mapToReplies(txn, keys, (key, i): Reply[] => {
    const stream = Stream.open(txn, txn.key(key));
    const token = optionToken(ids[i]);
    if (token === '$') return [];
    if (token === '+') {
      const last = stream?.lastEntry();
      return last ? [key, [entryReply(last)]] : [];
    }
    if (token === '>')
      throw new CommandError(
        'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.',
      );
    const start = parseId(arg(ids, i)) + 1n;
    const entries = stream
      ? rangeItems(txn, stream.key, stream.rangeReply(start, MAX_ID, count))
      : [];
    return entries.length === 0 ? [] : [key, entries];
  });
  return streamsReply(items.flat());
}

const deliveredAgain = (txn: Txn, entry: PendingEntry, consumer: ByteKey): PendingEntry => ({
  id: entry.id,
  consumer,
  deliveredAt: txn.now,
  deliveryCount: nextDeliveryCount(entry.deliveryCount),
});

/** Each reply ends with the entry's idle time and its number of earlier deliveries. */
function claimIdle(
  txn: Txn,
  group: ConsumerGroup,
  { consumer, count, minIdleMs }: StreamRead,
): Reply[] {
  if (minIdleMs === null) return [];
  const claimable = group.claimable(txn.now - minIdleMs, count);
  group.putPending(claimable.map((entry) => deliveredAgain(txn, entry, consumer)));
  return mapToReplies(txn, claimable, (entry) => {
    const { id, deliveryCount } = entry;
    const { fields } = must(group.stream.entry(id), 'claimable entry');
    // Redis reports a released entry as idle since the Unix epoch.
    const idleMs = txn.now - (entry.consumer === null ? -txn.wallOffsetMs : entry.deliveredAt);
    return [formatId(id), fields, idleMs, deliveryCount];
  });
}

function deliverNew(txn: Txn, group: ConsumerGroup, read: StreamRead): Reply[] {
  const { consumer, count, noAck, minIdleMs } = read;
  const replies = claimIdle(txn, group, read);
  const entries = group.stream.entries(group.lastDeliveredId + 1n, MAX_ID, count - replies.length);
  if (replies.length > 0 || (entries.length > 0 && !noAck))
    group.ensureConsumer(consumer, txn.now).activeAt = txn.now;
  if (!noAck)
    group.putPending(
      entries.map(({ id }) => ({ id, consumer, deliveredAt: txn.now, deliveryCount: 1n })),
    );
  for (const { id, fields } of entries) {
    group.advanceTo(id);
    replies.push(minIdleMs === null ? [formatId(id), fields] : [formatId(id), fields, 0, 0]);
  }
  return replies;
}

function redeliver(
  txn: Txn,
  group: ConsumerGroup,
  { consumer, count }: StreamRead,
  after: StreamId,
): Reply[] {
  const ids = group.pendingIds({ consumer, start: after + 1n, limit: count });
  const storedIds: StreamId[] = [];
  const replies = mapToReplies(txn, ids, (id): Reply => {
    const entry = group.stream.entry(id);
    if (entry === null) return [formatId(id), NULL_ARRAY];
    storedIds.push(id);
    return entryReply(entry);
  });
  group.updatePending(storedIds, (old) =>
    deliveredAgain(txn, must(old, 'indexed pending entry'), consumer),
  );
  return replies;
}

/** Returns null if the stream is to be left out of the reply. */
function readGroup(
  txn: Txn,
  group: ConsumerGroup,
  read: StreamRead,
  idText: Uint8Array,
): Reply[] | null {
  const token = optionToken(idText);
  if (token === '$' || token === '+') {
    throw new CommandError(
      `ERR The ${token} ID is meaningless in the context of XREADGROUP: you want to read the history of ` +
        `this consumer by specifying a proper ID, or use the > ID to get new messages. The ${token} ID ` +
        'would just return an empty result set.',
    );
  }
  // As in Redis, the highest ID is a synonym for `>`.
  const after = token === '>' ? MAX_ID : parseId(idText);
  const wantsNew = after === MAX_ID;
  const consumer = openConsumer(txn, group, read.consumer);
  const entries = wantsNew ? deliverNew(txn, group, read) : redeliver(txn, group, read, after);
  const hasEntries = entries.length > 0;
  if (hasEntries || txn.now - consumer.seenAt >= SEEN_TIME_RESOLUTION_MS) consumer.seenAt = txn.now;
  group.save();
  return wantsNew && !hasEntries ? null : entries;
}

function xreadgroup(txn: Txn, args: Args): Reply {
  const read = parseStreamRead('xreadgroup', args);
  const groupName = read.group;
  if (groupName === null) throw new CommandError('ERR Missing GROUP option for XREADGROUP');
  const items = mapToReplies(txn, read.keys, (key, i): Reply[] => {
    const stream = Stream.open(txn, txn.key(key));
    const group = stream && ConsumerGroup.open(stream, groupName);
    if (group === null)
      throw new CommandError(
        `NOGROUP No such key '${toByteKey(key)}' or consumer group '${groupName}' in XREADGROUP with GROUP option`,
        'NO_SUCH_KEY',
      );
    const entries = readGroup(txn, group, read, arg(read.ids, i));
    return entries === null ? [] : [key, entries];
  });
  return streamsReply(items.flat());
}

export const STREAM_READ_COMMANDS: readonly CommandSpec[] = [
  {
    ...SLOW_STREAM_READ,
    name: 'xread',
    arity: -4,
    flags: ['readonly', 'blocking', 'movablekeys'],
    keys: KEY_SPECS.MOVABLE_READ,
    movableKeys: (args) => streamKeyIndexes('xread', args),
    complexity: 'O(log N + M) with M entries returned',
    summary: 'Returns the entries after the given IDs from one or more streams.',
    handler: xread,
  },
  {
    ...SLOW_STREAM_WRITE,
    name: 'xreadgroup',
    arity: -7,
    flags: ['write', 'blocking', 'movablekeys'],
    keys: KEY_SPECS.MOVABLE_READ,
    movableKeys: (args) => streamKeyIndexes('xreadgroup', args),
    complexity: 'O(log N + M) with M entries returned',
    summary: 'Delivers new or pending entries to a consumer of a group.',
    differs:
      'An empty read resets the idle time at most once per second. Changes to a group count as changes to the key for WATCH. CLAIM returns entries that were delivered in the same millisecond in ID order.',
    handler: xreadgroup,
  },
  {
    name: LAST_ID,
    arity: -2,
    ...rkvCommand('readonly'),
    keys: { first: 1, last: -1, step: 1, flags: ['RO'] },
    complexity: 'O(N) with N keys',
    summary: 'Returns the last ID of each stream, or 0-0 if it does not exist.',
    usage: 'key [key ...]',
    handler: (txn, args) =>
      args.map((name) => formatId(Stream.open(txn, txn.key(name))?.lastId ?? 0n)),
  },
];
