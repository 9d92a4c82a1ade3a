import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MAX_VALUE_BYTES } from '../../../src/api/limits.js';
import { DOCUMENT_TOO_LARGE, JsonEditor } from '../../../src/kv/json/editor.js';
import type { JsonNode } from '../../../src/kv/json/node.js';
import { canonical, documentOf, find, isRecord, nested, plainValue } from './support.js';

function edit(
  json: string,
  path: string,
  change: (editor: JsonEditor, node: JsonNode) => void,
): string {
  const root = documentOf(json);
  const editor = new JsonEditor(root);
  for (const node of find(root, path)) change(editor, node);
  return String(editor.finish());
}

function merge(json: string, path: string, patch: string): string {
  return edit(json, '$', (editor, root) => editor.merge(find(root, path), canonical(patch)));
}

function mergeModel(target: unknown, patch: unknown): unknown {
  if (!isRecord(patch)) return patch;
  const merged = isRecord(target) ? { ...target } : {};
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) delete merged[name];
    else merged[name] = mergeModel(merged[name], value);
  }
  return merged;
}

describe('JsonEditor', () => {
  it('combines nested and adjacent edits', async () => {
    await fc.assert(
      fc.property(plainValue, fc.iterator(fc.nat(3), { minLength: Infinity }), (value, choices) => {
        const root = documentOf(JSON.stringify(value));
        const editor = new JsonEditor(root);
        const sometimes = (): boolean => choices.next().value === 0;
        /** Edits a node and its descendants at random, and returns the expected value. */
        const visit = (node: JsonNode): unknown => {
          const entries: [string, unknown][] = [];
          const maybeInsert = (index: number): void => {
            if (node.type !== 'array' || !sometimes()) return;
            editor.insert(node, index, [canonical('7'), canonical('[]')]);
            entries.push(['', 7], ['', []]);
          };
          node.children().forEach((child, index) => {
            maybeInsert(index);
            const expected = visit(child);
            if (sometimes()) editor.remove([child]);
            else entries.push([node.type === 'object' ? String(child.name()) : '', expected]);
          });
          maybeInsert(node.count());
          maybeInsert(Infinity);
          if (node.type === 'object' && sometimes()) {
            editor.addMember(node, Buffer.from('new"'), canonical('8'));
            entries.push(['new"', 8]);
          }
          if (node.type === 'string') editor.appendString(node, canonical('"\\n"'));
          if (sometimes()) {
            editor.replace(node, canonical('{}'));
            return {};
          }
          if (node.type === 'array') return entries.map(([, element]) => element);
          if (node.type === 'object') return Object.fromEntries(entries);
          return node.type === 'string' ? `${node.string()}\n` : JSON.parse(String(node.bytes));
        };
        const expected = JSON.stringify(visit(root));
        expect(String(editor.finish())).toBe(expected);
        expect(String(root.bytes)).toBe(JSON.stringify(value));
      }),
      { numRuns: 300 },
    );
  });

  it('merges as RFC 7396 specifies, also if the path matches twice', async () => {
    await fc.assert(
      fc.property(plainValue, plainValue, (target, patch) => {
        const merged = merge(JSON.stringify([target]), '$[0,0]', JSON.stringify(patch));
        expect(merged).toBe(JSON.stringify([mergeModel(target, patch)]));
      }),
      { numRuns: 300 },
    );
  });

  it('merges into nested matches from the inside out', () => {
    expect(merge('{"a":{"a":{}}}', '$..a', '{"a":{"x":{"p":1}},"x":{"q":2}}')).toBe(
      '{"a":{"a":{"a":{"x":{"p":1}},"x":{"q":2,"p":1}},"x":{"q":2}}}',
    );
  });

  it('does not count repeated or nested removals', () => {
    const root = documentOf('{"b":{"a":1},"a":{"a":2}}');
    const editor = new JsonEditor(root);
    expect(editor.remove(find(root, '$..["a","a"]'))).toBe(2);
    expect(String(editor.finish())).toBe('{"b":{}}');
  });

  it.each<[string, string, (editor: JsonEditor, node: JsonNode, text: Buffer) => void]>([
    ['replace', '$[0][0]', (editor, node, text) => editor.replace(node, text)],
    ['insert', '$[0]', (editor, node, text) => editor.insert(node, 0, [text])],
    ['addMember', '$[1]', (editor, node, text) => editor.addMember(node, Buffer.from('a'), text)],
    ['merge', '$[1]', (editor, node, text) => editor.merge([node], canonical(`{"a":${text}}`))],
  ])('limits the total depth in %s', (_name, path, change) => {
    const add = (depth: number) =>
      edit('[[0],{}]', path, (editor, node) =>
        change(editor, node, canonical(nested(depth, '"["'))),
      );
    expect(add(126)).toContain(nested(126, '"["'));
    expect(() => add(127)).toThrow('128 levels');
  });

  it('limits the size', () => {
    const fill = (json: string, length: number) => {
      const text = Buffer.from(`"${'x'.repeat(length - 2)}"`);
      return edit(json, '$[*]', (editor, node) => editor.replace(node, text));
    };
    expect(fill('[0]', MAX_VALUE_BYTES - 2).length).toBe(MAX_VALUE_BYTES);
    expect(() => fill('[0]', MAX_VALUE_BYTES - 1)).toThrow(DOCUMENT_TOO_LARGE);
    expect(() => fill(`[${Array(10_000).fill(0)}]`, 1_000_000)).toThrow(DOCUMENT_TOO_LARGE);
  });
});
