/** The distances between a query's vector and those in rows. */

import type { Row } from '../indexing/row.js';
import type { VectorField, VectorQuery } from '../types.js';

type Metric = (query: Float32Array, row: DataView, offset: number) => number;

/** As in Redis, L2 is the square of the Euclidean distance, and the others are 1 minus the similarity. */
const METRICS: Readonly<Record<VectorField['metric'], Metric>> = {
  L2(query, row, offset) {
    let sum = 0;
    for (let i = 0; i < query.length; i++) {
      const difference = query[i]! - row.getFloat32(offset + 4 * i, true);
      sum += difference * difference;
    }
    return sum;
  },
  IP(query, row, offset) {
    let product = 0;
    for (let i = 0; i < query.length; i++)
      product += query[i]! * row.getFloat32(offset + 4 * i, true);
    return 1 - product;
  },
  COSINE(query, row, offset) {
    let product = 0;
    let querySquares = 0;
    let rowSquares = 0;
    for (let i = 0; i < query.length; i++) {
      const a = query[i]!;
      const b = row.getFloat32(offset + 4 * i, true);
      product += a * b;
      querySquares += a * a;
      rowSquares += b * b;
    }
    // A vector of zeros has no direction, and counts as orthogonal to all others.
    return product === 0 ? 1 : Math.max(0, 1 - product / Math.sqrt(querySquares * rowSquares));
  },
};

/**
 * Returns the distance to the nearest of the document's vectors, rounded to FLOAT32, or null if it has
 * none. The distance is infinite if the query contains NaN.
 */
export function vectorDistance({ field, vector }: VectorQuery, row: Row): number | null {
  row.seek(field);
  if (!row.hasMore) return null;
  const metric = METRICS[field.metric];
  // Unlike a Float32Array, a DataView needs no alignment.
  const view = new DataView(row.buffer.buffer, row.buffer.byteOffset, row.sectionEnd);
  let nearest = Infinity;
  while (row.hasMore) {
    const distance = metric(vector, view, row.advance(vector.byteLength));
    if (distance < nearest) nearest = distance;
  }
  return Math.fround(nearest);
}
