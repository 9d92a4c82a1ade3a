/**
 * The plan of an aggregation: where its values come from, and the steps that its rows pass through.
 *
 * The first step that needs all rows at once, a sort or a grouping, divides the work. Each shard runs the
 * steps before it, and sends its best rows or its partial groups. The node that received the command
 * merges those, and runs the remaining steps.
 *
 * @see docs/internals/indexes.md#aggregations
 */

import type { ByteKey } from '../../../common/bytes.js';
import type { Args } from '../../spec/spec.js';
import type { NumericField, Search, TagField } from '../types.js';
import type { Row, Value } from './values.js';

/**
 * Every row has a unique rank in this slot, which breaks ties. At first it is the document's key. After
 * a sort or a grouping, it is the row's position.
 */
export const RANK_SLOT = 0;

/** Where a shard finds a value of a match. Only the last two need the stored document. */
export type Source =
  | { readonly kind: 'key' | 'score' }
  | { readonly kind: 'distance'; readonly name: ByteKey }
  /** These two are a list if the document has several values. */
  | { readonly kind: 'number'; readonly field: NumericField }
  | { readonly kind: 'tag'; readonly field: TagField }
  /** An attribute, a hash field or a JSON path. */
  | { readonly kind: 'stored'; readonly identifier: ByteKey }
  /** All fields of a hash, as a list of alternating names and values. */
  | { readonly kind: 'hash' };

export interface Input {
  readonly slot: number;
  readonly source: Source;
}

/** An `Expression`, or a conversion that the plan needs itself. */
export interface Computation {
  evaluate(row: Readonly<Row>): Value;
  /** The cost of the last evaluation. */
  readonly units: number;
}

/** APPLY or FILTER. No slot is written twice, so such a step can be moved past a sort. */
export interface RowStep {
  readonly kind: 'row';
  readonly computation: Computation;
  readonly reads: readonly number[];
  /** Receives the result. Null drops the row if the result is false. */
  readonly slot: number | null;
}

export interface SortKey {
  readonly slot: number;
  readonly direction: 1 | -1;
}

/** SORTBY, LIMIT or both. */
export interface SortStep {
  readonly kind: 'sort';
  /** The last one is the rank. */
  readonly keys: readonly SortKey[];
  readonly offset: number;
  /** May be infinite. */
  readonly count: number;
  /** Whether the step selects the neighbors of KNN. The rows that it drops are then not matches. */
  readonly isKnn: boolean;
}

export type ReducerCall =
  | { readonly name: 'COUNT' }
  | {
      readonly name:
        | 'SUM'
        | 'AVG'
        | 'MIN'
        | 'MAX'
        | 'STDDEV'
        | 'COUNT_DISTINCT'
        | 'COUNT_DISTINCTISH'
        | 'TOLIST';
      readonly input: number;
    }
  | { readonly name: 'QUANTILE'; readonly input: number; readonly quantile: number }
  | { readonly name: 'FIRST_VALUE'; readonly input: number; readonly by: SortKey }
  | { readonly name: 'RANDOM_SAMPLE'; readonly input: number; readonly size: number };

/** Its rows have a rank, then the values of `keys`, and then the results of `reducers`. */
export interface GroupStep {
  readonly kind: 'group';
  readonly keys: readonly number[];
  readonly reducers: readonly ReducerCall[];
}

export type Step = RowStep | SortStep | GroupStep;

export interface Output {
  /** Null for all fields of a hash, under their own names. */
  readonly name: ByteKey | null;
  readonly slot: number;
  /** Whether its numbers come straight from documents. They then keep all their digits. */
  readonly isStored: boolean;
  /** Whether a list is the values of one JSON attribute, which a reply has as JSON text. */
  readonly isJson?: boolean;
}

export interface CursorOptions {
  /** The number of rows in a reply. */
  readonly count: number;
  readonly maxIdleMs: number;
}

/** The parsed arguments of FT.AGGREGATE. */
export interface Aggregation extends Pick<Search, 'query' | 'knn' | 'timeoutMs'> {
  /** The arguments of an FT.SEARCH with the same query, by which the shards count its statistics. */
  readonly searchArgs: Args;
  readonly inputs: readonly Input[];
  readonly shardSteps: readonly RowStep[];
  readonly mergeStep: SortStep | GroupStep;
  readonly finalSteps: readonly Step[];
  readonly outputs: readonly Output[];
  readonly cursor: CursorOptions | null;
}

export const needsScores = ({ inputs }: Aggregation): boolean =>
  inputs.some(({ source }) => source.kind === 'score');

/** Returns the slots that a step reads. */
export function slotsOf(step: Step): readonly number[] {
  if (step.kind === 'row') return step.reads;
  if (step.kind === 'sort') return step.keys.map(({ slot }) => slot);
  return [
    ...step.keys,
    ...step.reducers.flatMap((call) => {
      if (call.name === 'COUNT') return [];
      if (call.name === 'FIRST_VALUE') return [call.input, call.by.slot, RANK_SLOT];
      return call.name === 'RANDOM_SAMPLE' ? [call.input, RANK_SLOT] : [call.input];
    }),
  ];
}

/** A stretch of the sorted rows, for a cursor whose result is too large to fetch at once. */
export interface Page {
  /** The encoded sort keys of the last row of the previous page, or null for the first page. */
  readonly after: Uint8Array | null;
  /** What one shard returns at most, though always one row. */
  readonly maxRows: number;
  readonly maxBytes: number;
}

/** What a shard needs besides the command's arguments. */
export interface ShardOptions {
  /** Selects the rows of RANDOM_SAMPLE. */
  readonly seed: number;
  readonly page: Page | null;
}

/** One shard's sorted rows, partial groups or tags. */
export interface AggregatePart {
  /** See row-codec.ts. */
  readonly chunks: readonly Uint8Array[];
  /** How many rows have reached a sort. It is not counted for a page. */
  readonly total: number;
  /** Whether the shard has rows beyond this page. */
  readonly hasMore: boolean;
}
