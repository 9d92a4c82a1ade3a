/** Commands that add, list and remove stream entries. */

import { NULL_ARRAY, OK, type Reply } from '../../api/reply.js';
import { toByteKey } from '../../common/bytes.js';
import { CommandError, NO_SUCH_KEY, SYNTAX_ERROR, wrongArity } from '../handler/errors.js';
import type { Txn } from '../handler/txn.js';
import { arg, atLeastArg, int64Arg, integerArg, optionToken } from '../spec/args.js';
import { type Args, type CommandSpec, flagsAndAcl, KEY_SPECS, oneKey } from '../spec/spec.js';
import { NO_IDEMPOTENT_PRODUCERS } from '../spec/unsupported.js';
import { NODE_ENTRIES, Stream, type StreamEntry } from '../types/stream.js';
import { ConsumerGroup } from '../types/stream-group.js';
import {
  formatId,
  idTime,
  MAX_ID,
  parseBound,
  parseId,
  type StreamId,
  streamId,
} from '../types/stream-id.js';
import {
  isReferencePolicy,
  keepReferences,
  type ReferencePolicy,
  releaseEntries,
  trimEntries,
} from '../types/stream-references.js';

export const SLOW_STREAM_READ = { ...flagsAndAcl('stream', 'read', 'slow'), since: '5.0.0' };
export const SLOW_STREAM_WRITE = { ...flagsAndAcl('stream', 'write', 'slow'), since: '5.0.0' };
export const FAST_STREAM_WRITE = { ...flagsAndAcl('stream', 'write', 'fast'), since: '5.0.0' };

const DEFAULT_TRIM_LIMIT = 100 * NODE_ENTRIES;
const TRIM_COMPLEXITY = 'O(log N), plus at most the pending entries for DELREF and ACKED';
const TRIM_DIFFERENCE =
  'With `~`, the number of extra entries that remain can differ, since it follows from their average size. ' +
  'With ACKED, MAXLEN looks past any number of pending entries, where Redis can stop early.';
/** What XDELEX and XACKDEL report for each ID. */
const DELETION = { notFound: -1, deleted: 1, stillReferenced: 2 } as const;
const BAD_ID_COUNT = new CommandError('ERR Number of IDs must be a positive integer');
const ID_TOO_SMALL = new CommandError(
  'ERR The ID specified in XADD is equal or smaller than the target stream top item',
);

/** Opens the stream named by the first argument. Returns null if it does not exist. */
export const openStream = (txn: Txn, args: Args): Stream | null =>
  Stream.open(txn, txn.key(arg(args, 0)));
export const entryReply = ({ id, fields }: StreamEntry): Reply => [formatId(id), fields];

export function requireStream(txn: Txn, args: Args, ifMissing = NO_SUCH_KEY): Stream {
  const stream = openStream(txn, args);
  if (stream === null) throw ifMissing;
  return stream;
}

/** Opens the group named by the arguments `key group`. Returns null if either does not exist. */
export function openGroup(txn: Txn, args: Args): ConsumerGroup | null {
  const stream = openStream(txn, args);
  return stream && ConsumerGroup.open(stream, toByteKey(arg(args, 1)));
}

class TrimOptions {
  threshold: { readonly maxLength: number } | { readonly minId: StreamId } | null = null;
  isApproximate = false;
  /** 0 for no limit. */
  limit: number | null = null;
  policy: ReferencePolicy | undefined;
  createsStream = true;
  /** Index of the first argument that is not an option. */
  endIndex = 0;
}

function nonNegativeArg(args: Args, index: number, option: string): number {
  const value = integerArg(args, index);
  if (value < 0) throw new CommandError(`ERR The ${option} argument must be >= 0.`);
  return value;
}

const syntaxError = (detail: string): CommandError =>
  new CommandError(`ERR syntax error, ${detail}`);

/** Parses the MAXLEN or MINID option at `index`, and returns its number of arguments. */
function parseThreshold(args: Args, index: number, options: TrimOptions): number {
  if (options.threshold !== null)
    throw syntaxError('MAXLEN and MINID options at the same time are not compatible');
  const operator = index + 2 < args.length ? optionToken(args[index + 1]) : '';
  const count = operator === '~' || operator === '=' ? 2 : 1;
  options.isApproximate = operator === '~';
  options.threshold =
    optionToken(args[index]) === 'MAXLEN'
      ? { maxLength: nonNegativeArg(args, index + count, 'MAXLEN') }
      : { minId: parseId(arg(args, index + count)) };
  return count;
}

function parseTrimOptions(args: Args, command: 'xadd' | 'xtrim'): TrimOptions {
  const options = new TrimOptions();
  let i = 1;
  for (; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'NOMKSTREAM' && command === 'xadd') options.createsStream = false;
    else if (isReferencePolicy(token) && options.policy === undefined) options.policy = token;
    else if (i + 1 === args.length) break;
    else if (token === 'MAXLEN' || token === 'MINID') i += parseThreshold(args, i, options);
    else if (token === 'LIMIT') options.limit = nonNegativeArg(args, ++i, token);
    else if (command === 'xadd' && (token === 'IDMP' || token === 'IDMPAUTO'))
      throw new CommandError(`ERR ${token} is unsupported in rkv. ${NO_IDEMPOTENT_PRODUCERS}`);
    else break;
  }
  options.endIndex = i;
  return options;
}

function checkLimit({ limit, threshold, isApproximate }: TrimOptions): void {
  if (limit && threshold === null)
    throw syntaxError('LIMIT cannot be used without specifying a trimming strategy');
  if (limit !== null && !isApproximate)
    throw syntaxError('LIMIT cannot be used without the special ~ option');
}

/** Returns the number of entries removed. */
function trim(stream: Stream, options: TrimOptions): number {
  const { threshold, isApproximate, limit, policy = 'KEEPREF' } = options;
  if (threshold === null) return 0;
  const { length } = stream;
  const candidateCount = 'minId' in threshold ? stream.countBelow(threshold.minId) : length;
  let maxCount = 'minId' in threshold ? candidateCount : length - threshold.maxLength;
  if (isApproximate) {
    // Redis applies the limit to whole nodes, and with KEEPREF removes only whole nodes.
    const inWholeNodes = (count: number): number =>
      count < length ? count - (count % stream.entriesPerNode) : count;
    if (policy === 'KEEPREF') maxCount = inWholeNodes(maxCount);
    if (limit !== 0) maxCount = Math.min(maxCount, inWholeNodes(limit ?? DEFAULT_TRIM_LIMIT));
  }
  const count = trimEntries(stream, policy, candidateCount, maxCount);
  if (count > 0) stream.key.notify('xtrim');
  return count;
}

/** The new entry gets the lowest ID in this inclusive range that is above the stream's last ID. */
function parseNewId(txn: Txn, text: Uint8Array | undefined): { min: StreamId; max: StreamId } {
  if (text === undefined || optionToken(text) === '*')
    return { min: streamId(BigInt(txn.now + txn.wallOffsetMs), 0n), max: MAX_ID };
  const hasAutoSequence = /^[^-]*-\*$/.test(toByteKey(text));
  const min = parseId(hasAutoSequence ? text.subarray(0, -2) : text);
  return { min, max: hasAutoSequence ? streamId(idTime(min) + 1n, 0n) - 1n : min };
}

function xadd(txn: Txn, args: Args): Reply {
  const options = parseTrimOptions(args, 'xadd');
  const { min, max } = parseNewId(txn, args[options.endIndex]);
  checkLimit(options);
  const fields = args.slice(options.endIndex + 1);
  if (fields.length === 0 || fields.length % 2 === 1) throw wrongArity('xadd');
  if (max === 0n) throw new CommandError('ERR The ID specified in XADD must be greater than 0-0');
  const key = txn.key(arg(args, 0));
  if (!key.exists && !options.createsStream) return null;
  const stream = Stream.open(txn, key) ?? Stream.create(txn, key);
  if (stream.lastId === MAX_ID)
    throw new CommandError(
      'ERR The stream has exhausted the last possible ID, unable to add more items',
    );
  const id = min > stream.lastId ? min : stream.lastId + 1n;
  if (id > max) throw ID_TOO_SMALL;
  stream.append(id, fields);
  key.notify('xadd');
  trim(stream, options);
  stream.save();
  return formatId(id);
}

/** Parses a policy and `IDS count id ...`, in either order. */
function parseDeletion(args: Args): { policy: ReferencePolicy; ids: Args } {
  let policy: ReferencePolicy | undefined;
  let ids: Args | undefined;
  for (let i = 0; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (isReferencePolicy(token) && policy === undefined) policy = token;
    else if (token === 'IDS') {
      const count = atLeastArg(args, ++i, 1, BAD_ID_COUNT);
      ids = args.slice(i + 1, i + 1 + count);
      if (ids.length < count)
        throw new CommandError('ERR The `numids` parameter must match the number of arguments');
      i += count;
    } else throw SYNTAX_ERROR;
  }
  if (ids === undefined) throw SYNTAX_ERROR;
  return { policy: policy ?? 'KEEPREF', ids };
}

/** @param acknowledging - For XACKDEL, the group in which the entries must be pending. */
function deleteEntries(
  stream: Stream,
  idTexts: Args,
  policy: ReferencePolicy,
  acknowledging?: ConsumerGroup,
): number[] {
  const oldLength = stream.length;
  const groups = (policy === 'KEEPREF' ? [] : ConsumerGroup.all(stream)).filter(
    ({ name }) => name !== acknowledging?.name,
  );
  if (acknowledging !== undefined) groups.push(acknowledging);
  const ids = idTexts.map((text) => parseId(text));
  const outcomes = ids.map((): number => DELETION.notFound);
  /** The positions in `ids` that have passed the checks so far. */
  let indexes = ids.map((_, index) => index);
  const remainingIds = (): StreamId[] => indexes.map((index) => ids[index] as StreamId);
  const werePending = acknowledging?.acknowledge(ids);
  if (werePending !== undefined) indexes = indexes.filter((index) => werePending[index]);
  const areAllowed = releaseEntries(groups, remainingIds(), policy);
  for (const [i, index] of indexes.entries())
    if (!areAllowed[i]) outcomes[index] = DELETION.stillReferenced;
  indexes = indexes.filter((_, i) => areAllowed[i]);
  const existed = stream.delete(remainingIds());
  for (const [i, index] of indexes.entries())
    if (existed[i] || acknowledging !== undefined) outcomes[index] = DELETION.deleted;
  for (const group of groups) group.save();
  if (stream.length < oldLength) {
    if (policy === 'KEEPREF') keepReferences(stream, ids);
    stream.save();
    stream.key.notify('xdel');
  }
  return outcomes;
}

const rangeCommand = (name: string, reverse: boolean): CommandSpec => ({
  ...SLOW_STREAM_READ,
  name,
  arity: -4,
  keys: KEY_SPECS.READ,
  complexity: 'O(log N + M) with M entries returned',
  summary: `Returns the entries in a range of IDs, ${reverse ? 'newest' : 'oldest'} first.`,
  handler(txn, args) {
    const start = parseBound(arg(args, reverse ? 2 : 1), 'start');
    const end = parseBound(arg(args, reverse ? 1 : 2), 'end');
    let count = Infinity;
    for (let i = 3; i < args.length; i += 2) {
      if (optionToken(args[i]) !== 'COUNT') throw SYNTAX_ERROR;
      count = integerArg(args, i + 1);
    }
    const stream = openStream(txn, args);
    if (stream === null) return [];
    if (count <= 0) return NULL_ARRAY;
    return txn.replyWithRange(stream.key, stream.rangeReply(start, end, count, reverse));
  },
});

const idBelow = (bound: string): CommandError =>
  new CommandError(`ERR The ID specified in XSETID is smaller than ${bound}`);

function xsetid(txn: Txn, args: Args): Reply {
  const id = parseId(arg(args, 1));
  let entriesAdded: bigint | null = null;
  let maxDeletedId = 0n;
  for (let i = 2; i < args.length; i += 2) {
    const token = optionToken(args[i]);
    if (token === 'ENTRIESADDED') entriesAdded = int64Arg(args, i + 1);
    else if (token === 'MAXDELETEDID') maxDeletedId = parseId(arg(args, i + 1));
    else throw SYNTAX_ERROR;
    if (entriesAdded !== null && entriesAdded < 0n)
      throw new CommandError('ERR entries_added must be positive');
    if (id < maxDeletedId) throw idBelow('the provided max_deleted_entry_id');
  }
  const stream = requireStream(txn, args);
  if (id < stream.maxDeletedId) throw idBelow('current max_deleted_entry_id');
  if (id < (stream.lastEntry()?.id ?? 0n)) throw idBelow('the target stream top item');
  if (entriesAdded !== null && entriesAdded < stream.length)
    throw new CommandError(
      'ERR The entries_added specified in XSETID is smaller than the target stream length',
    );
  stream.lastId = id;
  stream.entriesAdded = entriesAdded ?? stream.entriesAdded;
  if (maxDeletedId > 0n) stream.maxDeletedId = maxDeletedId;
  stream.save();
  stream.key.notify('xsetid');
  return OK;
}

export const STREAM_COMMANDS: readonly CommandSpec[] = [
  {
    ...FAST_STREAM_WRITE,
    name: 'xadd',
    arity: -5,
    flags: ['write', 'denyoom', 'fast'],
    keys: KEY_SPECS.UPDATE,
    complexity: TRIM_COMPLEXITY,
    summary: 'Appends an entry to a stream.',
    differs: `IDMP and IDMPAUTO are refused. ${TRIM_DIFFERENCE}`,
    handler: xadd,
  },
  {
    ...SLOW_STREAM_WRITE,
    name: 'xtrim',
    arity: -4,
    keys: KEY_SPECS.REMOVE,
    complexity: TRIM_COMPLEXITY,
    summary: 'Removes the oldest entries of a stream.',
    differs: TRIM_DIFFERENCE,
    handler(txn, args) {
      const options = parseTrimOptions(args, 'xtrim');
      if (options.endIndex < args.length) throw SYNTAX_ERROR;
      if (options.threshold === null && !options.limit)
        throw syntaxError('XTRIM must be called with a trimming strategy');
      checkLimit(options);
      const stream = openStream(txn, args);
      if (stream === null) return 0;
      const count = trim(stream, options);
      if (count > 0) stream.save();
      return count;
    },
  },
  {
    ...FAST_STREAM_WRITE,
    name: 'xdel',
    arity: -3,
    keys: KEY_SPECS.REMOVE,
    complexity: 'O(log N) for each ID and group',
    summary: 'Removes stream entries by ID.',
    handler(txn, args) {
      const stream = openStream(txn, args);
      if (stream === null) return 0;
      const outcomes = deleteEntries(stream, args.slice(1), 'KEEPREF');
      return outcomes.filter((outcome) => outcome === DELETION.deleted).length;
    },
  },
  {
    ...FAST_STREAM_WRITE,
    name: 'xdelex',
    arity: -5,
    keys: KEY_SPECS.REMOVE,
    since: '8.2.0',
    complexity: 'O(log N) for each ID and group',
    summary: 'Removes stream entries by ID, with a policy for those that groups refer to.',
    handler(txn, args) {
      const stream = openStream(txn, args);
      const { policy, ids } = parseDeletion(args.slice(1));
      if (stream === null) return ids.map(() => DELETION.notFound);
      return deleteEntries(stream, ids, policy);
    },
  },
  {
    ...FAST_STREAM_WRITE,
    name: 'xackdel',
    arity: -6,
    keys: oneKey('RW', 'UPDATE', 'DELETE'),
    since: '8.2.0',
    complexity: 'O(log N) for each ID and group',
    summary: 'Acknowledges pending entries and removes them from the stream.',
    handler(txn, args) {
      const group = openGroup(txn, args);
      const { policy, ids } = parseDeletion(args.slice(2));
      if (group === null) return ids.map(() => DELETION.notFound);
      return deleteEntries(group.stream, ids, policy, group);
    },
  },
  {
    ...flagsAndAcl('stream', 'read', 'fast'),
    name: 'xlen',
    arity: 2,
    keys: KEY_SPECS.READ_METADATA,
    since: '5.0.0',
    complexity: 'O(1)',
    summary: 'Counts the entries of a stream.',
    handler: (txn, args) => openStream(txn, args)?.length ?? 0,
  },
  rangeCommand('xrange', false),
  rangeCommand('xrevrange', true),
  {
    ...FAST_STREAM_WRITE,
    name: 'xsetid',
    arity: -3,
    flags: ['write', 'denyoom', 'fast'],
    keys: KEY_SPECS.UPDATE,
    complexity: 'O(log N)',
    summary: 'Sets the last ID and the counters of a stream.',
    handler: xsetid,
  },
];
