import * as fc from 'fast-check';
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
