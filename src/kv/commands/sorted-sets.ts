/** Sorted-set commands. Arguments and keys are checked in Redis's order, so that errors match. */

import type { ReplyPacker } from '../../api/packed-reply.js';
import { doubleReply, NULL_ARRAY, pairsReply, type Reply } from '../../api/reply.js';
import { type ByteKey, toByteKey } from '../../common/bytes.js';
import { parseLenientDouble } from '../encodings/strtod.js';
import { inNameOrder, inScoreOrder } from '../handler/bulk.js';
import { CommandError, SYNTAX_ERROR, wrongArity } from '../handler/errors.js';
import type { KeyspaceEvent } from '../handler/events.js';
import { itemParts } from '../handler/range-reply.js';
import { type Element, type Key, SET, type Txn, ZSET } from '../handler/txn.js';
import {
  arg,
  atLeastArg,
  choiceArg,
  clampIndexes,
  countedKeys,
  doubleArg,
  integerArg,
  multiPopArgs,
  NEGATIVE_COUNT,
  NEGATIVE_LIMIT,
  optionToken,
  randomCountArgs,
} from '../spec/args.js';
import { type Args, type CommandSpec, flagsAndAcl, type Handler, KEY_SPECS } from '../spec/spec.js';
import { decodeMember, memberText, packNamedMember } from '../types/element-names.js';
import { randomMembers } from '../types/sample.js';
import { difference, intersection, memberCount, operandElements } from '../types/set.js';
import {
  AFTER_ALL_MEMBERS,
  decodeScore,
  indexName,
  type Ranks,
  SCORE_BYTES,
  type ScoredMember,
  type ScoredName,
  SortedSet,
  scanReply,
  scorePosition,
  type Traversal,
  toScoredName,
} from '../types/sorted-set.js';
import { notifyStored } from './notify.js';
import { scanMembers } from './scan-options.js';

const NX_WITH_XX = new CommandError('ERR XX and NX options at the same time are not compatible');
const CONFLICTING_CONDITIONS = new CommandError(
  'ERR GT, LT, and/or NX options at the same time are not compatible',
);
const SEVERAL_INCREMENTS = new CommandError(
  'ERR INCR option supports a single increment-element pair',
);
const NAN_SCORE = new CommandError('ERR resulting score is not a number (NaN)', 'NOT_FLOAT');
const BAD_SCORE_RANGE = new CommandError('ERR min or max is not a float', 'NOT_FLOAT');
const BAD_LEX_RANGE = new CommandError('ERR min or max not valid string range item');
const BAD_WEIGHT = new CommandError('ERR weight value is not a float', 'NOT_FLOAT');
const LIMIT_BY_RANK = new CommandError(
  'ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX',
);
const SCORES_BY_LEX = new CommandError(
  'ERR syntax error, WITHSCORES not supported in combination with BYLEX',
);

export const openSortedSet = (txn: Txn, args: Args): SortedSet =>
  new SortedSet(txn.key(arg(args, 0)));

/** Members of a plain set, whose records are shorter, count as having score 1. */
const recordScore = (value: Uint8Array): number =>
  value.length < SCORE_BYTES ? 1 : decodeScore(value);
const scoreRecord = ({ name, value }: Element): ScoredName => ({ name, score: recordScore(value) });

const scoreReply = (score: number | null): Reply => (score === null ? null : doubleReply(score));
const entryReply = ({ member, score }: ScoredMember): Reply[] => [member, doubleReply(score)];

function packScoredMember(entry: ScoredName, out: ReplyPacker): void {
  packNamedMember(entry, out);
  out.score(entry.score);
}

const replyWithEntries = (txn: Txn, entries: readonly ScoredName[], withScores: boolean): Reply =>
  txn.replyWithParts(
    withScores
      ? itemParts(txn, 'pairs', entries, packScoredMember)
      : itemParts(txn, 'array', entries, packNamedMember),
  );

// Individual members.

const ADD_OPTIONS = ['NX', 'XX', 'GT', 'LT', 'CH', 'INCR'];

function parseAddArgs(
  args: Args,
  implied: readonly string[],
): { options: Set<string>; entries: ScoredMember[] } {
  const options = new Set(implied);
  let index = 1;
  while (ADD_OPTIONS.includes(optionToken(args[index]))) options.add(optionToken(args[index++]));
  const remaining = args.length - index;
  if (remaining === 0 || remaining % 2 !== 0) throw SYNTAX_ERROR;
  if (options.has('NX') && options.has('XX')) throw NX_WITH_XX;
  if (['NX', 'GT', 'LT'].filter((option) => options.has(option)).length > 1)
    throw CONFLICTING_CONDITIONS;
  if (options.has('INCR') && remaining > 2) throw SEVERAL_INCREMENTS;
  const entries: ScoredMember[] = [];
  for (; index < args.length; index += 2)
    entries.push({ member: arg(args, index + 1), score: doubleArg(args, index) });
  return { options, entries };
}

/** Returns a member's score after ZADD, or null if a condition fails. */
function nextScore(old: number | null, given: number, options: ReadonlySet<string>): number | null {
  if (old === null) return options.has('XX') ? null : given;
  if (options.has('NX')) return null;
  const score = options.has('INCR') ? old + given : given;
  if (Number.isNaN(score)) throw NAN_SCORE;
  return (options.has('GT') && score <= old) || (options.has('LT') && score >= old) ? null : score;
}

/** Runs ZADD with the given uppercase options, and returns its reply. */
export function addEntries(
  set: SortedSet,
  entries: readonly ScoredMember[],
  options: ReadonlySet<string>,
): Reply {
  let count = 0;
  let hasChanged = false;
  let score: number | null = null;
  set.putAll(entries, (old, given) => {
    score = nextScore(old, given, options);
    if (score !== null && score !== old) {
      hasChanged = true;
      if (old === null || options.has('CH')) count++;
    }
    return score;
  });
  if (hasChanged) set.key.notify(options.has('INCR') ? 'zincr' : 'zadd');
  return options.has('INCR') ? scoreReply(score) : count;
}

const add =
  (...implied: string[]): Handler =>
  (txn, args) => {
    const { options, entries } = parseAddArgs(args, implied);
    return addEntries(openSortedSet(txn, args), entries, options);
  };

const rankCommand = (name: string, first: 'lowest' | 'highest'): CommandSpec => ({
  name,
  arity: -3,
  ...flagsAndAcl('sorted-set', 'read', 'fast'),
  keys: KEY_SPECS.READ,
  since: '2.0.0',
  complexity: 'O(log N)',
  summary: `Returns the rank of a member, ${first} score first.`,
  handler(txn, args) {
    if (args.length > 3) throw wrongArity(name);
    const withScore = args.length === 3;
    if (withScore) choiceArg(args, 2, ['WITHSCORE']);
    const set = openSortedSet(txn, args);
    const member = arg(args, 1);
    const score = set.score(member);
    if (score === null) return withScore ? NULL_ARRAY : null;
    const below = set.rank(indexName({ member, score }));
    const rank = first === 'lowest' ? below : set.size - 1 - below;
    return withScore ? [rank, doubleReply(score)] : rank;
  },
});

function popEntries(set: SortedSet, end: 'MIN' | 'MAX', count: number): ScoredMember[] {
  const { size } = set;
  const taken = Math.min(count, size);
  const entries = set.slice(0, taken, end === 'MAX');
  if (end === 'MIN') set.removeSlice(0, taken, entries);
  else set.removeSlice(size - taken, size, entries);
  if (entries.length > 0) set.key.notify(end === 'MIN' ? 'zpopmin' : 'zpopmax');
  return entries;
}

const popCommand = (name: string, end: 'MIN' | 'MAX'): CommandSpec => ({
  name,
  arity: -2,
  ...flagsAndAcl('sorted-set', 'write', 'fast'),
  keys: KEY_SPECS.POP,
  isPop: true,
  since: '5.0.0',
  complexity: 'O(log N) per member',
  summary: `Takes the members with the ${end === 'MIN' ? 'lowest' : 'highest'} scores.`,
  handler(txn, args) {
    if (args.length > 2) throw SYNTAX_ERROR;
    const count = args.length === 1 ? 1 : atLeastArg(args, 1, 0, NEGATIVE_COUNT);
    const entries = popEntries(openSortedSet(txn, args), end, count);
    const items: Reply[] = [];
    for (const entry of entries) items.push(...entryReply(entry));
    return args.length === 1 ? items : pairsReply(items);
  },
});

// Ranges.

const BOUND_NAMES = { BYRANK: 'ranks', BYSCORE: 'scores', BYLEX: 'names' };
type BoundKind = keyof typeof BOUND_NAMES;
const EXCLUSIVE_MARK = '('.charCodeAt(0);

function scoreBound(bound: Uint8Array, isMax: boolean): ByteKey {
  const isExclusive = bound[0] === EXCLUSIVE_MARK;
  const parsed = parseLenientDouble(isExclusive ? bound.subarray(1) : bound);
  if (parsed === null) throw BAD_SCORE_RANGE;
  return scorePosition(parsed.value, isExclusive === isMax ? 'before' : 'after');
}

/** Returns an inclusive minimum or an exclusive maximum. */
function lexBound(bound: Uint8Array, isMax: boolean): ByteKey {
  const text = toByteKey(bound);
  if (text === '-') return '';
  if (text === '+') return AFTER_ALL_MEMBERS;
  const isExclusive = bound[0] === EXCLUSIVE_MARK;
  if (!isExclusive && !text.startsWith('[')) throw BAD_LEX_RANGE;
  return text.slice(1) + (isExclusive === isMax ? '' : '\0');
}

/** Parses `key min max`, and opens the key. A reversed range of scores or names is `max min`. */
function openRange(
  txn: Txn,
  args: Args,
  by: BoundKind,
  traversal: Traversal = { reverse: false, offset: 0, count: Infinity },
): [SortedSet, ...Ranks] {
  if (by === 'BYRANK') {
    const [first, last] = [integerArg(args, 1), integerArg(args, 2)];
    const set = openSortedSet(txn, args);
    return [set, ...clampIndexes(first, last, set.size)];
  }
  const parse = by === 'BYSCORE' ? scoreBound : lexBound;
  const from = parse(arg(args, traversal.reverse ? 2 : 1), false);
  const to = parse(arg(args, traversal.reverse ? 1 : 2), true);
  const set = openSortedSet(txn, args);
  const ranks =
    by === 'BYSCORE' ? set.ranks({ from, to }, traversal) : set.lexRanks(from, to, traversal);
  return [set, ...ranks];
}

interface RangeOptions {
  by?: BoundKind;
  reverse?: boolean;
  withScores?: boolean;
  offset?: number;
  count?: number;
}

/** Parses the options of ZRANGE. Those in `fixed` follow from the command name and are rejected. */
function rangeOptions(args: Args, fixed: RangeOptions): RangeOptions {
  const options: RangeOptions = { ...fixed };
  for (let i = 3; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'WITHSCORES' && fixed.withScores === undefined) options.withScores = true;
    else if (token === 'REV' && options.reverse === undefined) options.reverse = true;
    else if (token === 'LIMIT' && i + 2 < args.length) {
      options.offset = integerArg(args, ++i);
      options.count = integerArg(args, ++i);
    } else if (options.by === undefined) options.by = choiceArg(args, i, ['BYSCORE', 'BYLEX']);
    else throw SYNTAX_ERROR;
  }
  return options;
}

function findRange(txn: Txn, args: Args, options: RangeOptions): [SortedSet, ...Ranks] {
  const { by = 'BYRANK', reverse = false, withScores, offset = 0, count = -1 } = options;
  if (by === 'BYRANK' && count !== -1) throw LIMIT_BY_RANK;
  if (by === 'BYLEX' && withScores) throw SCORES_BY_LEX;
  const limit =
    offset < 0 ? { offset: 0, count: 0 } : { offset, count: count < 0 ? Infinity : count };
  return openRange(txn, args, by, { reverse, ...limit });
}

const rangeCommand = (
  name: string,
  since: string,
  fixed: RangeOptions,
  summary: string,
): CommandSpec => ({
  name,
  arity: -4,
  ...flagsAndAcl('sorted-set', 'read', 'slow'),
  keys: KEY_SPECS.READ,
  since,
  complexity: 'O(log N + M) with M members selected',
  summary,
  handler(txn, args) {
    const options = rangeOptions(args, fixed);
    const { reverse = false, withScores = false } = options;
    const [set, start, end] = findRange(txn, args, options);
    return txn.replyWithRange(set.key, set.rangeReply([start, end], reverse, withScores));
  },
});

/** ZRANGE with options that follow from the name. `reversed` describes the order, if it is reversed. */
function fixedRangeCommand(name: string, since: string, by: BoundKind, reversed?: string) {
  const summary = `Returns the members between two ${BOUND_NAMES[by]}${reversed ? `, ${reversed}` : ''}.`;
  return rangeCommand(name, since, { by, reverse: reversed !== undefined }, summary);
}

/** Replaces a key with a sorted set, or deletes it if there are no entries. Returns their number. */
export function storeEntries(
  key: Key,
  entries: readonly ScoredName[],
  event: KeyspaceEvent,
): number {
  const size = SortedSet.store(key, entries);
  notifyStored(key, event);
  return size;
}

const countCommand = (name: string, since: string, by: BoundKind): CommandSpec => ({
  name,
  arity: 4,
  ...flagsAndAcl('sorted-set', 'read', 'fast'),
  keys: KEY_SPECS.READ,
  since,
  complexity: 'O(log N)',
  summary: `Counts the members between two ${BOUND_NAMES[by]}.`,
  handler(txn, args) {
    const [, start, end] = openRange(txn, args, by);
    return end - start;
  },
});

const removeRangeCommand = (name: KeyspaceEvent, since: string, by: BoundKind): CommandSpec => ({
  name,
  arity: 4,
  ...flagsAndAcl('sorted-set', 'write', 'slow'),
  keys: KEY_SPECS.REMOVE,
  since,
  complexity: 'O(M log N) with M members removed or kept, whichever is fewer',
  summary: `Removes the members between two ${BOUND_NAMES[by]}.`,
  handler(txn, args) {
    const [set, start, end] = openRange(txn, args, by);
    set.removeSlice(start, end);
    if (end > start) set.key.notify(name);
    return end - start;
  },
});

// Union, intersection and difference.

const zeroIfNaN = (score: number): number => (Number.isNaN(score) ? 0 : score);

const AGGREGATES = {
  SUM: (total: number, score: number) => zeroIfNaN(total + score),
  COUNT: (total: number, weight: number) => zeroIfNaN(total + weight),
  MIN: (total: number, score: number) => (score < total ? score : total),
  MAX: (total: number, score: number) => (score > total ? score : total),
};

class Combination {
  keys: Key[] = [];
  weights: number[] = [];
  aggregate: keyof typeof AGGREGATES = 'SUM';
  withScores = false;
  limit = Infinity;
}

/** Parses `numkeys key [key ...]` and opens the keys, which may also be plain sets. */
function openSources(txn: Txn, args: Args, command: string): Key[] {
  const count = integerArg(args, 0);
  if (count < 1)
    throw new CommandError(`ERR at least 1 input key is needed for '${command}' command`);
  if (count >= args.length) throw SYNTAX_ERROR;
  const keys = args.slice(1, 1 + count).map((name) => txn.key(name));
  for (const key of keys) if (key.type !== SET) key.holds(ZSET);
  return keys;
}

function combinationArgs(
  txn: Txn,
  args: Args,
  command: string,
  allowed: readonly string[],
): Combination {
  const keys = openSources(txn, args, command);
  const parsed = { ...new Combination(), keys };
  for (let i = 1 + keys.length; i < args.length; i++) {
    const option = choiceArg(args, i, allowed);
    if (option === 'WITHSCORES') parsed.withScores = true;
    else if (option === 'LIMIT')
      parsed.limit = atLeastArg(args, ++i, 0, NEGATIVE_LIMIT) || Infinity;
    else if (option === 'AGGREGATE')
      parsed.aggregate = choiceArg(args, ++i, ['SUM', 'MIN', 'MAX', 'COUNT']);
    else if (i + keys.length < args.length)
      parsed.weights = keys.map(() => doubleArg(args, ++i, BAD_WEIGHT));
    else throw SYNTAX_ERROR;
  }
  return parsed;
}

/** Smallest first, as in Redis: floating-point addition depends on the order. */
const weightedSources = ({ keys, weights }: Combination): { key: Key; weight: number }[] =>
  keys
    .map((key, i) => ({ key, weight: weights[i] ?? 1 }))
    .sort((a, b) => memberCount(a.key) - memberCount(b.key));

const inputScore = ({ aggregate }: Combination, record: Uint8Array): number =>
  aggregate === 'COUNT' ? 1 : recordScore(record);

function scoredUnion(combination: Combination, txn: Txn): ScoredName[] {
  const aggregate = AGGREGATES[combination.aggregate];
  const all: { readonly name: ByteKey; score: number }[] = [];
  for (const { key, weight } of weightedSources(combination))
    for (const { name, value } of operandElements(key))
      all.push({ name, score: zeroIfNaN(weight * inputScore(combination, value)) });
  const totals: typeof all = [];
  for (const entry of inNameOrder(txn, all, combination.keys.length)) {
    const total = totals.at(-1);
    if (total?.name === entry.name) total.score = aggregate(total.score, entry.score);
    else totals.push(entry);
  }
  return totals;
}

function scoredIntersection(combination: Combination): ScoredName[] {
  const aggregate = AGGREGATES[combination.aggregate];
  const totals = intersection(combination.keys).map(({ name }) => ({ name, score: 0 }));
  const names = totals.map(({ name }) => name);
  for (const [i, { key, weight }] of weightedSources(combination).entries()) {
    const scores = key.mapElements(
      names,
      (value) => weight * inputScore(combination, value as Uint8Array),
    );
    for (const [at, total] of totals.entries()) {
      const score = scores[at] as number;
      total.score = i === 0 ? zeroIfNaN(score) : aggregate(total.score, score);
    }
  }
  return totals;
}

const compareMembers = (a: ScoredName, b: ScoredName): number =>
  memberText(a.name) < memberText(b.name) ? -1 : 1;

const OPERATIONS = {
  zunion: { options: ['WEIGHTS', 'AGGREGATE'], evaluate: scoredUnion },
  zinter: { options: ['WEIGHTS', 'AGGREGATE'], evaluate: scoredIntersection },
  zdiff: { options: [], evaluate: ({ keys }: Combination) => difference(keys).map(scoreRecord) },
};
type OperationName = keyof typeof OPERATIONS;

const combineCommand = (name: OperationName, complexity: string, summary: string): CommandSpec => ({
  name,
  arity: -3,
  ...flagsAndAcl('sorted-set', 'read', 'slow'),
  keys: KEY_SPECS.MOVABLE_READ,
  movableKeys: countedKeys,
  since: '6.2.0',
  complexity,
  summary,
  handler(txn, args) {
    const { options, evaluate } = OPERATIONS[name];
    const combination = combinationArgs(txn, args, name, [...options, 'WITHSCORES']);
    const entries = inScoreOrder(txn, evaluate(combination, txn), compareMembers);
    return replyWithEntries(txn, entries, combination.withScores);
  },
});

const storeCommand = (
  name: KeyspaceEvent,
  operation: OperationName,
  since: string,
  complexity: string,
): CommandSpec => ({
  name,
  arity: -4,
  ...flagsAndAcl('sorted-set', 'write-denyoom', 'slow'),
  keys: KEY_SPECS.DESTINATION_AND_SOURCES,
  movableKeys(args) {
    const sources = countedKeys(args, 1);
    return sources && [0, ...sources];
  },
  since,
  complexity,
  summary: `Stores the result of ${operation.toUpperCase()}.`,
  handler(txn, args) {
    const { options, evaluate } = OPERATIONS[operation];
    const entries = evaluate(combinationArgs(txn, args.slice(1), name, options), txn);
    return storeEntries(txn.key(arg(args, 0)), entries, name);
  },
});

export const SORTED_SET_COMMANDS: readonly CommandSpec[] = [
  {
    name: 'zadd',
    arity: -4,
    ...flagsAndAcl('sorted-set', 'write-denyoom', 'fast'),
    keys: KEY_SPECS.UPDATE,
    since: '1.2.0',
    complexity: 'O(log N) per member',
    summary: 'Sets the scores of members.',
    differs: 'A score of -0 is always stored as 0.',
    handler: add(),
  },
  {
    name: 'zincrby',
    arity: 4,
    ...flagsAndAcl('sorted-set', 'write-denyoom', 'fast'),
    keys: KEY_SPECS.READ_AND_UPDATE,
    since: '1.2.0',
    complexity: 'O(log N)',
    summary: 'Adds to the score of a member.',
    handler: add('INCR'),
  },
  {
    name: 'zrem',
    arity: -3,
    ...flagsAndAcl('sorted-set', 'write', 'fast'),
    keys: KEY_SPECS.REMOVE,
    since: '1.2.0',
    complexity: 'O(log N) per member',
    summary: 'Removes members from a sorted set.',
    handler(txn, args) {
      const set = openSortedSet(txn, args);
      const count = set.removeAll(args.slice(1));
      if (count > 0) set.key.notify('zrem');
      return count;
    },
  },
  {
    name: 'zcard',
    arity: 2,
    ...flagsAndAcl('sorted-set', 'read', 'fast'),
    keys: KEY_SPECS.READ_METADATA,
    since: '1.2.0',
    complexity: 'O(1)',
    summary: 'Counts the members of a sorted set.',
    handler: (txn, args) => openSortedSet(txn, args).size,
  },
  {
    name: 'zscore',
    arity: 3,
    ...flagsAndAcl('sorted-set', 'read', 'fast'),
    keys: KEY_SPECS.READ,
    since: '1.2.0',
    complexity: 'O(log N)',
    summary: 'Looks up the score of a member.',
    handler: (txn, args) => scoreReply(openSortedSet(txn, args).score(arg(args, 1))),
  },
  {
    name: 'zmscore',
    arity: -3,
    ...flagsAndAcl('sorted-set', 'read', 'fast'),
    keys: KEY_SPECS.READ,
    since: '6.2.0',
    complexity: 'O(log N) per member',
    summary: 'Looks up the scores of several members.',
    handler: (txn, args) => openSortedSet(txn, args).scores(args.slice(1)).map(scoreReply),
  },
  rankCommand('zrank', 'lowest'),
  rankCommand('zrevrank', 'highest'),
  {
    name: 'zrandmember',
    arity: -2,
    ...flagsAndAcl('sorted-set', 'read', 'slow'),
    keys: KEY_SPECS.READ,
    since: '6.2.0',
    complexity: 'O(log N) per member',
    summary: 'Returns random members of a sorted set.',
    handler(txn, args) {
      const count = args.length === 1 ? 1 : randomCountArgs(args, 'WITHSCORES').count;
      const { key, size } = openSortedSet(txn, args);
      const sample = randomMembers(txn, key, size, count);
      if (args.length === 1) return sample.map(({ name }) => decodeMember(name))[0] ?? null;
      return replyWithEntries(txn, sample.map(scoreRecord), args.length === 3);
    },
  },
  {
    name: 'zscan',
    arity: -3,
    ...flagsAndAcl('sorted-set', 'read', 'slow'),
    keys: KEY_SPECS.READ,
    since: '2.8.0',
    complexity: 'O(log N + M) with M members per page',
    summary: 'Returns a page of members and their scores.',
    handler: (txn, args) =>
      scanMembers(txn, args, ZSET, (key, { noValues }) => scanReply(key, !noValues)),
  },
  popCommand('zpopmin', 'MIN'),
  popCommand('zpopmax', 'MAX'),
  {
    name: 'zmpop',
    isPop: true,
    arity: -4,
    ...flagsAndAcl('sorted-set', 'write', 'slow'),
    keys: KEY_SPECS.MOVABLE_POP,
    movableKeys: countedKeys,
    since: '7.0.0',
    complexity: 'O(log N) per key and member',
    summary: 'Takes members from the first sorted set that exists.',
    handler(txn, args) {
      const { names, end, count } = multiPopArgs(args, ['MIN', 'MAX']);
      for (const name of names) {
        const set = new SortedSet(txn.key(name));
        if (set.size > 0) return [name, popEntries(set, end, count).map(entryReply)];
      }
      return NULL_ARRAY;
    },
  },
  rangeCommand('zrange', '1.2.0', {}, 'Returns a range of members by rank, score or name.'),
  fixedRangeCommand('zrevrange', '1.2.0', 'BYRANK', 'highest score first'),
  fixedRangeCommand('zrangebyscore', '1.0.5', 'BYSCORE'),
  fixedRangeCommand('zrevrangebyscore', '2.2.0', 'BYSCORE', 'highest first'),
  fixedRangeCommand('zrangebylex', '2.8.9', 'BYLEX'),
  fixedRangeCommand('zrevrangebylex', '2.8.9', 'BYLEX', 'last first'),
  {
    name: 'zrangestore',
    arity: -5,
    ...flagsAndAcl('sorted-set', 'write-denyoom', 'slow'),
    keys: { ...KEY_SPECS.DESTINATION_AND_SOURCES, last: 2 },
    since: '6.2.0',
    complexity: 'O(log N + M) with M members selected',
    summary: 'Stores the result of ZRANGE.',
    handler(txn, args) {
      const query = args.slice(1);
      const options = rangeOptions(query, { withScores: false });
      const [set, start, end] = findRange(txn, query, options);
      const entries = set.slice(start, end, options.reverse);
      return storeEntries(txn.key(arg(args, 0)), entries.map(toScoredName), 'zrangestore');
    },
  },
  countCommand('zcount', '2.0.0', 'BYSCORE'),
  countCommand('zlexcount', '2.8.9', 'BYLEX'),
  removeRangeCommand('zremrangebyscore', '1.2.0', 'BYSCORE'),
  removeRangeCommand('zremrangebylex', '2.8.9', 'BYLEX'),
  removeRangeCommand('zremrangebyrank', '2.0.0', 'BYRANK'),
  combineCommand(
    'zunion',
    'O(N) with N members in total, plus sorting',
    'Returns the members that are in any of the sorted sets.',
  ),
  combineCommand(
    'zinter',
    'O(N*K) with K sets, the smallest of size N, plus sorting',
    'Returns the members that are in all of the sorted sets.',
  ),
  combineCommand(
    'zdiff',
    'O(N log N) with N members in total, at most',
    'Returns the members that are only in the first sorted set.',
  ),
  storeCommand('zunionstore', 'zunion', '2.0.0', 'O(N log N) with N members in total'),
  storeCommand('zinterstore', 'zinter', '2.0.0', 'O(N*K) with K sets, the smallest of size N'),
  storeCommand('zdiffstore', 'zdiff', '6.2.0', 'O(N log N) with N members in total, at most'),
  {
    name: 'zintercard',
    arity: -3,
    ...flagsAndAcl('sorted-set', 'read', 'slow'),
    keys: KEY_SPECS.MOVABLE_READ,
    movableKeys: countedKeys,
    since: '7.0.0',
    complexity: 'O(N*K) with K sets, the smallest of size N',
    summary: 'Counts the members that are in all of the sorted sets.',
    handler(txn, args) {
      const { keys, limit } = combinationArgs(txn, args, 'zintercard', ['LIMIT']);
      return intersection(keys, limit).length;
    },
  },
];
