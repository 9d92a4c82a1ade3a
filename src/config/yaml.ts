/**
 * Parses YAML, and thus JSON, into a tree with line numbers for error messages. The parser is imported
 * lazily because it takes 50 ms to load.
 */
import type { CST, LineCounter, Node as YamlAst } from 'yaml';
import { RkvError } from '../common/errors.js';
import {
  type Input,
  inputName,
  MAX_DEPTH,
  overLimit,
  readText,
  type SizeLimit,
} from '../common/user-file.js';
import { didYouMean } from './suggest.js';

type YamlLibrary = typeof import('yaml');

export interface YamlLimits extends SizeLimit {
  /** Counts values, punctuation, line ends and runs of spaces. The parser's memory grows with them. */
  readonly maxTokens: number;
}

const CONFIG_LIMITS: YamlLimits = {
  of: 'a configuration file',
  maxBytes: 1024 * 1024,
  maxTokens: 100_000,
};
/** The types of YAML's core schema. Other tools give other tags a meaning, as in `!env DATA`. */
const CORE_TAG = /^tag:yaml\.org,2002:(str|int|float|bool|null|map|seq)$/;
/** A shorter string may have a tag, as in `!!int "7"`, which the library must see it for. */
const MIN_TAKEN_LENGTH = 64;
const MERGE_KEY = '<<';
/** The library takes a line that is no entry for the start of a long key, and says that instead. */
const NOT_AN_ENTRY = "expected 'name: value' with a plain space after the colon, or a # comment";

/** An integer is a bigint, and any other number a number. */
export type YamlScalar = string | bigint | number | boolean | null;
export type YamlValue = YamlScalar | readonly YamlNode[] | YamlMap;
export type YamlMap = ReadonlyMap<string, YamlNode>;

export interface YamlNode {
  readonly line: number;
  readonly value: YamlValue;
  /** A scalar as it was typed: `007` where the value is 7. Empty for a list or map. */
  readonly text: string;
}

export const isMap = (value: YamlValue): value is YamlMap => value instanceof Map;
export const isList = (value: YamlValue): value is readonly YamlNode[] => Array.isArray(value);

/** Reads a configuration file's top-level map. Rejects like `readYamlTree`, or if it is no map. */
export async function readYaml(path: string): Promise<YamlMap> {
  const root = await readYamlTree(path, CONFIG_LIMITS);
  // This is what a failed template or download leaves, and the defaults have no password.
  if (root === null) throw new RkvError('USAGE', `${path} is empty`);
  if (root.value === null) return new Map();
  if (isMap(root.value)) return root.value;
  throw new RkvError('USAGE', `${path}: expected 'name: value' lines`);
}

/**
 * Reads one YAML document, with its aliases and merge keys expanded.
 *
 * @returns Null if the input has nothing but white space.
 * @throws {RkvError} `LIMIT`, or `USAGE` if the input is unreadable or invalid.
 */
export async function readYamlTree(input: Input, limits: YamlLimits): Promise<YamlNode | null> {
  const name = inputName(input);
  // YAML allows CR alone as a line end, but the library does not.
  const text = (await readText(input, limits)).replace(/\r\n?/g, '\n');
  if (text.trim() === '') return null;
  const yaml = (await import('yaml')).default;
  const lines = new yaml.LineCounter();
  const root = parseWithinLimits(yaml, text, name, limits, lines);
  return toTree(yaml, root, name, limits, lines);
}

/**
 * Runs the stages of the library's `parseDocument`, but stops at a limit or at the first error.
 * That function has no limits, and keeps an Error for each of a million stray commas.
 */
function parseWithinLimits(
  yaml: YamlLibrary,
  text: string,
  name: string,
  limits: YamlLimits,
  lines: LineCounter,
): YamlAst | null {
  let firstError: RkvError | undefined;
  function fail(offset: number, reason: string): never {
    firstError ??= new RkvError('USAGE', `${name}:${lines.linePos(offset).line}: ${reason}`);
    throw firstError;
  }

  function* tokens(): Generator<CST.Token> {
    const parser = new yaml.Parser(lines.addNewLine);
    lines.addNewLine(0);
    let count = 0;
    for (const lexeme of new yaml.Lexer().lex(text)) {
      if (++count > limits.maxTokens) throw overLimit(name, `${limits.maxTokens} tokens`, limits);
      for (const token of parser.next(lexeme))
        yield token.type === 'error' ? fail(token.offset, token.message) : token;
      if (parser.stack.length > MAX_DEPTH)
        throw overLimit(name, `${MAX_DEPTH} levels of nesting`, limits);
    }
    yield* parser.end();
  }

  // The library's check for duplicate keys takes quadratic time.
  const composer = new yaml.Composer({ schema: 'core', intAsBigInt: true, uniqueKeys: false });
  // The composer has no option for its error handler.
  Object.assign(composer, {
    onError(
      at: number | [number] | { offset: number },
      code: string,
      reason: string,
      isWarning = false,
    ) {
      if (isWarning) return;
      const offset = typeof at === 'number' ? at : 'offset' in at ? at.offset : at[0];
      fail(offset, code === 'MULTILINE_IMPLICIT_KEY' ? NOT_AN_ENTRY : reason);
    },
  });
  const parsed = [...tokens()];
  const strings = takeJsonStrings(yaml, parsed);
  const [document, second] = composer.compose(parsed, true, text.length);
  const error = document?.errors[0];
  if (error !== undefined) fail(error.pos[0], error.message);
  if (second !== undefined) fail(second.range[0], 'expected only one YAML document');
  yaml.visit(document ?? null, {
    Scalar(_, scalar) {
      const value = strings.get(scalar.range?.[0]);
      if (value !== undefined) Object.assign(scalar, { value, source: value });
    },
  });
  return document?.contents ?? null;
}

/**
 * The library builds a double-quoted string one character at a time, which holds 32 bytes for each.
 * So this empties the values that `JSON.parse` can read, and returns their texts by offset.
 */
function takeJsonStrings(yaml: YamlLibrary, tokens: readonly CST.Token[]) {
  const strings = new Map<number | undefined, string>();
  for (const token of tokens.filter((each) => each.type === 'document')) {
    yaml.CST.visit(token, ({ value }) => {
      if (value?.type !== 'double-quoted-scalar' || value.source.length < MIN_TAKEN_LENGTH) return;
      try {
        strings.set(value.offset, JSON.parse(value.source));
        value.source = '""';
      } catch {
        // It has several lines, or an escape that only YAML knows.
      }
    });
  }
  return strings;
}

/** An alias counts against the limits like a copy of its anchor, or a small file could be huge. */
function toTree(
  yaml: YamlLibrary,
  root: YamlAst | null,
  name: string,
  limits: YamlLimits,
  lines: LineCounter,
): YamlNode {
  const anchors = new Map<string, { node: YamlNode; values: number; characters: number }>();
  const total = { values: 0, characters: 0 };
  const invalid = (line: number, reason: string): RkvError =>
    new RkvError('USAGE', `${name}:${line}: ${reason}`);

  function count(values: number, characters: number): void {
    total.values += values;
    total.characters += characters;
    if (total.values > limits.maxTokens || total.characters > limits.maxBytes)
      throw overLimit(`${name}, with its aliases expanded,`, 'size', limits);
  }

  function convert(ast: YamlAst | null): YamlNode {
    if (ast === null) return { line: 1, value: null, text: '' };
    const { line } = lines.linePos(ast.range?.[0] ?? 0);
    if (yaml.isAlias(ast)) {
      const anchor = anchors.get(ast.source);
      if (anchor === undefined)
        throw invalid(line, `no anchor &${ast.source} precedes this alias; quote text with a *`);
      count(anchor.values, anchor.characters);
      return { ...anchor.node, line };
    }
    if (ast.tag !== undefined && !CORE_TAG.test(ast.tag))
      throw invalid(
        line,
        `the tag ${ast.tag} is not supported; write the value, or quote text with a !`,
      );
    const { values, characters } = total;
    const text = yaml.isScalar(ast) ? (ast.source ?? '') : '';
    count(1, text.length);
    const node = { line, text, value: convertValue(ast) };
    if (ast.anchor !== undefined) {
      const size = { values: total.values - values, characters: total.characters - characters };
      anchors.set(ast.anchor, { node, ...size });
    }
    return node;
  }

  function convertValue(ast: YamlAst): YamlValue {
    if (yaml.isScalar(ast)) return ast.value as YamlScalar;
    if (yaml.isSeq<YamlAst>(ast)) return ast.items.map(convert);
    const own = new Map<string, YamlNode>();
    for (const pair of yaml.isMap<YamlAst, YamlAst>(ast) ? ast.items : []) {
      const { line, text: key, value } = convert(pair.key);
      if (isMap(value) || isList(value)) throw invalid(line, 'a key cannot be a list or map');
      if (own.has(key)) throw invalid(line, `'${key}' is listed twice`);
      own.set(key, { ...convert(pair.value), line });
    }
    return withMergedKeys(own);
  }

  /** A map's own keys override merged ones, and an earlier merged map overrides a later one. */
  function withMergedKeys(map: Map<string, YamlNode>): YamlMap {
    const merged = map.get(MERGE_KEY);
    if (merged === undefined) return map;
    map.delete(MERGE_KEY);
    for (const { line, value } of isList(merged.value) ? merged.value : [merged]) {
      if (!isMap(value)) throw invalid(line, `${MERGE_KEY} needs a map or a list of maps`);
      for (const [key, node] of value) if (!map.has(key)) map.set(key, node);
    }
    return map;
  }

  return convert(root);
}

/** Converts a tree to arrays and plain objects. */
export function toPlainValue({ value }: YamlNode): unknown {
  if (isList(value)) return value.map(toPlainValue);
  if (!isMap(value)) return value;
  return Object.fromEntries([...value].map(([key, node]) => [key, toPlainValue(node)]));
}

/** Throws `USAGE` for the first unknown key, with its line number and a suggestion. */
export function rejectUnknownKeys(map: YamlMap, known: readonly string[], path: string): void {
  for (const [key, node] of map) {
    if (known.includes(key)) continue;
    const hint = didYouMean(key, known);
    throw new RkvError('USAGE', `${path}:${node.line}: unknown key '${key}'${hint}`);
  }
}
