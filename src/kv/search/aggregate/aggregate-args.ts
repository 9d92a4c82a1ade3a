/**
 * Parses the arguments of FT.AGGREGATE and FT.CURSOR.
 *
 * @see https://redis.io/docs/latest/commands/ft.aggregate/
 */

import { type ByteKey, fromByteKey, toByteKey } from '../../../common/bytes.js';
import { parseSafeInteger } from '../../../common/decimal.js';
import { CommandError } from '../../handler/errors.js';
import { optionToken } from '../../spec/args.js';
import type { Args } from '../../spec/spec.js';
import { ArgCursor, excerpt, unsupported } from '../language/arg-cursor.js';
import { type Dialect, queryTooLarge } from '../language/query-lexer.js';
import { parseQuery } from '../language/query-parser.js';
import { checkArgumentSize, SharedOptions, withDialect } from '../language/search-args.js';
import type { Schema } from '../types.js';
import { MAX_EXPRESSION_BYTES } from './expression/parser.js';
import { type Aggregation, type CursorOptions, RANK_SLOT, type SortKey } from './plan.js';
import { type NamedReducer, PlanBuilder, type Property } from './plan-builder.js';

/** These bound the time of parsing, and the work for one row. */
const MAX_CLAUSES = 256;
const MAX_SORT_KEYS = 32;
const MAX_SAMPLE_SIZE = 1000;

/** Redis's defaults. The idle time is also its maximum. */
const DEFAULT_CURSOR: CursorOptions = { count: 1000, maxIdleMs: 300_000 };

const REFUSED_OPTIONS = new Set(['FORMAT', 'WITHSCHEMA', 'WITHSCORES', 'SLOP', 'INORDER']);

/** A clause can be resolved only after the query, whose parameters may follow it. */
type Clause = (plan: PlanBuilder) => void;

/**
 * @param args - The arguments after the index's name, of which the first is the query.
 * @throws {CommandError} If they are malformed, exceed a limit, or have an unsupported option.
 */
export function parseAggregation(
  schema: Schema,
  args: Args,
  defaultDialect: Dialect = 1,
): Aggregation {
  checkArgumentSize(args);
  const options = new SharedOptions(defaultDialect);
  const searchArgs = args.slice(0, 1);
  const clauses: Clause[] = [];
  let addsScores = false;
  let scorer: Uint8Array | null = null;
  let cursorOptions: CursorOptions | null = null;
  let expressionBytes = 0;
  const cursor = new ArgCursor(args, 1);
  const expression = (option: string): ByteKey => {
    const source = cursor.text(option);
    expressionBytes += source.length;
    if (expressionBytes <= MAX_EXPRESSION_BYTES) return source;
    throw queryTooLarge(MAX_EXPRESSION_BYTES, 'bytes of expressions');
  };
  while (!cursor.isAtEnd) {
    const start = cursor.position;
    const option = cursor.keyword('FT.AGGREGATE');
    switch (option) {
      case 'LOAD':
        clauses.push(parseLoad(cursor));
        break;
      case 'APPLY': {
        const source = expression(option);
        const name = cursor.accept('AS') ? cursor.text('AS') : source;
        clauses.push((plan) => plan.apply(source, name));
        break;
      }
      case 'FILTER': {
        const source = expression(option);
        clauses.push((plan) => plan.filter(source));
        break;
      }
      case 'GROUPBY':
        clauses.push(parseGroup(cursor));
        break;
      case 'SORTBY':
        clauses.push(parseSort(cursor));
        break;
      case 'LIMIT': {
        const [offset, count] = [cursor.integer(option), cursor.integer(option)];
        clauses.push((plan) => plan.limit(offset, count));
        break;
      }
      case 'ADDSCORES':
        addsScores = true;
        break;
      // redis-py always names a scorer, even one that rkv lacks. It matters only with ADDSCORES.
      case 'SCORER':
        scorer = cursor.bytes(option);
        break;
      case 'WITHCURSOR':
        cursorOptions = parseCursorOptions(cursor);
        break;
      default:
        if (REFUSED_OPTIONS.has(option)) throw unsupported(`${option} in FT.AGGREGATE`);
        if (!options.parse(option, cursor)) throw unknownArgument(args, start);
        for (let i = start; i < cursor.position; i++) searchArgs.push(args[i]!);
    }
    if (clauses.length > MAX_CLAUSES) throw queryTooLarge(MAX_CLAUSES, 'clauses');
  }
  if (addsScores && scorer !== null) options.parse('SCORER', new ArgCursor([scorer]));
  const parsed = parseQuery(schema, args[0]!, options);
  const plan = new PlanBuilder(schema, parsed, options.parameters, addsScores);
  for (const clause of clauses) clause(plan);
  const { query, knn } = parsed;
  const { timeoutMs } = options;
  return {
    query,
    knn,
    timeoutMs,
    searchArgs: withDialect(searchArgs, defaultDialect),
    cursor: cursorOptions,
    ...plan.finish(cursorOptions !== null),
  };
}

const unknownArgument = (args: Args, position: number): CommandError =>
  new CommandError(
    `Unknown argument \`${excerpt(toByteKey(args[position]!))}\` at position ${position} for <main>`,
  );

/** Reads the name of a property, whose `@` is optional. */
function propertyName(cursor: ArgCursor, option: string): ByteKey {
  const name = cursor.text(option);
  return name.startsWith('@') ? name.slice(1) : name;
}

function parseLoad(cursor: ArgCursor): Clause {
  if (cursor.accept('*')) return (plan) => plan.loadAll();
  const list = new ArgCursor(cursor.list('LOAD'));
  return (plan) => {
    while (!list.isAtEnd) {
      const identifier = propertyName(list, 'LOAD');
      plan.load(identifier, list.accept('AS') ? list.text('LOAD path AS name') : identifier);
    }
  };
}

const parseDirection = (cursor: ArgCursor): 1 | -1 =>
  !cursor.accept('ASC') && cursor.accept('DESC') ? -1 : 1;

/** node-redis counts `MAX n` among the arguments of SORTBY, and other clients put it after them. */
function parseSort(cursor: ArgCursor): Clause {
  const list = new ArgCursor(cursor.list('SORTBY'));
  let max = cursor.accept('MAX') ? cursor.integer('MAX') : 0;
  return (plan) => {
    const keys: SortKey[] = [];
    while (!list.isAtEnd) {
      if (list.accept('MAX')) max = list.integer('MAX');
      else if (keys.length === MAX_SORT_KEYS) throw queryTooLarge(MAX_SORT_KEYS, 'sort keys');
      else keys.push(plan.sortKey(propertyName(list, 'SORTBY'), parseDirection(list)));
    }
    plan.sort(keys, max || null);
  };
}

function parseGroup(cursor: ArgCursor): Clause {
  const list = new ArgCursor(cursor.list('GROUPBY'));
  const reducers: ((plan: PlanBuilder) => NamedReducer)[] = [];
  while (cursor.accept('REDUCE')) {
    const reducer = cursor.text('REDUCE');
    const args = cursor.list(excerpt(reducer));
    const name = cursor.accept('AS') ? cursor.text('AS') : generatedName(reducer, args);
    reducers.push((plan) => {
      const rest = new ArgCursor(args);
      const parsed = parseReducer(plan, optionToken(fromByteKey(reducer)), rest);
      if (rest.isAtEnd) return { name, ...parsed };
      const extra = excerpt(rest.text(reducer));
      throw new CommandError(
        `Bad arguments for ${excerpt(reducer)}: Unknown argument \`${extra}\``,
      );
    });
  }
  return (plan) => {
    const keys = new Map<ByteKey, Property>();
    while (!list.isAtEnd) {
      const name = propertyName(list, 'GROUPBY');
      keys.set(name, plan.allValues(name));
    }
    plan.group(
      keys,
      reducers.map((reducer) => reducer(plan)),
    );
  };
}

/** Redis's name for a reducer without AS, such as `__generated_aliassumprice`. */
function generatedName(reducer: ByteKey, args: Args): ByteKey {
  const names = args.map((arg) => toByteKey(arg).replace(/^@+/, ''));
  return `__generated_alias${reducer}${names.join()}`.replace(/[A-Z]+/g, (letters) =>
    letters.toLowerCase(),
  );
}

function parseReducer(
  plan: PlanBuilder,
  name: string,
  args: ArgCursor,
): Omit<NamedReducer, 'name'> {
  const property = (): Property => plan.property(propertyName(args, name));
  const allValues = (): Property => plan.allValues(propertyName(args, name));
  switch (name) {
    case 'COUNT':
      return { call: { name } };
    case 'SUM':
    case 'AVG':
    case 'STDDEV':
      return { call: { name, input: allValues().slot } };
    case 'MIN':
    case 'MAX':
    case 'COUNT_DISTINCT':
    case 'COUNT_DISTINCTISH':
    case 'TOLIST': {
      const picksFrom = allValues();
      return { call: { name, input: picksFrom.slot }, picksFrom };
    }
    case 'QUANTILE': {
      const picksFrom = allValues();
      const quantile = args.number(name);
      if (quantile < 0 || quantile > 1)
        throw new CommandError('Percentage must be between 0.0 and 1.0');
      // The resolution of Redis's estimate has no effect on an exact quantile.
      if (!args.isAtEnd) args.integer(name, 1);
      return { call: { name, input: picksFrom.slot, quantile }, picksFrom };
    }
    case 'FIRST_VALUE': {
      const picksFrom = property();
      const by: SortKey = args.accept('BY')
        ? plan.sortKey(propertyName(args, name), parseDirection(args))
        : { slot: RANK_SLOT, direction: 1 };
      return { call: { name, input: picksFrom.slot, by }, picksFrom };
    }
    case 'RANDOM_SAMPLE': {
      const picksFrom = property();
      const size = args.integer(name);
      if (size > MAX_SAMPLE_SIZE) throw queryTooLarge(MAX_SAMPLE_SIZE, 'values in a sample');
      return { call: { name, input: picksFrom.slot, size }, picksFrom };
    }
    case 'COLLECT':
    case 'HLL':
    case 'HLL_SUM':
      throw unsupported(`the reducer ${name}`);
    default:
      throw new CommandError(`No such reducer: ${name}`);
  }
}

function parseCursorOptions(cursor: ArgCursor): CursorOptions {
  let { count, maxIdleMs } = DEFAULT_CURSOR;
  for (;;) {
    if (cursor.accept('COUNT')) count = cursor.integer('COUNT', 1);
    // redis-py converts from seconds, and so sends numbers such as `1500.0`.
    else if (cursor.accept('MAXIDLE'))
      maxIdleMs = Math.min(cursor.number('MAXIDLE', 1), DEFAULT_CURSOR.maxIdleMs);
    else return { count, maxIdleMs };
  }
}

export type CursorCommand =
  /** A null count stands for the cursor's own. */
  | { readonly kind: 'read'; readonly id: number; readonly count: number | null }
  | { readonly kind: 'delete'; readonly id: number };

/**
 * @param args - All arguments of FT.CURSOR. The second is the name of the index.
 * @throws {CommandError} If they are malformed.
 */
export function parseCursorCommand(args: Args): CursorCommand {
  const subcommand = optionToken(args[0]);
  if (subcommand !== 'READ' && subcommand !== 'DEL')
    throw new CommandError('Unknown subcommand: FT.CURSOR has READ and DEL');
  const id = parseSafeInteger(args[2]!, 0);
  if (id === null) throw new CommandError('Bad cursor ID');
  if (subcommand === 'DEL') return { kind: 'delete', id };
  const cursor = new ArgCursor(args, 3);
  let count: number | null = null;
  // redis-py repeats the MAXIDLE of its cursor, which Redis does not change either.
  while (!cursor.isAtEnd) {
    if (cursor.accept('COUNT')) count = cursor.integer('COUNT') || null;
    else if (cursor.accept('MAXIDLE')) cursor.number('MAXIDLE');
    else throw unknownArgument(args, cursor.position);
  }
  return { kind: 'read', id, count };
}
