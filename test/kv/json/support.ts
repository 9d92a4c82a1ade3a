import fc from 'fast-check';
import { JsonNode, UNMETERED } from '../../../src/kv/json/node.js';
import { parseJson } from '../../../src/kv/json/parse.js';
import { parsePath } from '../../../src/kv/json/path.js';
import { select } from '../../../src/kv/json/select.js';

export const canonical = (json: string, meter = UNMETERED): Buffer =>
  parseJson(Buffer.from(json), meter);
export const documentOf = (json: string, meter = UNMETERED): JsonNode =>
  JsonNode.root(canonical(json), meter);
export const find = (root: JsonNode, path: string): JsonNode[] =>
  select(parsePath(Buffer.from(path), root.meter), root);
export const nested = (depth: number, inner = ''): string =>
  '['.repeat(depth) + inner + ']'.repeat(depth);

/** A masked escape sequence: a private-use character, which no input has, and a hex code unit. */
const MASKED_ESCAPE = /\ue000([0-9a-f]{4})/g;

/** @throws {SyntaxError} If the sequence is not a valid JSON escape. */
function maskEscape(sequence: string): string {
  const character: string = JSON.parse(`"${sequence}"`);
  return `\ue000${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

function unmaskEscapes(value: unknown): unknown {
  if (typeof value === 'string') {
    return value.replace(MASKED_ESCAPE, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
  }
  if (Array.isArray(value)) return value.map(unmaskEscapes);
  if (!isRecord(value)) return value;
  return Object.fromEntries(Object.entries(value).map((entry) => entry.map(unmaskEscapes)));
}

/**
 * `JSON.parse`, without a bug of Node.js 24.16: once any object has had a backslash as a member's
 * name, it can return that name for any other that is a single escape sequence. The text that
 * `JSON.parse` gets here has no escapes.
 */
export const referenceParse = (json: string): unknown =>
  unmaskEscapes(JSON.parse(json.replace(/\\(?:u[0-9a-f]{4}|.)/gis, maskEscape)));

const name = fc.constantFrom('a', 'b', '', 'é', '"', '\\', '],', '{:', '\n');

/** Values whose canonical text is that of `JSON.stringify`, with strings that resemble syntax. */
export const plainValue = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.oneof(fc.constantFrom(null, true, false, 0, -12, 1.5), name),
    fc.array(tie('value'), { maxLength: 4 }),
    fc.dictionary(name, tie('value'), { maxKeys: 4 }),
  ),
})).value;

export const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
