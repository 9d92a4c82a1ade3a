/** Parses the expressions of APPLY and FILTER by precedence climbing. */

import type { ByteKey } from '../../../../common/bytes.js';
import { CommandError } from '../../../handler/errors.js';
import { excerpt } from '../../language/arg-cursor.js';
import { type Scalar, toNumeric } from '../values.js';

export const MAX_EXPRESSION_BYTES = 32 * 1024;
/** A chain such as `1+1+1` is as deep as it is long, so this limit also bounds recursion. */
const MAX_TOKENS = 4096;
const MAX_NESTING = 64;

// biome-ignore format: one level per line
const PRECEDENCE = {
  '||': 1,
  '&&': 2,
  '==': 4, '!=': 4, '<': 4, '<=': 4, '>': 4, '>=': 4,
  '+': 5, '-': 5,
  '*': 6, '/': 6, '%': 6,
  '^': 7,
} as const;
/** As in Redis, `!@a == 1` is `!(@a == 1)`, and `-2 ^ 2` is 4. */
const NOT_PRECEDENCE = 3;
const SIGN_PRECEDENCE = 8;

export type Operator = keyof typeof PRECEDENCE;

export type SyntaxNode =
  | { readonly kind: 'literal'; readonly value: Scalar }
  | { readonly kind: 'property' | 'parameter'; readonly name: ByteKey }
  | { readonly kind: 'not'; readonly operand: SyntaxNode }
  | {
      readonly kind: 'binary';
      readonly operator: Operator;
      readonly left: SyntaxNode;
      readonly right: SyntaxNode;
    }
  /** The name is lowercase. */
  | { readonly kind: 'call'; readonly name: string; readonly args: readonly SyntaxNode[] };

const TOKEN_PATTERNS = {
  number: /\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/y,
  property: /@(?:[\w\x80-\xff]|\\[^a-zA-Z\d])+/y,
  parameter: /\$\w+/y,
  symbol: /[a-zA-Z]\w*/y,
  string: /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/sy,
  punctuation: /\|\||&&|[=!<>]=|[-+*/%^<>!(),]/y,
};
const TOKEN_KINDS = Object.keys(TOKEN_PATTERNS) as (keyof typeof TOKEN_PATTERNS)[];
const SPACE = /[ \t-\r]/;

interface Token {
  readonly kind: keyof typeof TOKEN_PATTERNS | 'end';
  readonly text: ByteKey;
  readonly offset: number;
}

const tooLarge = (limit: number, unit: string): CommandError =>
  new CommandError(`ERR the expression exceeds the limit of ${limit} ${unit}`, 'LIMIT');

const syntaxError = ({ offset, text }: Omit<Token, 'kind'>): CommandError =>
  new CommandError(`Syntax error at offset ${offset} near '${excerpt(text)}'`);

/** A backslash escapes only punctuation and whitespace. */
const withoutEscapes = (text: ByteKey): ByteKey => text.replace(/\\([^a-zA-Z\d\x80-\xff])/g, '$1');

function tokenAt(source: ByteKey, offset: number): Token {
  for (const kind of TOKEN_KINDS) {
    const pattern = TOKEN_PATTERNS[kind];
    pattern.lastIndex = offset;
    const text = pattern.exec(source)?.[0];
    if (text !== undefined) return { kind, text, offset };
  }
  throw syntaxError({ offset, text: source.slice(offset) });
}

function tokenize(source: ByteKey): Token[] {
  if (source.length > MAX_EXPRESSION_BYTES) throw tooLarge(MAX_EXPRESSION_BYTES, 'bytes');
  const tokens: Token[] = [];
  for (let offset = 0; offset < source.length;) {
    if (SPACE.test(source[offset]!)) offset++;
    else {
      if (tokens.length === MAX_TOKENS) throw tooLarge(MAX_TOKENS, 'tokens');
      const token = tokenAt(source, offset);
      tokens.push(token);
      offset += token.text.length;
    }
  }
  tokens.push({ kind: 'end', text: '', offset: source.length });
  return tokens;
}

/** @throws {CommandError} If the expression is malformed, or exceeds a limit. */
export const parseExpression = (source: ByteKey): SyntaxNode => new Parser(source).parse();

class Parser {
  readonly #tokens: readonly Token[];
  #position = 0;

  constructor(source: ByteKey) {
    this.#tokens = tokenize(source);
  }

  parse(): SyntaxNode {
    const root = this.#expression(0, 0);
    if (this.#next.kind !== 'end') throw syntaxError(this.#next);
    return root;
  }

  get #next(): Token {
    return this.#tokens[this.#position]!;
  }

  #accept(punctuation: string): boolean {
    if (this.#next.text !== punctuation) return false;
    this.#position++;
    return true;
  }

  #expect(punctuation: string): void {
    if (!this.#accept(punctuation)) throw syntaxError(this.#next);
  }

  /** Reads an operand, and all operators after it that bind more tightly than `precedence`. */
  #expression(precedence: number, depth: number): SyntaxNode {
    if (depth > MAX_NESTING) throw tooLarge(MAX_NESTING, 'levels of nesting');
    let left = this.#operand(depth);
    let previous = 0;
    while (Object.hasOwn(PRECEDENCE, this.#next.text)) {
      const operator = this.#next.text as Operator;
      const level = PRECEDENCE[operator];
      if (level <= precedence) break;
      // `1 < @a < 5` would compare 5 with 0 or 1, which is never what its author means.
      if (level === PRECEDENCE['=='] && level === previous) throw syntaxError(this.#next);
      this.#position++;
      const right =
        operator === '^' ? this.#expression(level - 1, depth + 1) : this.#expression(level, depth);
      left = { kind: 'binary', operator, left, right };
      previous = level;
    }
    return left;
  }

  #operand(depth: number): SyntaxNode {
    const token = this.#next;
    const { kind, text } = token;
    this.#position++;
    switch (kind) {
      case 'number':
        return { kind: 'literal', value: toNumeric(text) ?? Number(text) };
      case 'string':
        return { kind: 'literal', value: withoutEscapes(text.slice(1, -1)) };
      case 'property':
      case 'parameter':
        return { kind, name: withoutEscapes(text.slice(1)) };
      case 'symbol':
        return this.#symbol(text, depth);
    }
    if (text === '!') return { kind: 'not', operand: this.#expression(NOT_PRECEDENCE, depth + 1) };
    if (text === '+' || text === '-') {
      const right = this.#expression(SIGN_PRECEDENCE, depth + 1);
      // A subtraction would round a long integer.
      if (right.kind === 'literal' && typeof right.value === 'bigint')
        return text === '+' ? right : { kind: 'literal', value: -right.value };
      return { kind: 'binary', operator: text, left: { kind: 'literal', value: 0 }, right };
    }
    if (text !== '(') throw syntaxError(token);
    const inner = this.#expression(0, depth + 1);
    this.#expect(')');
    return inner;
  }

  #symbol(name: string, depth: number): SyntaxNode {
    if (name === 'NULL') return { kind: 'literal', value: null };
    if (name === 'inf') return { kind: 'literal', value: Infinity };
    if (!this.#accept('(')) throw new CommandError(`Unknown symbol '${excerpt(name)}'`);
    const args: SyntaxNode[] = [];
    if (!this.#accept(')')) {
      do args.push(this.#expression(0, depth + 1));
      while (this.#accept(','));
      this.#expect(')');
    }
    return { kind: 'call', name: name.toLowerCase(), args };
  }
}
