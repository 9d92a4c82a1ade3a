/** The distances between a query's vector and those of documents. */

import type { Run } from '../../../storage/store/index/run/run.js';
import { valueColumn } from '../indexing/columns.js';
import type { VectorField, VectorQuery } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import { forEachBlock } from './column-values.js';
import type { Task } from './task.js';

type Metric = (query: Float32Array, floats: Float32Array, offset: number) => number;

/** As in Redis, L2 is the square of the Euclidean distance, and the others are 1 minus the similarity. */
const METRICS: Readonly<Record<VectorField['metric'], Metric>> = {
  L2(query, floats, offset) {
    let sum = 0;
    for (let i = 0; i < query.length; i++) {
      const difference = query[i]! - floats[offset + i]!;
      sum += difference * difference;
    }
    return sum;
  },
  IP(query, floats, offset) {
    let product = 0;
    for (let i = 0; i < query.length; i++) product += query[i]! * floats[offset + i]!;
    return 1 - product;
  },
  COSINE(query, floats, offset) {
    let product = 0;
    let querySquares = 0;
    let documentSquares = 0;
    for (let i = 0; i < query.length; i++) {
      const a = query[i]!;
      const b = floats[offset + i]!;
      product += a * b;
      querySquares += a * a;
      documentSquares += b * b;
    }
    // A vector of zeros has no direction, and counts as orthogonal to all others.
    return product === 0 ? 1 : Math.max(0, 1 - product / Math.sqrt(querySquares * documentSquares));
  },
};

/**
 * Returns the distance to the nearest of each document's vectors, rounded to FLOAT32, or NaN if it has
 * none. The distance is infinite if the query contains NaN.
 */
export function* vectorDistances(
  run: Run,
  docs: Uint32Array,
  { field, vector }: VectorQuery,
  work: Work,
): Task<Float64Array> {
  const metric = METRICS[field.metric];
  const distances = new Float64Array(docs.length).fill(NaN);
  yield* forEachBlock(
    docs,
    (doc) => run.blobs(valueColumn(field), doc),
    function* ({ start, offsets, bytes }, from, to) {
      const floats = new Float32Array(bytes.buffer, bytes.byteOffset, bytes.length >>> 2);
      for (let i = from; i < to; i++) {
        const end = offsets[docs[i]! - start + 1]! >>> 2;
        let nearest = Infinity;
        for (let at = offsets[docs[i]! - start]! >>> 2; at < end; at += vector.length) {
          const distance = metric(vector, floats, at);
          if (distance < nearest) nearest = distance;
          distances[i] = Math.fround(nearest);
          if (work.add(ITEM_UNITS / 8 + vector.length / 2)) yield;
        }
      }
    },
  );
  return distances;
}
