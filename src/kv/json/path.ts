/**
 * Parses RedisJSON's dialect of JSONPath, and its legacy paths. Spaces may separate tokens.
 *
 *     path      = "$" segment*
 *     segment   = ("." | "..") (name | "*") | ("." | "..")? "[" selector "]"
 *     selector  = "*" | string ("," string)* | integer ("," integer)* | slice | "?" or
 *     slice     = integer? ":" integer? (":" integer?)?
 *     or        = and ("||" and)*
 *     and       = condition ("&&" condition)*
 *     condition = "!" condition | "(" or ")" | operand (operator operand)?
 *     operand   = ("@" | "$") segment* | string | number | "true" | "false" | "null"
 *
 * @see https://redis.io/docs/latest/develop/data-types/json/path/
 */

import { type ByteKey, fromByteKey, toByteKey } from '../../common/bytes.js';
import { CommandError } from '../handler/errors.js';
import type { Meter, QuotedName } from './node.js';
import { parseJson, requireUtf8 } from './parse.js';

export type Selector =
  | { readonly kind: 'wildcard' }
  | { readonly kind: 'names'; readonly names: readonly QuotedName[] }
  | { readonly kind: 'indexes'; readonly indexes: readonly number[] }
  | { readonly kind: 'slice'; readonly start: number; readonly end: number; readonly step: number }
  | { readonly kind: 'filter'; readonly condition: Condition };

export interface Segment {
  readonly selector: Selector;
  /** True after `..`: the selector also applies to every descendant. */
  readonly isRecursive: boolean;
}

const OPERATORS = ['==', '!=', '<=', '>=', '<', '>', '=~'] as const;
/** `a != b` is parsed as `!(a == b)`, so it also holds if an operand is missing. */
export type Operator = Exclude<(typeof OPERATORS)[number], '!='>;

export type Condition =
  | { readonly kind: 'or' | 'and'; readonly conditions: readonly Condition[] }
  | { readonly kind: 'not'; readonly condition: Condition }
  | { readonly kind: 'exists'; readonly operand: Operand }
  | {
      readonly kind: 'comparison';
      readonly left: Operand;
      readonly operator: Operator;
      readonly right: Operand;
    };

export type Operand =
  | { readonly kind: 'relative' | 'absolute'; readonly segments: readonly Segment[] }
  | { readonly kind: 'literal'; readonly text: Uint8Array };

const MAX_PATH_BYTES = 64 * 1024;
/** Bounds the recursion of the parser and of the evaluation. */
const MAX_CONDITION_DEPTH = 128;
const STEPS_PER_PATH_BYTE = 40;
/** How much of the path an error quotes on each side of the mistake. */
const EXCERPT_BYTES = 64;

const NAME = /[\w#$%+/:^`~\x80-\xff-]+/y;
const INTEGER = /-?(?:0|[1-9]\d*)/y;
const POSITIVE_INTEGER = /[1-9]\d*/y;
const STRING = /"(?:[^"\\]|\\["\\])*"|'(?:[^'\\]|\\['\\])*'/y;
const UNQUOTED_LITERAL = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;

/** A parsed path, which can be applied to any number of documents. */
export interface JsonPath {
  /** The path as error messages quote it: `$.a`, also for the legacy path `.a`. */
  readonly text: ByteKey;
  readonly segments: readonly Segment[];
  /** Commands reply to a legacy path with one result, instead of an array with one per match. */
  readonly isLegacy: boolean;
  readonly isRoot: boolean;
  /** True if each segment is one name or one index, so that the path has at most one match. */
  readonly isStatic: boolean;
}

/**
 * Parses a path. It is a legacy path unless it is `$` or begins with `$.` or `$[`.
 *
 * @throws {CommandError} If the path is malformed, too long or too deeply nested.
 */
export function parsePath(path: Uint8Array, meter: Meter): JsonPath {
  if (path.length > MAX_PATH_BYTES)
    throw new CommandError(`ERR JSON path exceeds the limit of ${MAX_PATH_BYTES} bytes`, 'LIMIT');
  meter.charge(STEPS_PER_PATH_BYTE * path.length);
  requireUtf8(path, 'JSON path');
  const given = toByteKey(path);
  const isLegacy = !(given === '$' || given.startsWith('$.') || given.startsWith('$['));
  const text = isLegacy ? fromLegacy(given) : given;
  const segments = new PathParser(text, meter).parse();
  const isStatic = segments.every(selectsOneChild);
  return { text, segments, isLegacy, isRoot: segments.length === 0, isStatic };
}

function selectsOneChild({ selector, isRecursive }: Segment): boolean {
  if (isRecursive) return false;
  if (selector.kind === 'names') return selector.names.length === 1;
  return selector.kind === 'indexes' && selector.indexes.length === 1;
}

function fromLegacy(path: ByteKey): ByteKey {
  if (path === '.') return '$';
  return path.startsWith('.') ? `$${path}` : `$.${path}`;
}

class PathParser {
  readonly #source: ByteKey;
  readonly #meter: Meter;
  #offset = 0;

  constructor(source: ByteKey, meter: Meter) {
    this.#source = source;
    this.#meter = meter;
  }

  parse(): Segment[] {
    this.#expect('$');
    const segments = this.#segments(0);
    if (this.#offset < this.#source.length) this.#fail("'.' or '['");
    return segments;
  }

  /** @param depth - The number of enclosing filters, parentheses and negations. */
  #segments(depth: number): Segment[] {
    const segments: Segment[] = [];
    for (;;) {
      const isRecursive = this.#accept('..');
      const hasDot = isRecursive || this.#accept('.');
      if (this.#accept('[')) {
        segments.push({ selector: this.#bracketSelector(depth), isRecursive });
        this.#expect(']');
      } else if (hasDot) segments.push({ selector: this.#dotSelector(), isRecursive });
      else return segments;
    }
  }

  #dotSelector(): Selector {
    if (this.#accept('*')) return { kind: 'wildcard' };
    const name = this.#match(NAME) ?? this.#fail("a name, '*' or '['");
    return { kind: 'names', names: [`"${name}"`] };
  }

  #bracketSelector(depth: number): Selector {
    if (this.#accept('*')) return { kind: 'wildcard' };
    if (this.#accept('?')) return { kind: 'filter', condition: this.#or(depth + 1) };
    const name = this.#string();
    if (name !== null) {
      const names = [name];
      while (this.#accept(',')) names.push(this.#string() ?? this.#fail('a quoted name'));
      return { kind: 'names', names };
    }
    const first = this.#match(INTEGER);
    if (this.#accept(':')) {
      const end = Number(this.#match(INTEGER) ?? Infinity);
      const step = this.#accept(':') ? Number(this.#match(POSITIVE_INTEGER) ?? 1) : 1;
      return { kind: 'slice', start: Number(first ?? 0), end, step };
    }
    const indexes = [Number(first ?? this.#fail("a quoted name, an index, a slice, '*' or '?'"))];
    while (this.#accept(',')) indexes.push(Number(this.#match(INTEGER) ?? this.#fail('an index')));
    return { kind: 'indexes', indexes };
  }

  #or(depth: number): Condition {
    const conditions = [this.#and(depth)];
    while (this.#accept('||')) conditions.push(this.#and(depth));
    return conditions.length === 1 ? conditions[0]! : { kind: 'or', conditions };
  }

  #and(depth: number): Condition {
    const conditions = [this.#condition(depth)];
    while (this.#accept('&&')) conditions.push(this.#condition(depth));
    return conditions.length === 1 ? conditions[0]! : { kind: 'and', conditions };
  }

  #condition(depth: number): Condition {
    if (depth > MAX_CONDITION_DEPTH)
      throw new CommandError(
        `ERR JSON path exceeds the limit of ${MAX_CONDITION_DEPTH} nested conditions`,
        'LIMIT',
      );
    if (this.#accept('!')) return { kind: 'not', condition: this.#condition(depth + 1) };
    if (this.#accept('(')) {
      const condition = this.#or(depth + 1);
      this.#expect(')');
      return condition;
    }
    const left = this.#operand(depth);
    const operator = OPERATORS.find((token) => this.#accept(token));
    if (operator === undefined) return { kind: 'exists', operand: left };
    const right = this.#operand(depth);
    if (operator !== '!=') return { kind: 'comparison', left, operator, right };
    return { kind: 'not', condition: { kind: 'comparison', left, operator: '==', right } };
  }

  #operand(depth: number): Operand {
    if (this.#accept('@')) return { kind: 'relative', segments: this.#segments(depth) };
    if (this.#accept('$')) return { kind: 'absolute', segments: this.#segments(depth) };
    const literal =
      this.#string() ??
      this.#match(UNQUOTED_LITERAL) ??
      this.#fail("'@', '$', a string, a number, true, false or null");
    return { kind: 'literal', text: parseJson(fromByteKey(literal), this.#meter) };
  }

  /** Returns a string's canonical text. In a path, a backslash escapes only itself and the quote. */
  #string(): ByteKey | null {
    const quoted = this.#match(STRING);
    return quoted === null ? null : JSON.stringify(quoted.slice(1, -1).replace(/\\(.)/g, '$1'));
  }

  #skipSpaces(): void {
    while (this.#source.startsWith(' ', this.#offset)) this.#offset++;
  }

  #match(token: RegExp): ByteKey | null {
    this.#skipSpaces();
    const start = this.#offset;
    token.lastIndex = start;
    if (!token.test(this.#source)) return null;
    this.#offset = token.lastIndex;
    return this.#source.slice(start, this.#offset);
  }

  #accept(token: string): boolean {
    this.#skipSpaces();
    if (!this.#source.startsWith(token, this.#offset)) return false;
    this.#offset += token.length;
    return true;
  }

  #expect(token: string): void {
    if (!this.#accept(token)) this.#fail(`'${token}'`);
  }

  #fail(expected: string): never {
    const offset = this.#offset;
    const before = this.#source.slice(Math.max(0, offset - EXCERPT_BYTES), offset);
    const after = this.#source.slice(offset, offset + EXCERPT_BYTES);
    const excerpt = after === '' ? `${before} <<<<----` : `${before} ---->>>> ${after}`;
    throw new CommandError(
      `ERR Error occurred on position ${offset}, "${excerpt.replace(/[\r\n]/g, ' ')}", expected ${expected}.`,
    );
  }
}
