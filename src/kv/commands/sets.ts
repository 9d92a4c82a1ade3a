/** Set commands. Arguments and keys are checked in Redis's order, so that errors match. */

import { setReply } from '../../api/reply.js';
import { CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import type { KeyspaceEvent } from '../handler/events.js';
import { itemParts } from '../handler/range-reply.js';
import { type Element, type Key, SET, type Txn } from '../handler/txn.js';
import {
  arg,
  atLeastArg,
  BAD_NUMKEYS,
  choiceArg,
  countedKeys,
  NEGATIVE_COUNT,
  NEGATIVE_LIMIT,
  signedCountArg,
} from '../spec/args.js';
import { type Args, type CommandSpec, flagsAndAcl, type Handler, KEY_SPECS } from '../spec/spec.js';
import { decodeMember, memberName, packNamedMember } from '../types/element-names.js';
import { randomMembers } from '../types/sample.js';
import {
  addToSet,
  difference,
  inRedisOrder,
  intersection,
  membersReply,
  removeFromSet,
  renumberAsNewSet,
  toSetElement,
  union,
} from '../types/set.js';
import { notifyStored } from './notify.js';
import { scanMembers } from './scan-options.js';

const TOO_FEW_KEYS = new CommandError("ERR Number of keys can't be greater than number of args");

function openSet(txn: Txn, args: Args, index = 0): Key {
  const key = txn.key(arg(args, index));
  key.holds(SET);
  return key;
}

const toMember = ({ name }: Element): Buffer => decodeMember(name);
const openSets = (txn: Txn, names: Args): Key[] => names.map((_, i) => openSet(txn, names, i));

const changeMembers =
  (change: typeof addToSet, event: KeyspaceEvent): Handler =>
  (txn, args) => {
    const key = openSet(txn, args);
    const count = change(key, args.slice(1).map(toSetElement));
    if (count > 0) key.notify(event);
    return count;
  };

function smismember(txn: Txn, args: Args): number[] {
  const names = args.slice(1).map(memberName);
  return openSet(txn, args).mapElements(names, (value) => Number(value !== null));
}

const OPERATIONS = {
  sunion: {
    evaluate: union,
    complexity: 'O(N) with N members in total',
    summary: 'Returns the members that are in any of the sets.',
  },
  sinter: {
    evaluate: (keys: readonly Key[]) => intersection(keys),
    complexity: 'O(N*K) with K sets, the smallest of size N',
    summary: 'Returns the members that are in all of the sets.',
  },
  sdiff: {
    evaluate: (keys: readonly Key[]) => renumberAsNewSet(difference(keys)),
    complexity: 'O(N log N) with N members in total, at most',
    summary: 'Returns the members that are only in the first set.',
  },
};
type OperationName = keyof typeof OPERATIONS;

const combineCommand = (name: OperationName): CommandSpec => ({
  name,
  arity: -2,
  ...flagsAndAcl('set', 'read', 'slow'),
  keys: { ...KEY_SPECS.READ, last: -1 },
  since: '1.0.0',
  complexity: OPERATIONS[name].complexity,
  summary: OPERATIONS[name].summary,
  handler(txn, args) {
    const elements = inRedisOrder(OPERATIONS[name].evaluate(openSets(txn, args), txn));
    return txn.replyWithParts(itemParts(txn, 'set', elements, packNamedMember));
  },
});

const storeCommand = (name: `${OperationName}store`, operation: OperationName): CommandSpec => ({
  name,
  arity: -3,
  ...flagsAndAcl('set', 'write-denyoom', 'slow'),
  keys: { ...KEY_SPECS.DESTINATION_AND_SOURCES, last: -1 },
  since: '1.0.0',
  complexity: OPERATIONS[operation].complexity,
  summary: `Stores the result of ${operation.toUpperCase()}.`,
  handler(txn, args) {
    const elements = OPERATIONS[operation].evaluate(openSets(txn, args.slice(1)), txn);
    const destination = txn.key(arg(args, 0));
    destination.delete();
    addToSet(destination, inRedisOrder(elements));
    notifyStored(destination, name);
    return elements.length;
  },
});

export const SET_COMMANDS: readonly CommandSpec[] = [
  {
    name: 'sadd',
    arity: -3,
    ...flagsAndAcl('set', 'write-denyoom', 'fast'),
    keys: KEY_SPECS.INSERT,
    since: '1.0.0',
    complexity: 'O(log N) per member',
    summary: 'Adds members to a set.',
    handler: changeMembers(addToSet, 'sadd'),
  },
  {
    name: 'srem',
    arity: -3,
    ...flagsAndAcl('set', 'write', 'fast'),
    keys: KEY_SPECS.REMOVE,
    since: '1.0.0',
    complexity: 'O(log N) per member',
    summary: 'Removes members from a set.',
    handler: changeMembers(removeFromSet, 'srem'),
  },
  {
    name: 'scard',
    arity: 2,
    ...flagsAndAcl('set', 'read', 'fast'),
    keys: KEY_SPECS.READ_METADATA,
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Counts the members of a set.',
    handler: (txn, args) => openSet(txn, args).elementCount,
  },
  {
    name: 'sismember',
    arity: 3,
    ...flagsAndAcl('set', 'read', 'fast'),
    keys: KEY_SPECS.READ_METADATA,
    since: '1.0.0',
    complexity: 'O(log N)',
    summary: 'Tests whether a set contains a member.',
    handler: (txn, args) => Number(openSet(txn, args).element(memberName(arg(args, 1))) !== null),
  },
  {
    name: 'smismember',
    arity: -3,
    ...flagsAndAcl('set', 'read', 'fast'),
    keys: KEY_SPECS.READ,
    since: '6.2.0',
    complexity: 'O(log N) per member',
    summary: 'Tests which of several members a set contains.',
    handler: smismember,
  },
  {
    name: 'smembers',
    arity: 2,
    ...flagsAndAcl('set', 'read', 'slow'),
    keys: KEY_SPECS.READ,
    since: '1.0.0',
    complexity: 'O(N) with N members',
    summary: 'Lists the members of a set.',
    handler(txn, args) {
      const key = openSet(txn, args);
      return txn.replyWithRange(key, membersReply(key));
    },
  },
  {
    name: 'smove',
    arity: 4,
    ...flagsAndAcl('set', 'write', 'fast'),
    keys: KEY_SPECS.SOURCE_AND_DESTINATION,
    since: '1.0.0',
    complexity: 'O(log N)',
    summary: 'Transfers a member between two sets.',
    handler(txn, args) {
      const source = openSet(txn, args);
      if (!source.exists) return 0;
      const destination = openSet(txn, args, 1);
      const element = toSetElement(arg(args, 2));
      if (source.element(element.name) === null) return 0;
      if (source !== destination) {
        removeFromSet(source, [element]);
        source.notify('srem');
        if (addToSet(destination, [element]) > 0) destination.notify('sadd');
      }
      return 1;
    },
  },
  {
    name: 'spop',
    isPop: true,
    arity: -2,
    ...flagsAndAcl('set', 'write', 'fast'),
    keys: KEY_SPECS.POP,
    since: '1.0.0',
    complexity: 'O(log N) per member',
    summary: 'Takes random members from a set.',
    handler(txn, args) {
      if (args.length > 2) throw SYNTAX_ERROR;
      const count = args.length === 1 ? 1 : atLeastArg(args, 1, 0, NEGATIVE_COUNT);
      const key = openSet(txn, args);
      const elements = randomMembers(txn, key, key.elementCount, count);
      if (elements.length === key.elementCount) key.delete();
      else key.deleteElements(elements);
      if (elements.length > 0) key.notify('spop');
      const members = elements.map(toMember);
      return args.length === 1 ? (members[0] ?? null) : setReply(members);
    },
  },
  {
    name: 'srandmember',
    arity: -2,
    ...flagsAndAcl('set', 'read', 'slow'),
    keys: KEY_SPECS.READ,
    since: '1.0.0',
    complexity: 'O(log N) per member',
    summary: 'Returns random members of a set.',
    handler(txn, args) {
      if (args.length > 2) throw SYNTAX_ERROR;
      const count = args.length === 1 ? 1 : signedCountArg(args, 1);
      const key = openSet(txn, args);
      const sample = randomMembers(txn, key, key.elementCount, count);
      if (args.length === 1) return sample.map(toMember)[0] ?? null;
      return txn.replyWithParts(itemParts(txn, 'array', sample, packNamedMember));
    },
  },
  {
    name: 'sscan',
    arity: -3,
    ...flagsAndAcl('set', 'read', 'slow'),
    keys: KEY_SPECS.READ,
    since: '2.8.0',
    complexity: 'O(log N + M) with M members per page',
    summary: 'Returns a page of the members of a set.',
    handler: (txn, args) => scanMembers(txn, args, SET, membersReply),
  },
  combineCommand('sunion'),
  combineCommand('sinter'),
  combineCommand('sdiff'),
  storeCommand('sunionstore', 'sunion'),
  storeCommand('sinterstore', 'sinter'),
  storeCommand('sdiffstore', 'sdiff'),
  {
    name: 'sintercard',
    arity: -3,
    ...flagsAndAcl('set', 'read', 'slow'),
    keys: KEY_SPECS.MOVABLE_READ,
    movableKeys: countedKeys,
    since: '7.0.0',
    complexity: 'O(N*K) with K sets, the smallest of size N',
    summary: 'Counts the members that are in all of the sets.',
    handler(txn, args) {
      const keysEnd = 1 + atLeastArg(args, 0, 1, BAD_NUMKEYS);
      if (keysEnd > args.length) throw TOO_FEW_KEYS;
      let limit = Infinity;
      for (let i = keysEnd; i < args.length; i += 2) {
        choiceArg(args, i, ['LIMIT']);
        limit = atLeastArg(args, i + 1, 0, NEGATIVE_LIMIT) || Infinity;
      }
      return intersection(openSets(txn, args.slice(1, keysEnd)), limit).length;
    },
  },
];
