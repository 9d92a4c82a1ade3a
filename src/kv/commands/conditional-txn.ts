/**
 * RKV.TXN: comparisons that select one of two lists of operations, like etcd's Txn. Unlike in EXEC,
 * an operation that fails rolls back the whole transaction.
 */

import {
  COMPARE_OPERATORS,
  type CompareOperator,
  type ConditionalTxnReply,
  TXN,
} from '../../api/conditional-txn.js';
import { MAX_TXN_ITEMS } from '../../api/limits.js';
import { isErrorReply, type Reply } from '../../api/reply.js';
import { toByteKey } from '../../common/bytes.js';
import { parseInteger } from '../../common/decimal.js';
import { REDIS } from '../access/categories.js';
import { BYTES_PER_STEP } from '../handler/budget.js';
import { mapToReplies } from '../handler/bulk.js';
import { CommandError, NOT_AN_INTEGER, SYNTAX_ERROR, WRONG_TYPE } from '../handler/errors.js';
import { JSON_DOCUMENT, STRING, type Txn } from '../handler/txn.js';
import { type Access, run } from '../spec/access.js';
import { arg, int64Arg, optionToken, unlessInvalid } from '../spec/args.js';
import { type Args, type CommandSpec, KEY_SPECS, movable } from '../spec/spec.js';
import { positiveExpiry } from './expiry.js';
import { boundArg } from './keyspace.js';
import { setAndNotify } from './notify.js';

/** A parsed comparison or operation. */
type Step<Result> = (txn: Txn) => Result;

interface Program {
  readonly compare: Step<boolean>[];
  readonly success: Step<Reply>[];
  readonly failure: Step<Reply>[];
  readonly keyIndexes: number[];
}

/** The number of arguments that follow each keyword. */
const COMPARISON_ARITY = new Map(Object.entries({ VALUE: 3, INTEGER: 3, REVISION: 3, COUNT: 4 }));
const OPERATION_ARITY = new Map(Object.entries({ GET: 1, PUT: 3, DELETE: 1, INCREMENT: 2 }));

const TOO_MANY_ITEMS = new CommandError(
  `ERR a transaction may have at most ${MAX_TXN_ITEMS} reads and writes`,
  'LIMIT',
);

/** Tests the sign of `stored - operand`. NaN stands for a missing value, and satisfies only `!=`. */
const SIGN_TESTS: Record<CompareOperator, (sign: number) => boolean> = {
  '=': (sign) => sign === 0,
  '!=': (sign) => sign !== 0,
  '<': (sign) => sign < 0,
  '<=': (sign) => sign <= 0,
  '>': (sign) => sign > 0,
  '>=': (sign) => sign >= 0,
};

function parseQuantity(target: string, args: Args): Step<number | bigint> {
  if (target === 'COUNT') {
    const from = toByteKey(boundArg(args, 0));
    const to = toByteKey(boundArg(args, 1)) || null;
    return (txn) => (to !== null && from >= to ? 0 : txn.scanKeys({ from, to }).length);
  }
  return (txn) => {
    const key = txn.key(arg(args, 0));
    if (target === 'REVISION') return key.exists ? key.revision : 0;
    const integer = key.holds(STRING) ? parseInteger(key.value()) : 0;
    if (integer === null) throw NOT_AN_INTEGER;
    return integer;
  };
}

function parseComparison(target: string, args: Args): Step<boolean> {
  const operator = optionToken(args.at(-2)) as CompareOperator;
  if (!COMPARE_OPERATORS.includes(operator)) throw SYNTAX_ERROR;
  const test = SIGN_TESTS[operator];
  if (target === 'VALUE') {
    return (txn) => {
      const key = txn.key(arg(args, 0));
      txn.charge(arg(args, 2).length / BYTES_PER_STEP);
      return test(key.holds(STRING) ? Buffer.compare(key.value(), arg(args, 2)) : Number.NaN);
    };
  }
  const operand = int64Arg(args, args.length - 1);
  const quantity = parseQuantity(target, args);
  return (txn) => test(Number(BigInt(quantity(txn)) - operand));
}

const commandStep =
  (name: string, args: Args): Step<Reply> =>
  (txn) => {
    const reply = txn.call({ name, database: txn.database, args });
    if (isErrorReply(reply)) throw new CommandError(reply.text, reply.code);
    return reply;
  };

function parseOperation(keyword: string, args: Args): Step<Reply> {
  if (keyword === 'GET') {
    const get = commandStep('rkv.get', args);
    return (txn) => {
      // PUT could write the text back only as a string.
      if (txn.key(arg(args, 0)).type === JSON_DOCUMENT) throw WRONG_TYPE;
      return get(txn);
    };
  }
  if (keyword === 'DELETE') return commandStep('del', args);
  if (keyword === 'INCREMENT') return commandStep('incrby', args);
  const ttlMs = int64Arg(args, 2);
  return (txn) => {
    const key = txn.key(arg(args, 0));
    setAndNotify(key, arg(args, 1), ttlMs === 0n ? null : positiveExpiry(txn, ttlMs, 'PX', TXN));
    return key.revision;
  };
}

function itemAccesses(keyword: string, args: Args): Access[] {
  const name = arg(args, 0);
  if (keyword === 'COUNT')
    return [
      run(REDIS.scan),
      { kind: 'scan', from: name, to: arg(args, 1).length === 0 ? null : arg(args, 1) },
    ];
  const read: Access = { kind: 'read', name };
  const write: Access = { kind: 'write', name };
  if (keyword === 'INCREMENT') return [run(REDIS.incrby), write, read];
  if (keyword === 'PUT') return [run(REDIS.set), write];
  return keyword === 'DELETE' ? [run(REDIS.del), write] : [run(REDIS.get), read];
}

function parseProgram(
  args: Args,
  isReadOnly: boolean,
  onItem?: (keyword: string, args: Args, start: number) => void,
): Program {
  const keyIndexes: number[] = [];
  let index = 0;
  let itemCount = 0;
  /** Parses items up to the first keyword that is not in `arities`. */
  const parseList = <T>(arities: Map<string, number>, parse: (word: string, args: Args) => T) => {
    const steps: T[] = [];
    for (;;) {
      const keyword = optionToken(args[index]);
      const arity = arities.get(keyword);
      if (arity === undefined) return steps;
      if (++itemCount > MAX_TXN_ITEMS) throw TOO_MANY_ITEMS;
      const start = index + 1;
      index = start + arity;
      if (index > args.length) throw SYNTAX_ERROR;
      if (keyword !== 'COUNT') keyIndexes.push(start);
      onItem?.(keyword, args.slice(start, index), start);
      steps.push(parse(keyword, args.slice(start, index)));
    }
  };
  const operations = isReadOnly ? new Map([['GET', 1]]) : OPERATION_ARITY;
  const compare = parseList(COMPARISON_ARITY, parseComparison);
  const success = parseList(operations, parseOperation);
  if (optionToken(args[index]) === 'ELSE') index++;
  const failure = parseList(operations, parseOperation);
  if (index < args.length) throw SYNTAX_ERROR;
  return { compare, success, failure, keyIndexes };
}

function writtenKeys(args: Args): Set<number> {
  const indexes = new Set<number>();
  parseProgram(args, false, (keyword, _, start) => {
    if (OPERATION_ARITY.has(keyword) && keyword !== 'GET') indexes.add(start);
  });
  return indexes;
}

export const txnCommand = (name: string, isReadOnly: boolean, summary: string): CommandSpec => ({
  name,
  arity: -3,
  flags: isReadOnly ? ['readonly', 'movablekeys'] : ['write', 'denyoom', 'movablekeys'],
  keys: isReadOnly ? KEY_SPECS.MOVABLE_READ : movable('RW', 'ACCESS', 'UPDATE'),
  hasUndeclaredKeys: true,
  group: 'rkv',
  since: '1.0.0',
  complexity: 'O(N) with N comparisons, operations and counted keys',
  summary,
  usage:
    '[<VALUE key | INTEGER key | REVISION key | COUNT from to> operator operand ...] ' +
    '[operation ...] [ELSE operation ...]',
  movableKeys: (args) => unlessInvalid(() => parseProgram(args, isReadOnly).keyIndexes),
  writtenKeys: (args) => unlessInvalid(() => writtenKeys(args)),
  accesses(args) {
    const accesses: Access[] = [];
    parseProgram(args, isReadOnly, (keyword, item) =>
      accesses.push(...itemAccesses(keyword, item)),
    );
    return accesses;
  },
  handler(txn, args): ConditionalTxnReply {
    const { compare, success, failure } = parseProgram(args, isReadOnly);
    const succeeded = compare.every((holds) => holds(txn));
    return [
      Number(succeeded),
      mapToReplies(txn, succeeded ? success : failure, (step) => step(txn)),
    ];
  },
});
