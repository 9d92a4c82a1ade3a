/** Some matches in one run, with access to their columns and documents. */

import { assert } from '../../../common/assert.js';
import type { ByteKey } from '../../../common/bytes.js';
import type { Run } from '../../../storage/store/index/run/run.js';
import type { DocumentRef } from '../../../storage/store/index/run/types.js';
import { remainderColumn, valueColumn } from '../indexing/columns.js';
import type { Field, NumericField, TagField, VectorQuery } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import type { Matches, Numbers, Strings } from './collector.js';
import { allStrings, firstNumbers, severalNumbers } from './column-values.js';
import type { IndexSource } from './source.js';
import { perform, type Task, wait } from './task.js';
import { vectorDistances } from './vector-distance.js';

/** What all batches of a query share. */
export interface QueryContext {
  readonly source: IndexSource;
  readonly work: Work;
  /** The KNN query if there is one, and then the ranges whose distances have names. */
  readonly vectors: readonly VectorQuery[];
}

export class Batch implements Matches {
  readonly context: QueryContext;
  readonly run: Run;
  /** Ascending, and so in the order of their keys. */
  readonly docs: Uint32Array;
  readonly scores: Float64Array | null;

  constructor(context: QueryContext, run: Run, docs: Uint32Array, scores: Float64Array | null) {
    this.context = context;
    this.run = run;
    this.docs = docs;
    this.scores = scores;
  }

  get count(): number {
    return this.docs.length;
  }

  select(positions: ArrayLike<number>): Batch {
    const docs = new Uint32Array(positions.length);
    for (let i = 0; i < docs.length; i++) docs[i] = this.docs[positions[i]!]!;
    return new Batch(this.context, this.run, docs, this.scores && pick(this.scores, positions));
  }

  slice(start: number, end: number): Batch {
    const scores = this.scores?.subarray(start, end) ?? null;
    return new Batch(this.context, this.run, this.docs.subarray(start, end), scores);
  }

  distances(name: ByteKey): Promise<Float64Array> {
    return this.#perform(this.distancesTo(this.vectorNamed(name)));
  }

  async keys(): Promise<ByteKey[]> {
    return (await this.#perform(this.documents())).map(({ key }) => key);
  }

  numbers(field: NumericField): Promise<Numbers> {
    return this.#perform(this.firstNumbers(field));
  }

  async numberArrays(field: NumericField): Promise<Map<number, Numbers>> {
    const read = (column: number) => this.#perform(severalNumbers(this.run, column, this.docs));
    const arrays = new Map<number, Numbers>();
    const all = await read(valueColumn(field));
    const remainders = all.size === 0 ? all : await read(remainderColumn(field));
    for (const [position, values] of all)
      arrays.set(position, { values, remainders: remainders.get(position) ?? null });
    return arrays;
  }

  strings(field: TagField): Promise<Strings> {
    return this.#perform(allStrings(this.run, valueColumn(field), this.docs));
  }

  async read(...how: Parameters<Matches['read']>): Promise<void> {
    await this.context.source.read(await this.#perform(this.documents()), ...how);
  }

  vectorNamed(name: ByteKey): VectorQuery {
    const vector = this.context.vectors.find(({ distanceName }) => distanceName === name);
    assert(vector !== undefined, 'the query names the distance');
    return vector;
  }

  distancesTo(vector: VectorQuery): Task<Float64Array> {
    return vectorDistances(this.run, this.docs, vector, this.context.work);
  }

  *documents(): Task<DocumentRef[]> {
    const documents: DocumentRef[] = [];
    for (const doc of this.docs) {
      const document = this.run.document(doc);
      documents.push(document instanceof Promise ? yield* wait(document) : document);
      if (this.context.work.add(ITEM_UNITS)) yield;
    }
    return documents;
  }

  /** @param field - NUMERIC or GEO. */
  *firstNumbers(field: Field, out?: Float64Array): Task<Numbers> {
    const { run, docs } = this;
    const values = yield* firstNumbers(run, valueColumn(field), docs, out);
    if (field.type !== 'NUMERIC' || run.blocks(remainderColumn(field)).length === 0)
      return { values, remainders: null };
    const remainders = yield* firstNumbers(run, remainderColumn(field), docs);
    return { values, remainders: remainders.map((remainder) => remainder || 0) };
  }

  #perform<T>(task: Task<T>): Promise<T> {
    return perform(this.context.source.budget, task);
  }
}

export function pick(values: Float64Array, positions: ArrayLike<number>): Float64Array {
  const picked = new Float64Array(positions.length);
  for (let i = 0; i < picked.length; i++) picked[i] = values[positions[i]!]!;
  return picked;
}
