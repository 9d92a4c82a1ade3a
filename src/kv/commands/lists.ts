/** List commands. Arguments and keys are checked in Redis's order, so that errors match. */
import { NULL_ARRAY, OK, type Reply } from '../../api/reply.js';
import { CommandError, NO_SUCH_KEY, SYNTAX_ERROR, wrongArity } from '../handler/errors.js';
import type { Txn } from '../handler/txn.js';
import {
  arg,
  atLeastArg,
  choiceArg,
  clampIndexes,
  countedKeys,
  integerArg,
  multiPopArgs,
  NEGATIVE_COUNT,
  optionToken,
  signedCountArg,
} from '../spec/args.js';
import { type Args, type CommandSpec, flagsAndAcl, KEY_SPECS } from '../spec/spec.js';
import { List, type ListEnd } from '../types/list.js';

const ENDS: readonly ListEnd[] = ['LEFT', 'RIGHT'];

const INDEX_OUT_OF_RANGE = new CommandError('ERR index out of range');
const NEGATIVE_MATCH_COUNT = new CommandError("ERR COUNT can't be negative");
const NEGATIVE_MAXLEN = new CommandError("ERR MAXLEN can't be negative");
const ZERO_RANK = new CommandError(
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list",
);

const openList = (txn: Txn, args: Args, index = 0): List => new List(txn.key(arg(args, index)));

const END_NAMES = { LEFT: 'head', RIGHT: 'tail' };
const PUSH_EVENTS = { LEFT: 'lpush', RIGHT: 'rpush' } as const;

function popElements(list: List, end: ListEnd, count: number): Uint8Array[] {
  const values = list.pop(end, count);
  if (values.length > 0) list.key.notify(end === 'LEFT' ? 'lpop' : 'rpop');
  return values;
}

function move(txn: Txn, args: Args, from: ListEnd, to: ListEnd): Reply {
  const source = openList(txn, args);
  if (source.length === 0) return null;
  const value = source.get(from === 'LEFT' ? 0 : source.length - 1);
  // Push first, so that rotating a list of one element keeps the key and its expiry.
  const target = openList(txn, args, 1);
  target.push(to, value);
  target.key.notify(PUSH_EVENTS[to]);
  popElements(source, from, 1);
  return value;
}

/** Parses the index after the key. Returns null if it is outside the list. */
function indexArg(args: Args, { length }: List): number | null {
  const index = integerArg(args, 1);
  if (index < -length || index >= length) return null;
  return index < 0 ? length + index : index;
}

const pushCommand = (name: string, end: ListEnd, condition?: 'if-exists'): CommandSpec => ({
  name,
  arity: -3,
  ...flagsAndAcl('list', 'write-denyoom', 'fast'),
  keys: KEY_SPECS.INSERT,
  since: condition ? '2.2.0' : '1.0.0',
  complexity: 'O(log N) per element',
  summary: `Adds elements to the ${END_NAMES[end]} of ${condition ? 'an existing' : 'a'} list.`,
  handler(txn, args) {
    const list = openList(txn, args);
    if (condition === 'if-exists' && list.length === 0) return 0;
    list.pushAll(end, args.slice(1));
    list.key.notify(PUSH_EVENTS[end]);
    return list.length;
  },
});

const popCommand = (name: string, end: ListEnd): CommandSpec => ({
  name,
  arity: -2,
  ...flagsAndAcl('list', 'write', 'fast'),
  keys: KEY_SPECS.POP,
  isPop: true,
  since: '1.0.0',
  complexity: 'O(log N) per element',
  summary: `Takes elements from the ${END_NAMES[end]} of a list.`,
  handler(txn, args) {
    if (args.length === 1) return popElements(openList(txn, args), end, 1)[0] ?? null;
    if (args.length > 2) throw wrongArity(name);
    const count = atLeastArg(args, 1, 0, NEGATIVE_COUNT);
    const list = openList(txn, args);
    return list.length === 0 ? NULL_ARRAY : popElements(list, end, count);
  },
});

export const LIST_COMMANDS: readonly CommandSpec[] = [
  pushCommand('lpush', 'LEFT'),
  pushCommand('rpush', 'RIGHT'),
  pushCommand('lpushx', 'LEFT', 'if-exists'),
  pushCommand('rpushx', 'RIGHT', 'if-exists'),
  popCommand('lpop', 'LEFT'),
  popCommand('rpop', 'RIGHT'),
  {
    name: 'lmpop',
    isPop: true,
    arity: -4,
    ...flagsAndAcl('list', 'write', 'slow'),
    keys: KEY_SPECS.MOVABLE_POP,
    movableKeys: countedKeys,
    since: '7.0.0',
    complexity: 'O(log N) per key and element',
    summary: 'Takes elements from the first list that exists.',
    handler(txn, args) {
      const { names, end, count } = multiPopArgs(args, ENDS);
      for (const name of names) {
        const list = new List(txn.key(name));
        if (list.length > 0) return [name, popElements(list, end, count)];
      }
      return NULL_ARRAY;
    },
  },
  {
    name: 'lmove',
    isPop: true,
    arity: 5,
    ...flagsAndAcl('list', 'write-denyoom', 'slow'),
    keys: KEY_SPECS.SOURCE_AND_DESTINATION,
    since: '6.2.0',
    complexity: 'O(log N)',
    summary: 'Moves an element from an end of one list to an end of another.',
    handler: (txn, args) => move(txn, args, choiceArg(args, 2, ENDS), choiceArg(args, 3, ENDS)),
  },
  {
    name: 'rpoplpush',
    isPop: true,
    arity: 3,
    ...flagsAndAcl('list', 'write-denyoom', 'slow'),
    keys: KEY_SPECS.SOURCE_AND_DESTINATION,
    since: '1.2.0',
    complexity: 'O(log N)',
    summary: 'Moves the tail of one list to the head of another.',
    handler: (txn, args) => move(txn, args, 'RIGHT', 'LEFT'),
  },
  {
    name: 'llen',
    arity: 2,
    ...flagsAndAcl('list', 'read', 'fast'),
    keys: KEY_SPECS.READ_METADATA,
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Counts the elements of a list.',
    handler: (txn, args) => openList(txn, args).length,
  },
  {
    name: 'lindex',
    arity: 3,
    ...flagsAndAcl('list', 'read', 'slow'),
    keys: KEY_SPECS.READ,
    since: '1.0.0',
    complexity: 'O(log N)',
    summary: 'Returns the element at an index.',
    handler(txn, args) {
      const list = openList(txn, args);
      const index = list.length === 0 ? null : indexArg(args, list);
      return index === null ? null : list.get(index);
    },
  },
  {
    name: 'lset',
    arity: 4,
    ...flagsAndAcl('list', 'write-denyoom', 'slow'),
    keys: KEY_SPECS.UPDATE,
    since: '1.0.0',
    complexity: 'O(log N)',
    summary: 'Replaces the element at an index.',
    handler(txn, args) {
      const list = openList(txn, args);
      if (list.length === 0) throw NO_SUCH_KEY;
      const index = indexArg(args, list);
      if (index === null) throw INDEX_OUT_OF_RANGE;
      list.set(index, arg(args, 2));
      list.key.notify('lset');
      return OK;
    },
  },
  {
    name: 'lrange',
    arity: 4,
    ...flagsAndAcl('list', 'read', 'slow'),
    keys: KEY_SPECS.READ,
    since: '1.0.0',
    complexity: 'O(log N + M) with M elements returned',
    summary: 'Returns the elements between two indexes.',
    handler(txn, args) {
      const [first, last] = [integerArg(args, 1), integerArg(args, 2)];
      const list = openList(txn, args);
      const [start, end] = clampIndexes(first, last, list.length);
      return txn.replyWithRange(list.key, {
        start,
        end,
        shape: 'array',
        write: ({ value }, out) => out.bulk(value.bytes, value.start, value.end),
      });
    },
  },
  {
    name: 'ltrim',
    arity: 4,
    ...flagsAndAcl('list', 'write', 'slow'),
    keys: KEY_SPECS.REMOVE,
    since: '1.0.0',
    complexity: 'O(log N), however many elements are removed',
    summary: 'Keeps only the elements between two indexes.',
    handler(txn, args) {
      const [first, last] = [integerArg(args, 1), integerArg(args, 2)];
      const list = openList(txn, args);
      if (list.length === 0) return OK;
      list.trim(...clampIndexes(first, last, list.length));
      list.key.notify('ltrim');
      return OK;
    },
  },
  {
    name: 'linsert',
    arity: 5,
    ...flagsAndAcl('list', 'write-denyoom', 'slow'),
    keys: KEY_SPECS.INSERT,
    since: '2.2.0',
    complexity: 'O(N) with N elements before the pivot',
    summary: 'Adds an element next to the first occurrence of another.',
    handler(txn, args) {
      const side = choiceArg(args, 1, ['BEFORE', 'AFTER']);
      const list = openList(txn, args);
      if (list.length === 0) return 0;
      const [pivot] = list.find(arg(args, 2), 'LEFT', 1);
      if (pivot === undefined) return -1;
      list.insert(side === 'BEFORE' ? pivot : pivot + 1, arg(args, 3));
      list.key.notify('linsert');
      return list.length;
    },
  },
  {
    name: 'lrem',
    arity: 4,
    ...flagsAndAcl('list', 'write', 'slow'),
    keys: KEY_SPECS.REMOVE,
    since: '1.0.0',
    complexity: 'O(N) with N elements searched',
    summary: 'Removes occurrences of an element.',
    handler(txn, args) {
      const count = integerArg(args, 1);
      const list = openList(txn, args);
      const from = count < 0 ? 'RIGHT' : 'LEFT';
      const indexes = list.find(arg(args, 2), from, Math.abs(count) || Infinity);
      list.remove(indexes);
      if (indexes.length > 0) list.key.notify('lrem');
      return indexes.length;
    },
  },
  {
    name: 'lpos',
    arity: -3,
    ...flagsAndAcl('list', 'read', 'slow'),
    keys: KEY_SPECS.READ,
    since: '6.0.6',
    complexity: 'O(N) with N elements searched',
    summary: 'Finds the indexes at which an element occurs.',
    handler(txn, args) {
      let rank = 1;
      let count: number | null = null;
      let maxScanned = Infinity;
      for (let i = 2; i < args.length; i += 2) {
        const option = optionToken(args[i]);
        if (option === 'RANK') rank = signedCountArg(args, i + 1);
        else if (option === 'COUNT')
          count = atLeastArg(args, i + 1, 0, NEGATIVE_MATCH_COUNT) || Infinity;
        else if (option === 'MAXLEN')
          maxScanned = atLeastArg(args, i + 1, 0, NEGATIVE_MAXLEN) || Infinity;
        else throw SYNTAX_ERROR;
        if (rank === 0) throw ZERO_RANK;
      }
      const skipped = Math.abs(rank) - 1;
      const from = rank < 0 ? 'RIGHT' : 'LEFT';
      const maxMatches = skipped + (count ?? 1);
      const indexes = openList(txn, args).find(arg(args, 1), from, maxMatches, maxScanned);
      return count === null ? (indexes[skipped] ?? null) : indexes.slice(skipped);
    },
  },
];
