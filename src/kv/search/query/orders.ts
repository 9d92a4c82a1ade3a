/** Expresses the orders of results as the numbers that `selection.ts` needs. They agree with `orderOf`. */

import { partitionPoint } from '../../../common/binary-search.js';
import type { ByteKey } from '../../../common/bytes.js';
import { sortKeyBytes, sortKeyOf, sortsFolded, valueColumn } from '../indexing/columns.js';
import { CHUNK_BYTES, normalize, normalizeInSteps } from '../language/unicode.js';
import type { Field, Schema, Search, VectorQuery } from '../types.js';
import { ITEM_UNITS, startSteps } from '../work.js';
import type { Batch } from './batch.js';
import { firstOrdinal, forEachBlock } from './column-values.js';
import { hasEqualScores } from './plan.js';
import type { Numbered, Refine } from './selection.js';
import { type Task, waitFor } from './task.js';

export interface MatchOrder {
  /** Null if only the keys decide. It may return `spare`, which has the length of the batch. */
  readonly values: ((batch: Batch, spare: Float64Array) => Task<Float64Array>) | null;
  readonly refine: Refine | null;
}

type Direction = 1 | -1;

/** Documents without the field come last in both directions. */
const MISSING = Infinity;
/** A double holds this many bytes of a string exactly. */
const LEADING_BYTES = 6;
/** One pass over tied strings leaves about one in this many undecided. */
const SPLITTERS = 32;

export function matchOrderOf(schema: Schema, { query, knn, sortBy }: Search): MatchOrder {
  if (knn !== null) return nearestFirst(knn);
  if (sortBy === null) return { values: hasEqualScores(query) ? null : byScore, refine: null };
  const direction = sortBy.isDescending ? -1 : 1;
  if (sortBy.kind === 'distance') {
    return {
      *values(batch) {
        return directed(yield* batch.distancesTo(batch.vectorNamed(sortBy.name)), direction);
      },
      refine: null,
    };
  }
  const { field } = sortBy;
  return isStringField(field) ? byString(schema, field, direction) : byNumber(field, direction);
}

export const isStringField = ({ type }: Field): boolean => type === 'TAG' || type === 'TEXT';

/** A document without a vector gets NaN, and is no match. */
export const nearestFirst = (knn: VectorQuery): MatchOrder => ({
  values: (batch) => batch.distancesTo(knn),
  refine: null,
});

function* byScore({ scores }: Batch, spare: Float64Array): Task<Float64Array> {
  yield;
  spare.set(scores!);
  return directed(spare, -1);
}

/** Changes the values so that smaller ones come first. */
function directed(values: Float64Array, direction: Direction): Float64Array {
  for (let i = 0; i < values.length; i++) {
    const value = values[i]!;
    values[i] = Number.isNaN(value) ? MISSING : direction * value;
  }
  return values;
}

/** Equal doubles can differ in their remainders, and an infinite one must precede a missing one. */
function byNumber(field: Field, direction: Direction): MatchOrder {
  return {
    *values(batch, spare) {
      return directed((yield* batch.firstNumbers(field, spare)).values, direction);
    },
    *refine(ties, tiedValue) {
      if (Math.abs(tiedValue) <= Number.MAX_SAFE_INTEGER) return null;
      const items: Numbered[] = [];
      for (const batch of ties) {
        const { values, remainders } = yield* batch.firstNumbers(field);
        const finer = values.map((value, i) =>
          Number.isNaN(value) ? NaN : (remainders?.[i] ?? 0),
        );
        items.push({ batch, values: directed(finer, direction) });
      }
      return { items, refine: null };
    },
  };
}

/**
 * Strings are compared in up to three stages, each only among those that tie at the edge of the page:
 * by their leading bytes, by what the column has of them, and by the whole value in the document.
 */
function byString(schema: Schema, field: Field, direction: Direction): MatchOrder {
  function* values(batch: Batch, spare: Float64Array): Task<Float64Array> {
    const numbers = spare.fill(NaN);
    yield* forEachSortKey(schema, field, batch, 'cut', (text, position) => {
      let number = 0;
      for (let i = 0; i < LEADING_BYTES; i++) number = 256 * number + (text.charCodeAt(i) || 0);
      numbers[position] = number;
    });
    return directed(numbers, direction);
  }

  /** As in sample sort, a string's number is its place among some sampled ones: odd if it equals one. */
  const bySplitters = (extent: Extent): Refine =>
    function* (ties) {
      const { budget } = ties[0]!.context.source;
      const sampled = new Set<ByteKey>();
      let bytes = 0;
      for (const batch of sampleOf(ties)) {
        yield* forEachSortKey(schema, field, batch, extent, (text) => {
          if (sampled.has(text)) return;
          budget.charge(text.length);
          bytes += text.length;
          sampled.add(text);
        });
      }
      const splitters = [...sampled].sort();
      const items: Numbered[] = [];
      for (const batch of ties) {
        const places = new Float64Array(batch.count);
        yield* forEachSortKey(schema, field, batch, extent, (text, position) => {
          const below = partitionPoint(splitters.length, (i) => splitters[i]! < text);
          places[position] = direction * (2 * below + Number(splitters[below] === text));
        });
        items.push({ batch, values: places });
      }
      const areCut = splitters.map((text) => extent === 'cut' && mayBeCut(field, text));
      budget.charge(-bytes);
      function* refine(...[closer, value]: Parameters<Refine>): ReturnType<Refine> {
        const place = Math.abs(value);
        if (place % 2 === 0) return yield* bySplitters(extent)(closer, value);
        return areCut[place >>> 1] ? yield* bySplitters('whole')(closer, value) : null;
      }
      return { items, refine };
    };

  return {
    values,
    *refine(ties, value) {
      return value === MISSING ? null : yield* bySplitters('cut')(ties, value);
    },
  };
}

function sampleOf(batches: readonly Batch[]): Batch[] {
  const stride = Math.ceil(batches.reduce((sum, { count }) => sum + count, 0) / SPLITTERS);
  let next = 0;
  return batches.map((batch) => {
    const positions: number[] = [];
    for (; next < batch.count; next += stride) positions.push(next);
    next -= batch.count;
    return batch.select(positions);
  });
}

/** The column of a TEXT field has only the start of a long sort key. The document has the whole one. */
type Extent = 'cut' | 'whole';

const mayBeCut = (field: Field, sortKey: ByteKey): boolean =>
  field.type === 'TEXT' && sortKey.length >= sortKeyBytes(field);

/** Visits the sort keys of the documents that have one, in any order. */
export function* forEachSortKey(
  schema: Schema,
  field: Field,
  batch: Batch,
  extent: Extent,
  visit: (sortKey: ByteKey, position: number) => void,
): Task {
  const { run, docs, context } = batch;
  const unread: number[] = [];
  // The column of a TAG field has the values as they were written.
  const mustFold = field.type === 'TAG' && sortsFolded(field);
  yield* forEachBlock(
    docs,
    (doc) => run.strings(valueColumn(field), doc),
    function* (block, from, to) {
      const folded = new Array<ByteKey | undefined>(mustFold ? block.dictionary.length : 0);
      for (let i = from; i < to; i++) {
        const ordinal = firstOrdinal(block, docs[i]!);
        if (ordinal === -1) continue;
        let text = block.dictionary[ordinal]!;
        if (mustFold) {
          folded[ordinal] ??=
            text.length <= CHUNK_BYTES
              ? normalize(text, 'folded')
              : yield* normalizeInSteps(text, 'folded');
          text = folded[ordinal];
        }
        if (extent === 'whole' && mayBeCut(field, text)) unread.push(i);
        else visit(text, i);
        if (context.work.add(ITEM_UNITS + text.length)) yield;
      }
    },
  );
  if (unread.length === 0) return;
  const documents = yield* batch.select(unread).documents();
  yield* waitFor(() =>
    context.source.read(documents, [field.identifier], (content, i) =>
      startSteps(
        (function* () {
          const text = yield* sortKeyOf(schema, field, content);
          if (text !== null) visit(text, unread[i]!);
        })(),
      ),
    ),
  );
}
