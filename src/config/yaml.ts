/**
 * Parses YAML into a tree with line numbers for error messages. The parser is imported lazily
 * because it takes 50 ms to load.
 */
import { readFile } from 'node:fs/promises';
import type { Node as YamlAst } from 'yaml';
import { RkvError } from '../common/errors.js';
import type { OptionValue } from './option-spec.js';
import { didYouMean } from './suggest.js';

/** Configuration files are handwritten, so anything larger is a mistake or an attack. */
const MAX_FILE_BYTES = 1024 * 1024;

export type YamlValue = OptionValue | readonly YamlNode[] | YamlMap;
export type YamlMap = ReadonlyMap<string, YamlNode>;

export interface YamlNode {
  readonly line: number;
  readonly value: YamlValue;
}

export const isMap = (value: YamlValue): value is YamlMap => value instanceof Map;
export const isList = (value: YamlValue): value is readonly YamlNode[] => Array.isArray(value);

/** Reads a file's top-level map. Rejects with `USAGE` if it is unreadable or not a YAML map. */
export async function readYaml(path: string): Promise<YamlMap> {
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    throw new RkvError('USAGE', `cannot read ${path}: ${error.code ?? error.message}`);
  });
  if (text.length > MAX_FILE_BYTES) {
    throw new RkvError('USAGE', `${path} is larger than ${MAX_FILE_BYTES} bytes`);
  }
  const yaml = (await import('yaml')).default;
  const lines = new yaml.LineCounter();
  const document = yaml.parseDocument(text, { lineCounter: lines, prettyErrors: false });
  const error = document.errors[0];
  if (error !== undefined) {
    const { line } = lines.linePos(error.pos[0]);
    throw new RkvError('USAGE', `${path}:${line}: ${error.message}`);
  }
  const lineNumber = (node: YamlAst): number => lines.linePos(node.range?.[0] ?? 0).line;

  const convert = (node: unknown): YamlNode => {
    if (node === null || node === undefined) return { line: 1, value: null };
    if (yaml.isMap(node)) {
      const map = new Map<string, YamlNode>();
      for (const pair of node.items) {
        const key = pair.key as YamlAst;
        const line = lineNumber(key);
        map.set(String(yaml.isScalar(key) ? key.value : key), { ...convert(pair.value), line });
      }
      return { line: lineNumber(node), value: map };
    }
    if (yaml.isSeq(node)) return { line: lineNumber(node), value: node.items.map(convert) };
    if (yaml.isScalar(node)) {
      const { value } = node;
      if (value === null || ['string', 'number', 'boolean'].includes(typeof value)) {
        return { line: lineNumber(node), value: value as OptionValue };
      }
    }
    const line = lineNumber(node as YamlAst);
    throw new RkvError(
      'USAGE',
      `${path}:${line}: only strings, numbers, booleans, lists and maps are supported`,
    );
  };

  const root = convert(document.contents);
  if (root.value === null) return new Map();
  if (isMap(root.value)) return root.value;
  throw new RkvError('USAGE', `${path}: expected 'name: value' lines`);
}

/** Throws `USAGE` for the first unknown key, with its line number and a suggestion. */
export function rejectUnknownKeys(map: YamlMap, known: readonly string[], path: string): void {
  for (const [key, node] of map) {
    if (known.includes(key)) continue;
    const hint = didYouMean(key, known);
    throw new RkvError('USAGE', `${path}:${node.line}: unknown key '${key}'${hint}`);
  }
}
