/**
 * The JSON commands of Redis 8.
 *
 * The syntax of a path decides the shape of the reply. A JSONPath (`$.a`) yields an array with an item
 * for each match, which is null if the match has the wrong type. A legacy path (`.a`) yields one result
 * or an error: that of the first match for a read, and of the last for a write.
 *
 * @see https://redis.io/docs/latest/develop/data-types/json/
 */

import { bulk, doubleReply, OK, type Reply, replyByProtocol } from '../../api/reply.js';
import { EMPTY_BYTES, toByteKey } from '../../common/bytes.js';
import { INT64_MAX, INT64_MIN } from '../../common/decimal.js';
import { NameMap } from '../../common/map-key.js';
import { BYTES_PER_STEP, sortSteps } from '../handler/budget.js';
import { mapToReplies } from '../handler/bulk.js';
import { CommandError, SYNTAX_ERROR, wrongArity } from '../handler/errors.js';
import type { KeyspaceEvent } from '../handler/events.js';
import { JSON_DOCUMENT, type Key, type Txn } from '../handler/txn.js';
import { JsonEditor } from '../json/editor.js';
import { arrayText, numberText, objectText, prettyPrint, stringText } from '../json/format.js';
import { JsonNode, type JsonNumber, type JsonType } from '../json/node.js';
import { parseJson } from '../json/parse.js';
import { type JsonPath, parsePath } from '../json/path.js';
import { select, selectNewMember } from '../json/select.js';
import { arg, choiceArg, integerArg, optionToken } from '../spec/args.js';
import {
  type Args,
  type CommandSpec,
  flagsAndAcl,
  KEY_SPECS,
  subcommandKey,
} from '../spec/spec.js';
import { isUnfetched, readDocument, writeDocument } from '../types/json.js';

/** The cost of building and encoding one item of a reply. */
const REPLY_ITEM_STEPS = 40;
/** The cost of computing a changed value. The editor charges for storing it. */
const UPDATE_STEPS = 100;
const MAX_SHOWN_PATH_BYTES = 256;
const UINT64_MAX = 2n ** 64n - 1n;
const QUESTION_MARK = 0x3f;

const LEGACY_ROOT = bulk('.');
const NULL_TEXT = bulk('null');
/** What JSON.CLEAR leaves of each type that it applies to. */
const CLEARED: Partial<Record<JsonType, Uint8Array>> = {
  array: bulk('[]'),
  object: bulk('{}'),
  integer: bulk('0'),
  number: bulk('0'),
};

const NO_DOCUMENT = new CommandError(
  "ERR could not perform this operation on a key that doesn't exist",
  'NO_SUCH_KEY',
);
const NOT_AT_ROOT = new CommandError('ERR new objects must be created at the root', 'NO_SUCH_KEY');
const NO_FORMAT = new CommandError('ERR the FORMAT option is not supported');
const NOT_STATIC = new CommandError('ERR wrong static path');
const NO_SUCH_ELEMENT = new CommandError('ERR array index out of range', 'OUT_OF_RANGE');
const BAD_INSERT_INDEX = new CommandError('ERR index out of bounds', 'OUT_OF_RANGE');
const BAD_OPERAND = new CommandError('ERR bad input number', 'NOT_FLOAT');
const NOT_FINITE = new CommandError('ERR result is not a number', 'OUT_OF_RANGE');
const OVERFLOW = new CommandError('ERR numeric overflow', 'OUT_OF_RANGE');

/** The values that a command applies to. A `number` may be an integer. */
type ExpectedType = Exclude<JsonType, 'null' | 'integer'>;

const hasType = ({ type }: JsonNode, expected: ExpectedType): boolean =>
  type === expected || (type === 'integer' && expected === 'number');

const TYPE_PHRASES: Record<ExpectedType, string> = {
  array: 'an array',
  boolean: 'a bool',
  number: 'a number',
  object: 'an object',
  string: 'a string',
};

function noMatch({ text }: JsonPath, expected?: ExpectedType): CommandError {
  const orType = expected === undefined ? '' : ` or not ${TYPE_PHRASES[expected]}`;
  return new CommandError(
    `ERR Path '${text.slice(0, MAX_SHOWN_PATH_BYTES)}' does not exist${orType}`,
  );
}

const wrongValueType = (expected: ExpectedType, { type }: JsonNode): CommandError =>
  new CommandError(
    `WRONGTYPE wrong type of path value - expected ${expected} but found ${type}`,
    'WRONG_TYPE',
  );

/** The key and the path that a command addresses. */
interface Target {
  readonly txn: Txn;
  readonly key: Key;
  readonly path: JsonPath;
}

/** Parses `key [path]`. As in Redis, most commands ignore surplus arguments. */
function targetOf(txn: Txn, args: Args): Target {
  return { txn, key: txn.key(arg(args, 0)), path: parsePath(args[1] ?? LEGACY_ROOT, txn) };
}

const valueArg = (txn: Txn, args: Args, index: number): JsonNode =>
  JsonNode.root(parseJson(arg(args, index), txn), txn);

function requireDocument({ txn, key }: Target): JsonNode {
  const root = readDocument(txn, key);
  if (root === null) throw NO_DOCUMENT;
  return root;
}

/** Resolves an index that may count from the end, and limits it to `0 <= index <= max`. */
const clampIndex = (index: number, length: number, max = length - 1): number =>
  Math.max(0, Math.min(index < 0 ? length + index : index, max));

/** Copies a part of a document, so that a queued or recorded reply does not keep all of it in memory. */
function detach(txn: Txn, bytes: Uint8Array): Uint8Array {
  txn.charge(REPLY_ITEM_STEPS + bytes.length / BYTES_PER_STEP);
  txn.checkSize(bytes.length, bytes.length);
  return Buffer.from(bytes);
}

/** RESP has no unsigned integers, so one above 2^63 − 1 becomes a double. */
function numberReply(value: JsonNumber): Reply {
  const rounded = Number(value);
  if (typeof value === 'number' || value > INT64_MAX) return doubleReply(rounded);
  return Number.isSafeInteger(rounded) ? rounded : value;
}

// Reads

/**
 * Builds the reply of a read from a description of each match.
 *
 * @param ifUnmatched - The outcome if a legacy path matches nothing.
 */
function describeMatches(
  target: Target,
  describe: (match: JsonNode) => Reply,
  ifUnmatched: 'null' | 'error' = 'error',
): Reply {
  const { txn, path } = target;
  const matches = select(path, requireDocument(target));
  if (!path.isLegacy) {
    txn.charge(matches.length * REPLY_ITEM_STEPS);
    return mapToReplies(txn, matches, describe);
  }
  if (matches[0] !== undefined) return describe(matches[0]);
  if (ifUnmatched === 'error') throw noMatch(path);
  return null;
}

/** Like `describeMatches`, for a command that applies to one type. */
function describeMatchesOfType(
  target: Target,
  expected: ExpectedType,
  describe: (match: JsonNode) => Reply,
): Reply {
  const describeAny = (match: JsonNode): Reply => {
    if (hasType(match, expected)) return describe(match);
    if (target.path.isLegacy) throw wrongValueType(expected, match);
    return null;
  };
  // In Redis, only JSON.OBJKEYS and JSON.OBJLEN tolerate a legacy path without a match.
  return describeMatches(target, describeAny, expected === 'object' ? 'null' : 'error');
}

/** Returns the text of the first match (null if there is none), or else of an array of all matches. */
function matchedText(txn: Txn, matches: readonly JsonNode[], isLegacy: boolean): Uint8Array | null {
  if (!isLegacy) {
    const texts = matches.map(({ bytes }) => bytes);
    return arrayText(texts, txn);
  }
  const [first] = matches;
  if (first === undefined) return null;
  return first.parent === null ? first.bytes : detach(txn, first.bytes);
}

/** Options and paths may come in any order. */
function parseGetOptions(args: Args) {
  const format = { indent: EMPTY_BYTES, newline: EMPTY_BYTES, space: EMPTY_BYTES };
  const pathArgs: Uint8Array[] = [];
  for (let i = 1; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'FORMAT') throw NO_FORMAT;
    if (token === 'INDENT') format.indent = arg(args, ++i);
    else if (token === 'NEWLINE') format.newline = arg(args, ++i);
    else if (token === 'SPACE') format.space = arg(args, ++i);
    else if (token !== 'NOESCAPE') pathArgs.push(arg(args, i));
  }
  return { format, pathArgs: pathArgs.length === 0 ? [LEGACY_ROOT] : pathArgs };
}

export function get(txn: Txn, args: Args): Reply {
  const { format, pathArgs } = parseGetOptions(args);
  const paths = pathArgs.map((each) => parsePath(each, txn));
  const root = readDocument(txn, txn.key(arg(args, 0)));
  if (root === null) return null;
  const isLegacy = paths.every((path) => path.isLegacy);
  const texts = mapToReplies(txn, paths, (path) => {
    const text = matchedText(txn, select(path, root), isLegacy);
    if (text === null) throw noMatch(path);
    return text;
  });
  if (texts.length === 1) return prettyPrint(arg(texts, 0), format, txn);
  // A repeated path must not become a duplicate member.
  const members = new NameMap<[Uint8Array, Uint8Array]>();
  for (const [i, name] of pathArgs.entries()) members.set(toByteKey(name), [name, arg(texts, i)]);
  return prettyPrint(objectText([...members.values()], txn), format, txn);
}

function mget(txn: Txn, args: Args): Reply {
  const path = parsePath(arg(args, args.length - 1), txn);
  return mapToReplies(txn, args.slice(0, -1), (name) => {
    const key = txn.key(name);
    const root = key.type === JSON_DOCUMENT ? readDocument(txn, key) : null;
    return root && matchedText(txn, select(path, root), path.isLegacy);
  });
}

function toResp(txn: Txn, node: JsonNode): Reply {
  txn.charge(REPLY_ITEM_STEPS);
  switch (node.type) {
    case 'null':
      return null;
    case 'boolean':
      return String(node.boolean());
    case 'integer':
    case 'number':
      return numberReply(node.number());
    case 'string':
      return detach(txn, node.string());
    case 'array':
      return ['[', ...node.children().map((element) => toResp(txn, element))];
    case 'object': {
      const items: Reply[] = ['{'];
      for (const member of node.children())
        items.push(detach(txn, member.name()), toResp(txn, member));
      return items;
    }
  }
}

function arrayIndex(txn: Txn, args: Args): Reply {
  if (args.length > 5) throw wrongArity('json.arrindex');
  const wanted = valueArg(txn, args, 2);
  const start = args.length > 3 ? integerArg(args, 3) : 0;
  const stop = args.length > 4 ? integerArg(args, 4) : 0;
  return describeMatchesOfType(targetOf(txn, args), 'array', (array) => {
    const elements = array.children();
    const { length } = elements;
    const end = stop === 0 ? length : clampIndex(stop, length, length);
    for (let i = clampIndex(start, length); i < end; i++) if (elements[i]?.equals(wanted)) return i;
    return -1;
  });
}

// Writes

function store({ key }: Target, text: Uint8Array, event: KeyspaceEvent): void {
  writeDocument(key, text);
  key.notify(event);
}

/** Returns the member that setting a path without a match adds, or null if its parent is no object. */
function memberToAdd({ key, path }: Target, root: JsonNode) {
  const member = selectNewMember(path, root);
  if (member !== null || isUnfetched(key)) return member;
  if (!path.isStatic) throw NOT_STATIC;
  if (path.segments.at(-1)?.selector.kind === 'indexes') throw NO_SUCH_ELEMENT;
  return null;
}

/** Sets or merges the values at a path, or creates one there. Returns null if nothing was written. */
function put(
  target: Target,
  text: Uint8Array,
  command: 'json.set' | 'json.mset' | 'json.merge',
  condition?: 'NX' | 'XX',
): Reply {
  const { key, path } = target;
  const exists = key.holds(JSON_DOCUMENT);
  if (!exists || (path.isRoot && command !== 'json.merge')) {
    if (condition === (exists ? 'NX' : 'XX')) return null;
    if (!path.isRoot) throw NOT_AT_ROOT;
    store(target, text, command);
    return OK;
  }
  const root = requireDocument(target);
  const matches = select(path, root);
  if (condition === (matches.length > 0 ? 'NX' : 'XX')) return null;
  const editor = new JsonEditor(root);
  if (matches.length === 0) {
    const member = memberToAdd(target, root);
    if (member === null) return null;
    editor.addMember(member.object, member.name, text);
  }
  if (command === 'json.merge') editor.merge(matches, text);
  else for (const match of matches) editor.replace(match, text);
  store(target, editor.finish(), command);
  return OK;
}

/**
 * Returns a function that takes a value of an earlier version of a document, and finds the value that
 * the same names and indexes lead to from `root`.
 */
function relocator(root: JsonNode): (old: JsonNode) => JsonNode | undefined {
  const byOldOffset = new Map<number, JsonNode | undefined>();
  return function relocate({ parent: oldParent, start }): JsonNode | undefined {
    if (oldParent === null) return root;
    root.meter.charge(UPDATE_STEPS);
    if (byOldOffset.has(start)) return byOldOffset.get(start);
    const parent = relocate(oldParent);
    if (parent?.type !== oldParent.type) return undefined;
    // Pairing all children at once keeps many matches in one container from taking quadratic time.
    if (parent.type === 'object') {
      const members = parent.members();
      for (const [name, old] of oldParent.members()) byOldOffset.set(old.start, members.get(name));
    } else {
      const elements = parent.children();
      for (const [i, old] of oldParent.children().entries())
        byOldOffset.set(old.start, elements[i]);
    }
    return byOldOffset.get(start);
  };
}

/** Like `put`, but evaluates the path on an earlier version of the document. */
function putAtOldMatches(target: Target, text: Uint8Array, oldRoot: JsonNode): Reply {
  const root = requireDocument(target);
  const editor = new JsonEditor(root);
  const relocate = relocator(root);
  const matches = select(target.path, oldRoot);
  for (const match of matches.map(relocate)) if (match) editor.replace(match, text);
  const member = matches.length === 0 ? memberToAdd(target, oldRoot) : null;
  if (member !== null) {
    const object = relocate(member.object);
    // As in Redis, a member that the command has already added keeps its value.
    if (object?.type === 'object' && object.member(toByteKey(stringText(member.name))) === null)
      editor.addMember(object, member.name, text);
  }
  if (!editor.hasEdits) return null;
  store(target, editor.finish(), 'json.mset');
  return OK;
}

/** As in Redis, the values are set in order, but all paths refer to the documents before the command. */
function mset(txn: Txn, args: Args): Reply {
  if (args.length % 3 !== 0) throw wrongArity('json.mset');
  const targets = Array.from({ length: args.length / 3 }, (_, i) =>
    targetOf(txn, args.slice(3 * i, 3 * i + 2)),
  );
  const seenKeys = new Set<Key>();
  // Only a path into a key that the command has already written needs the old document.
  const oldRoots = targets.map(({ key, path }) => {
    const oldRoot = seenKeys.has(key) && !path.isRoot ? readDocument(txn, key) : null;
    seenKeys.add(key);
    return oldRoot;
  });
  const replies = targets.map((target, i) => {
    const text = parseJson(arg(args, 3 * i + 2), txn);
    const oldRoot = oldRoots[i];
    return oldRoot ? putAtOldMatches(target, text, oldRoot) : put(target, text, 'json.mset');
  });
  return replies.includes(null) ? null : OK;
}

function set(txn: Txn, args: Args): Reply {
  let condition: 'NX' | 'XX' | undefined;
  for (let i = 3; i < args.length; i++) {
    if (optionToken(args[i]) === 'FPHA') choiceArg(args, ++i, ['FP16', 'BF16', 'FP32', 'FP64']);
    else if (condition === undefined) condition = choiceArg(args, i, ['NX', 'XX'] as const);
    else throw SYNTAX_ERROR;
  }
  return put(targetOf(txn, args), parseJson(arg(args, 2), txn), 'json.set', condition);
}

/** Whether canonical text of an array or object has nothing between its brackets. */
const isEmptyContainer = (text: Uint8Array): boolean => text.length === 2;

function deleteMatches(txn: Txn, args: Args): Reply {
  const target = targetOf(txn, args);
  const { key, path } = target;
  if (!key.holds(JSON_DOCUMENT)) return 0;
  let count = 1;
  if (path.isRoot) key.delete();
  else {
    const root = requireDocument(target);
    const editor = new JsonEditor(root);
    count = editor.remove(select(path, root));
    if (count === 0) return 0;
    const text = editor.finish();
    // As in Redis 8, the key disappears with the last member or element of its root.
    if (isEmptyContainer(text) && optionToken(args[2]) !== 'KEEPROOT') key.delete();
    else writeDocument(key, text);
  }
  key.notify('json.del');
  return count;
}

function clear(txn: Txn, args: Args): Reply {
  const target = targetOf(txn, args);
  const root = requireDocument(target);
  const editor = new JsonEditor(root);
  const matches = select(target.path, root);
  txn.charge(sortSteps(matches.length));
  let count = 0;
  let clearedEnd = 0;
  // In document order, the matches inside a cleared value directly follow it. They do not count.
  for (const match of matches.toSorted((a, b) => a.start - b.start)) {
    const cleared = CLEARED[match.type];
    if (cleared === undefined || match.start < clearedEnd) continue;
    if (hasType(match, 'number') ? !match.number() : isEmptyContainer(match.bytes)) continue;
    editor.replace(match, cleared);
    clearedEnd = match.end;
    count++;
  }
  if (count > 0) store(target, editor.finish(), 'json.clear');
  return count;
}

interface Updates<Result> {
  /** One per match, and null for a match of the wrong type. */
  readonly results: readonly (Result | null)[];
  /** The result for the last match of the right type. */
  readonly last: Result | null;
}

/**
 * Updates each match of the right type, and stores the document if that has changed it.
 *
 * @throws {CommandError} If the key is missing, or a legacy path has no such match.
 */
function updateMatches<Result>(
  target: Target,
  event: KeyspaceEvent,
  expected: ExpectedType,
  update: (match: JsonNode, editor: JsonEditor) => Result,
): Updates<Result> {
  const { txn, key, path } = target;
  const root = requireDocument(target);
  const editor = new JsonEditor(root);
  // A path can match a value several times, but all edits refer to the original document.
  const resultsByOffset = new Map<number, Result>();
  let last: Result | null = null;
  const results = select(path, root).map((match) => {
    txn.charge(UPDATE_STEPS);
    if (!hasType(match, expected)) return null;
    last = resultsByOffset.get(match.start) ?? update(match, editor);
    resultsByOffset.set(match.start, last);
    return last;
  });
  if (path.isLegacy && resultsByOffset.size === 0 && !isUnfetched(key))
    throw noMatch(path, expected);
  if (editor.hasEdits) store(target, editor.finish(), event);
  return { results, last };
}

/** Like `updateMatches`, and builds the reply. */
function updateAndReply(
  target: Target,
  event: KeyspaceEvent,
  expected: ExpectedType,
  update: (match: JsonNode, editor: JsonEditor) => Reply,
): Reply {
  const { results, last } = updateMatches(target, event, expected, update);
  return target.path.isLegacy ? last : results;
}

/** @param index - Negative to count from the end, or null to append. */
function insertElements(target: Target, index: number | null, values: Args): Reply {
  const texts = values.map((value) => parseJson(value, target.txn));
  const event = index === null ? 'json.arrappend' : 'json.arrinsert';
  return updateAndReply(target, event, 'array', (array, editor) => {
    const length = array.count();
    if (index !== null && Math.abs(index) > length) throw BAD_INSERT_INDEX;
    editor.insert(array, index === null ? Infinity : clampIndex(index, length, length), texts);
    return length + texts.length;
  });
}

function popElement(txn: Txn, args: Args): Reply {
  if (args.slice(1, 4).some((token) => optionToken(token) === 'FORMAT')) throw NO_FORMAT;
  const index = args.length > 2 ? integerArg(args, 2) : -1;
  return updateAndReply(targetOf(txn, args), 'json.arrpop', 'array', (array, editor) => {
    const element = array.element(clampIndex(index, array.count()));
    if (element === null) return null;
    editor.remove([element]);
    return detach(txn, element.bytes);
  });
}

function trimArray(txn: Txn, args: Args): Reply {
  const [start, stop] = [integerArg(args, 2), integerArg(args, 3)];
  return updateAndReply(targetOf(txn, args), 'json.arrtrim', 'array', (array, editor) => {
    const elements = array.children();
    const { length } = elements;
    const [first, last] = [clampIndex(start, length, length), clampIndex(stop, length)];
    return length - editor.remove(elements.filter((_, i) => i < first || i > last));
  });
}

interface Arithmetic {
  integers(value: bigint, operand: bigint): bigint;
  floats(value: number, operand: number): number;
}

function integerPower(base: bigint, exponent: bigint): bigint {
  if (exponent < 0n) throw OVERFLOW;
  // A higher power overflows as well, or, for a base from -1 to 1, depends only on the parity.
  return base ** (exponent > 64n ? 64n + (exponent % 2n) : exponent);
}

/** Two integers yield an integer, which may only be unsigned if one of them is. */
function calculate(arithmetic: Arithmetic, value: JsonNumber, operand: JsonNumber): JsonNumber {
  if (typeof value === 'bigint' && typeof operand === 'bigint') {
    const result = arithmetic.integers(value, operand);
    const max = value > INT64_MAX || operand > INT64_MAX ? UINT64_MAX : INT64_MAX;
    if (result < INT64_MIN || result > max) throw OVERFLOW;
    return result;
  }
  const result = arithmetic.floats(Number(value), Number(operand));
  if (!Number.isFinite(result)) throw NOT_FINITE;
  return result;
}

/** JSON text in RESP2. In RESP3, an array of numbers, even for a legacy path. */
function arithmeticReply({ txn, path }: Target, { results, last }: Updates<JsonNumber>): Reply {
  const toText = (result: JsonNumber | null): Uint8Array => {
    txn.charge(REPLY_ITEM_STEPS);
    return result === null ? NULL_TEXT : numberText(result);
  };
  return replyByProtocol(
    path.isLegacy ? toText(last) : arrayText(results.map(toText), txn),
    results.map((result) => (result === null ? null : numberReply(result))),
  );
}

// Specs

const COMMON = { since: '8.0.0', complexity: 'O(N) with N bytes in the document' };
const READ = { ...COMMON, ...flagsAndAcl('json', 'read', 'slow'), keys: KEY_SPECS.READ };

/** A filter reveals values through the reply of any write, so it needs the permission to read. */
const writeKeyFlags = (paths: Args) =>
  paths.some((path) => path.includes(QUESTION_MARK))
    ? KEY_SPECS.READ_AND_UPDATE.flags
    : KEY_SPECS.UPDATE.flags;

/** A write whose reply contains values of the document. */
const readAndWrite = (access: 'write' | 'write-denyoom') => ({
  ...COMMON,
  ...flagsAndAcl('json', access, 'slow'),
  keys: KEY_SPECS.READ_AND_UPDATE,
});

const write = (access: 'write' | 'write-denyoom') => ({
  ...readAndWrite(access),
  keyFlags: (args: Args) => writeKeyFlags(args.slice(1, 2)),
});

const inspectCommand = (
  name: string,
  expected: ExpectedType,
  summary: string,
  describe: (match: JsonNode, txn: Txn) => Reply,
): CommandSpec => ({
  name,
  arity: -2,
  ...READ,
  summary,
  handler(txn, args) {
    const target = targetOf(txn, args);
    if (target.path.isLegacy && !target.key.exists) return null;
    return describeMatchesOfType(target, expected, (match) => describe(match, txn));
  },
});

const deleteCommand = (name: string): CommandSpec => ({
  name,
  arity: -2,
  ...write('write'),
  summary: 'Deletes the values at a path, and the key if nothing is left.',
  differs: 'KEEPROOT after the path keeps an emptied document, as servers before Redis 8 do.',
  handler: deleteMatches,
});

const arithmeticCommand = (
  name: KeyspaceEvent,
  summary: string,
  arithmetic: Arithmetic,
): CommandSpec => ({
  name,
  arity: 4,
  ...readAndWrite('write-denyoom'),
  summary,
  handler(txn, args) {
    const target = targetOf(txn, args);
    const operand = valueArg(txn, args, 2);
    const updates = updateMatches(target, name, 'number', (match, editor) => {
      if (!hasType(operand, 'number')) throw BAD_OPERAND;
      const result = calculate(arithmetic, match.number(), operand.number());
      editor.replace(match, numberText(result));
      return result;
    });
    return arithmeticReply(target, updates);
  },
});

export const JSON_COMMANDS: readonly CommandSpec[] = [
  {
    name: 'json.set',
    arity: -4,
    ...write('write-denyoom'),
    summary: 'Creates a document, replaces the values at a path, or adds a member.',
    differs: 'FPHA is ignored, so numbers keep their full precision.',
    handler: set,
  },
  {
    name: 'json.mset',
    arity: -4,
    ...write('write-denyoom'),
    keys: { ...KEY_SPECS.READ_AND_UPDATE, last: -1, step: 3 },
    keyFlags: (args) => writeKeyFlags(args.filter((_, i) => i % 3 === 1)),
    complexity: 'O(N) with N bytes in the documents',
    summary: 'Sets values in several documents atomically.',
    handler: mset,
  },
  {
    name: 'json.merge',
    arity: 4,
    ...write('write-denyoom'),
    summary: 'Applies a merge patch (RFC 7396) to the values at a path.',
    handler: (txn, args) => put(targetOf(txn, args), parseJson(arg(args, 2), txn), 'json.merge'),
  },
  {
    name: 'json.get',
    arity: -2,
    ...READ,
    summary: 'Returns the values at one or more paths, as JSON text.',
    handler: get,
  },
  {
    name: 'json.mget',
    arity: -3,
    ...READ,
    keys: { ...KEY_SPECS.READ, last: -2 },
    complexity: 'O(N) with N bytes in the documents',
    summary: 'Returns the values at a path in several documents.',
    handler: mget,
  },
  deleteCommand('json.del'),
  deleteCommand('json.forget'),
  {
    name: 'json.clear',
    arity: -2,
    ...write('write'),
    summary: 'Empties the arrays and objects at a path, and sets its numbers to 0.',
    handler: clear,
  },
  {
    name: 'json.type',
    arity: -2,
    ...READ,
    summary: 'Returns the types of the values at a path.',
    handler(txn, args) {
      const target = targetOf(txn, args);
      const types = target.key.exists
        ? describeMatches(target, ({ type }) => bulk(type), 'null')
        : null;
      return replyByProtocol(types, [types]);
    },
  },
  {
    name: 'json.toggle',
    arity: 3,
    ...readAndWrite('write-denyoom'),
    summary: 'Negates the booleans at a path.',
    handler(txn, args) {
      const target = targetOf(txn, args);
      return updateAndReply(target, 'json.toggle', 'boolean', (match, editor) => {
        const value = !match.boolean();
        const text = bulk(String(value));
        editor.replace(match, text);
        return target.path.isLegacy ? text : Number(value);
      });
    },
  },
  arithmeticCommand('json.numincrby', 'Adds to the numbers at a path.', {
    integers: (a, b) => a + b,
    floats: (a, b) => a + b,
  }),
  arithmeticCommand('json.nummultby', 'Multiplies the numbers at a path.', {
    integers: (a, b) => a * b,
    floats: (a, b) => a * b,
  }),
  arithmeticCommand('json.numpowby', 'Raises the numbers at a path to a power.', {
    integers: integerPower,
    floats: Math.pow,
  }),
  {
    name: 'json.strappend',
    arity: -3,
    ...write('write-denyoom'),
    keyFlags: (args) => writeKeyFlags(args.slice(1, -1)),
    summary: 'Appends to the strings at a path.',
    handler(txn, args) {
      const target = targetOf(txn, args.slice(0, -1));
      const suffix = valueArg(txn, args, args.length > 2 ? 2 : 1);
      return updateAndReply(target, 'json.strappend', 'string', (match, editor) => {
        if (suffix.type !== 'string') throw wrongValueType('string', suffix);
        editor.appendString(match, suffix.bytes);
        return match.string().length + suffix.string().length;
      });
    },
  },
  inspectCommand(
    'json.strlen',
    'string',
    'Returns the lengths of the strings at a path, in bytes.',
    (match) => match.string().length,
  ),
  {
    name: 'json.arrappend',
    arity: -4,
    ...write('write-denyoom'),
    summary: 'Appends values to the arrays at a path.',
    handler: (txn, args) => insertElements(targetOf(txn, args), null, args.slice(2)),
  },
  {
    name: 'json.arrindex',
    arity: -4,
    ...READ,
    summary: 'Finds the first occurrence of a value in the arrays at a path.',
    handler: arrayIndex,
  },
  {
    name: 'json.arrinsert',
    arity: -5,
    ...write('write-denyoom'),
    summary: 'Inserts values before an index of the arrays at a path.',
    handler: (txn, args) => insertElements(targetOf(txn, args), integerArg(args, 2), args.slice(3)),
  },
  inspectCommand('json.arrlen', 'array', 'Returns the lengths of the arrays at a path.', (match) =>
    match.count(),
  ),
  {
    name: 'json.arrpop',
    arity: -2,
    ...readAndWrite('write'),
    summary: 'Removes and returns an element of the arrays at a path.',
    handler: popElement,
  },
  {
    name: 'json.arrtrim',
    arity: 5,
    ...write('write'),
    summary: 'Keeps only an inclusive range of the arrays at a path.',
    handler: trimArray,
  },
  inspectCommand(
    'json.objkeys',
    'object',
    'Lists the member names of the objects at a path.',
    (match, txn) => match.children().map((member) => detach(txn, member.name())),
  ),
  inspectCommand('json.objlen', 'object', 'Counts the members of the objects at a path.', (match) =>
    match.count(),
  ),
  {
    name: 'json.resp',
    arity: -2,
    ...READ,
    summary: 'Returns the values at a path as nested RESP arrays.',
    handler(txn, args) {
      const target = targetOf(txn, args);
      return target.key.exists ? describeMatches(target, (match) => toResp(txn, match)) : null;
    },
  },
  {
    name: 'json.debug|memory',
    arity: -3,
    ...READ,
    keys: subcommandKey('RO', 'ACCESS'),
    summary: 'Returns the sizes of the values at a path, in bytes.',
    usage: '<key> [<path>]',
    differs: 'Reports the length of the JSON text.',
    handler(txn, args) {
      const target = targetOf(txn, args);
      const { key, path } = target;
      if (!key.holds(JSON_DOCUMENT)) return path.isLegacy ? 0 : [];
      if (!path.isRoot) return describeMatches(target, ({ bytes }) => bytes.length);
      // The key's record has the size of the whole text, which therefore need not be read.
      return path.isLegacy ? key.elementBytes : [key.elementBytes];
    },
  },
];
