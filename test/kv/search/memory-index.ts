/** An index in memory, for testing analysis and queries without a store. */

import { expect } from 'vitest';
import { MAX_SEARCH_MEMORY_BYTES, MAX_TERM_BYTES } from '../../../src/api/search.js';
import { type ByteKey, toByteKey } from '../../../src/common/bytes.js';
import { runToEnd, type Steps } from '../../../src/common/steps.js';
import { UNMETERED } from '../../../src/kv/json/node.js';
import { parseJson } from '../../../src/kv/json/parse.js';
import { analyze } from '../../../src/kv/search/indexing/analyze.js';
import { parseSchema } from '../../../src/kv/search/language/schema.js';
import type {
  Clause,
  DocumentContent,
  DocumentRef,
  IndexedDocument,
  IndexSource,
  Schema,
} from '../../../src/kv/search/types.js';

export type HashFields = Readonly<Record<string, string | Uint8Array>>;

export const utf8 = (text: string): ByteKey => toByteKey(Buffer.from(text));
export const floats = (...values: number[]): Buffer => Buffer.from(new Float32Array(values).buffer);

/** @param args - The arguments of FT.CREATE after the name, separated by spaces. */
export const schemaFrom = (args: string): Schema =>
  parseSchema(args.split(' ').map((arg) => Buffer.from(arg)));

export const hash = (fields: HashFields): DocumentContent => ({
  kind: 'hash',
  fields: new Map(Object.entries(fields).map(([name, value]) => [utf8(name), Buffer.from(value)])),
});

export const json = (value: unknown): DocumentContent => ({
  kind: 'json',
  text: parseJson(Buffer.from(JSON.stringify(value)), UNMETERED),
});

const satisfies = ({ terms }: IndexedDocument, clause: Clause): boolean =>
  clause.some(([from, to]) => terms.some((term) => from <= term && term < to));

/** Visits only the documents that satisfy all clauses, so that a wrong plan loses matches. */
export class MemoryIndex implements IndexSource {
  readonly broad = null;
  readonly schema: Schema;
  readonly failures = new Map<ByteKey, string>();
  /** Counts what queries have done. */
  readonly used = { visits: 0, reads: 0, statistics: 0, yields: 0, bytes: 0 };
  /** A query fails after this many yields, as it would at its deadline. */
  maxYields = Infinity;
  readonly #documents = new Map<ByteKey, IndexedDocument & { content: DocumentContent }>();

  constructor(schema: Schema, documents: Iterable<readonly [string, DocumentContent]>) {
    this.schema = schema;
    for (const [key, content] of documents) {
      const analysis = runToEnd(analyze(schema, content));
      if ('failure' in analysis) {
        this.failures.set(key, analysis.failure);
        continue;
      }
      const isValid = (term: ByteKey, i: number) =>
        term.length <= MAX_TERM_BYTES && (i === 0 || analysis.terms[i - 1]! < term);
      expect(analysis.terms.every(isValid), 'terms are short, sorted and distinct').toBe(true);
      // In a stored row, the data can start at any offset.
      const data = Buffer.concat([Buffer.of(0), analysis.data]).subarray(1);
      this.#documents.set(key, { ...analysis, data, bucket: 0, key, crc: 0, content });
    }
  }

  async scan(clauses: readonly Clause[], visit: (document: IndexedDocument) => Steps | undefined) {
    for (const document of this.#documents.values()) {
      if (!clauses.every((clause) => satisfies(document, clause))) continue;
      this.used.visits++;
      const steps = visit(document);
      if (steps) await this.run(steps);
    }
  }

  async count(clause: Clause) {
    this.used.statistics++;
    return [...this.#documents.values()].filter((document) => satisfies(document, clause)).length;
  }

  async totals() {
    this.used.statistics++;
    let length = 0;
    for (const document of this.#documents.values()) length += document.length;
    return { documents: this.#documents.size, length };
  }

  async read(
    documents: readonly DocumentRef[],
    hashFields: readonly ByteKey[] | null,
    visit: (content: DocumentContent, position: number) => Steps | undefined,
  ) {
    for (const [position, { key }] of documents.entries()) {
      this.used.reads++;
      let { content } = this.#documents.get(key)!;
      if (content.kind === 'hash' && hashFields !== null) {
        const fields = [...content.fields].filter(([name]) => hashFields.includes(name));
        content = { kind: 'hash', fields: new Map(fields) };
      }
      const steps = visit(content, position);
      if (steps) await this.run(steps);
    }
  }

  charge(bytes: number): void {
    this.used.bytes += bytes;
    if (this.used.bytes > MAX_SEARCH_MEMORY_BYTES) throw new Error('out of memory');
  }

  async run<T>(steps: Steps<T>): Promise<T> {
    for (;;) {
      const step = steps.next();
      if (step.done) return step.value;
      if (++this.used.yields > this.maxYields) throw new Error('out of time');
    }
  }
}
