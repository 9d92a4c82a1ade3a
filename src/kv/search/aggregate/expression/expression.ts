/**
 * Evaluates the expressions of APPLY and FILTER in FT.AGGREGATE, and of FILTER in FT.CREATE. The
 * result depends only on the row: no function reads a clock, a locale or a time zone.
 *
 * @see https://redis.io/docs/latest/develop/ai/search-and-query/advanced-concepts/aggregations/
 */

import { type ByteKey, toByteKey } from '../../../../common/bytes.js';
import { CommandError } from '../../../handler/errors.js';
import { excerpt, unsupported } from '../../language/arg-cursor.js';
import { ITEM_UNITS } from '../../work.js';
import {
  compareValues,
  isList,
  isNumeric,
  isTrue,
  type Numeric,
  type Row,
  toNumeric,
  type Value,
  valueBytes,
} from '../values.js';
import { type Charge, FUNCTIONS } from './functions.js';
import { type Operator, parseExpression, type SyntaxNode } from './parser.js';

/** Resolves the names in an expression. */
interface Scope {
  /** Returns where rows keep a property. It may throw a `CommandError`. */
  slotOf(name: ByteKey): number;
  /** Returns where rows keep all values of a JSON attribute, or null for any other property. */
  arraySlotOf?(name: ByteKey): number | null;
  /** The values of `$name`. */
  readonly parameters?: ReadonlyMap<ByteKey, Uint8Array>;
  /**
   * Requires the same result from every version of Node.js, because replicas must agree on what they
   * index. JavaScript leaves the last digit of a power, a logarithm or a sine to the implementation.
   */
  readonly isPortable?: boolean;
}

type Evaluate = (row: Readonly<Row>) => Value;

/** One evaluation cannot be suspended. This many units take about 20 ms at worst. */
export const MAX_EVALUATION_UNITS = 4 * 1024 * 1024;
const TOO_COSTLY = new CommandError(
  `ERR the expression exceeds the limit of ${MAX_EVALUATION_UNITS} bytes processed for one row`,
  'LIMIT',
);
const UNEQUAL_LISTS = new CommandError('ERR the lists in one operation differ in length');
const NODE_UNITS = ITEM_UNITS / 4;

const ARITHMETIC = {
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
  '/': (a, b) => a / b,
  '%': (a, b) => a % b,
  // Unlike in JavaScript, every power of 1 is 1 in C.
  '^': (a, b) => (a === 1 ? 1 : a ** b),
} satisfies Partial<Record<Operator, (a: number, b: number) => number>>;

const COMPARISONS = {
  '==': (a, b) => areEqual(a, b),
  '<': (a, b) => order(a, b) < 0,
  '<=': (a, b) => order(a, b) <= 0,
  '>': (a, b) => order(a, b) > 0,
  '>=': (a, b) => order(a, b) >= 0,
} satisfies Partial<Record<Operator, (a: Value, b: Value) => boolean>>;

type Comparison = keyof typeof COMPARISONS | '!=';

const isComparison = (operator: Operator): operator is Comparison =>
  operator === '!=' || operator in COMPARISONS;

/** A JSON boolean is the tag `true` or `false`, but LOAD returns it as 1 or 0. Both must compare equal. */
const booleanFor = (value: Value, other: Value): Value =>
  (value === 'true' || value === 'false') && toNumeric(other) !== null
    ? Number(value === 'true')
    : value;

function requireNumeric(value: Value): Numeric {
  const numeric = toNumeric(value);
  if (numeric !== null) return numeric;
  const what = typeof value === 'string' ? `string '${excerpt(value)}'` : value ? 'a list' : 'NULL';
  throw new CommandError(`Error converting ${what} to number`);
}

/** A number equals a string that spells it. */
const areEqual = (a: Value, b: Value): boolean =>
  isNumeric(a) || isNumeric(b) ? toNumeric(a) === toNumeric(b) : a === b;

/** Null is less than any other value. Returns NaN if either value is NaN. */
function order(a: Value, b: Value): number {
  if (a === null || b === null) return Number(b === null) - Number(a === null);
  if (!isNumeric(a) && !isNumeric(b)) return compareValues(a, b);
  const [x, y] = [requireNumeric(a), requireNumeric(b)];
  return x < y ? -1 : x > y ? 1 : x === y ? 0 : Number.NaN;
}

function checkArity(name: string, count: number, min: number, max: number): void {
  if (count >= min && count <= max) return;
  const expected =
    min === max ? min : max === Infinity ? `at least ${min}` : `between ${min} and ${max}`;
  throw new CommandError(`Function '${name}' expects ${expected} arguments, but got ${count}`);
}

const notPortable = (what: string): CommandError =>
  unsupported(`${what} in the FILTER of an index`, 'replicas could round its result differently');

export class Expression {
  readonly #scope: Scope;
  readonly #root: Evaluate;
  #fixedUnits = 0;
  #units = 0;

  /** @throws {CommandError} If the expression is malformed, exceeds a limit, or has an unknown name. */
  constructor(source: ByteKey, scope: Scope) {
    this.#scope = scope;
    this.#root = this.#compile(parseExpression(source));
  }

  /** The cost of the last evaluation, in the units of `Work`. */
  get units(): number {
    return this.#units;
  }

  /** @throws {CommandError} If the row lacks a property, or a value has the wrong type or is too long. */
  evaluate(row: Readonly<Row>): Value {
    this.#units = this.#fixedUnits;
    return this.#root(row);
  }

  readonly #charge: Charge = (units) => {
    this.#units += units;
    if (this.#units > MAX_EVALUATION_UNITS) throw TOO_COSTLY;
  };

  #compile(node: SyntaxNode): Evaluate {
    this.#fixedUnits += NODE_UNITS;
    switch (node.kind) {
      case 'literal':
        return () => node.value;
      case 'parameter': {
        const bytes = this.#scope.parameters?.get(node.name);
        if (bytes === undefined)
          throw new CommandError(`No such parameter \`${excerpt(node.name)}\``);
        const value = toByteKey(bytes);
        return () => value;
      }
      case 'property':
        return this.#property(node.name);
      case 'not': {
        const operand = this.#compile(node.operand);
        return (row) => Number(!isTrue(operand(row)));
      }
      case 'binary': {
        const { operator, left, right } = node;
        return isComparison(operator)
          ? this.#comparison(operator, left, right)
          : this.#binary(operator, this.#compile(left), this.#compile(right));
      }
      case 'call':
        return this.#call(node.name, node.args);
    }
  }

  #property(name: ByteKey): Evaluate {
    const slot = this.#scope.slotOf(name);
    const arraySlot = this.#scope.arraySlotOf?.(name) ?? slot;
    return (row) => {
      // A JSON boolean is 1 or 0, and the text of an array stands for its tags.
      const value = typeof row[slot] === 'string' ? (row[arraySlot] ?? []) : row[slot];
      if (value !== undefined) return value;
      throw new CommandError(
        `Could not find the value for a parameter name, consider using EXISTS if applicable for ${excerpt(name)}`,
      );
    };
  }

  #binary(operator: Exclude<Operator, Comparison>, left: Evaluate, right: Evaluate): Evaluate {
    if (operator === '&&') return (row) => Number(isTrue(left(row)) && isTrue(right(row)));
    if (operator === '||') return (row) => Number(isTrue(left(row)) || isTrue(right(row)));
    if (operator === '^' && this.#scope.isPortable) throw notPortable('^');
    const apply = ARITHMETIC[operator];
    const compute = ([a, b]: readonly Value[]): Value =>
      apply(Number(requireNumeric(a!)), Number(requireNumeric(b!)));
    return (row) => this.#elementwise([left(row), right(row)], compute);
  }

  /** Computes a list if any operand is one. So `[9, 1] * 2` is `[18, 2]`, and `[9, 1] * [2, 3]` is `[18, 3]`. */
  #elementwise(operands: readonly Value[], compute: (operands: readonly Value[]) => Value): Value {
    const list = operands.find(isList);
    if (list === undefined) return compute(operands);
    if (operands.some((each) => isList(each) && each.length !== list.length)) throw UNEQUAL_LISTS;
    return list.flatMap((_, i) => {
      this.#charge(ITEM_UNITS * operands.length);
      return compute(operands.map((each) => (isList(each) ? each[i]! : each)));
    });
  }

  /**
   * A comparison with a list holds if it does for any element, like a condition of a query. `!=` holds if
   * none is equal. A JSON attribute is read from the index, and counts as an empty list if it is missing.
   */
  #comparison(operator: Comparison, ...sides: SyntaxNode[]): Evaluate {
    let hasJson = false;
    const [left, right] = sides.map((side): Evaluate => {
      const slot = side.kind === 'property' ? (this.#scope.arraySlotOf?.(side.name) ?? null) : null;
      hasJson ||= slot !== null;
      return slot === null ? this.#compile(side) : (row) => row[slot] ?? [];
    });
    const holds = COMPARISONS[operator === '!=' ? '==' : operator];
    const holdsForAny = (a: Value, b: Value): boolean => {
      if (isList(a)) return a.some((element) => holdsForAny(element, b));
      if (isList(b)) return b.some((element) => holdsForAny(a, element));
      this.#charge(Math.min(valueBytes(a), valueBytes(b)));
      return hasJson ? holds(booleanFor(a, b), booleanFor(b, a)) : holds(a, b);
    };
    return (row) => Number(holdsForAny(left!(row), right!(row)) !== (operator === '!='));
  }

  #call(name: string, args: readonly SyntaxNode[]): Evaluate {
    if (name === 'exists') {
      checkArity(name, args.length, 1, 1);
      const operand = args[0]!;
      const slot = operand.kind === 'property' ? this.#scope.slotOf(operand.name) : -1;
      const value: Evaluate = slot === -1 ? this.#compile(operand) : (row) => row[slot] ?? null;
      return (row) => Number(value(row) !== null);
    }
    const operands = args.map((arg) => this.#compile(arg));
    if (name === 'case') {
      checkArity(name, args.length, 3, 3);
      return (row) => operands[isTrue(operands[0]!(row)) ? 1 : 2]!(row);
    }
    if (name === 'matched_terms') throw unsupported('matched_terms');
    const spec = FUNCTIONS.get(name);
    if (spec === undefined) throw new CommandError(`Unknown function name '${excerpt(name)}'`);
    checkArity(name, args.length, ...spec.arity);
    const call = this.#scope.isPortable && spec.portable !== undefined ? spec.portable : spec.call;
    if (call === null) throw notPortable(name);
    const compute = (values: readonly Value[]): Value => {
      for (const value of values) this.#charge(valueBytes(value));
      return call(values, this.#charge);
    };
    return (row) =>
      this.#elementwise(
        operands.map((operand) => operand(row)),
        compute,
      );
  }
}
