/** Turns the clauses of FT.AGGREGATE into a plan, and resolves the names of properties to slots. */

import type { ByteKey } from '../../../common/bytes.js';
import { CommandError } from '../../handler/errors.js';
import { excerpt } from '../language/arg-cursor.js';
import { fieldNamed, loadedField } from '../language/fields.js';
import { queryTooLarge } from '../language/query-lexer.js';
import type { ParsedQuery } from '../language/query-parser.js';
import { CHUNK_BYTES, normalize } from '../language/unicode.js';
import type { Field, Schema } from '../types.js';
import { Expression } from './expression/expression.js';
import {
  type Aggregation,
  type Computation,
  type Input,
  type Output,
  RANK_SLOT,
  type ReducerCall,
  type RowStep,
  type SortKey,
  type SortStep,
  type Source,
  type Step,
} from './plan.js';

/** As in Redis, a final SORTBY without MAX or LIMIT returns only this many rows. */
const DEFAULT_SORTED_ROWS = 10;
const MAX_PROPERTIES = 1024;
const KEY_PROPERTY = '__key';
const SCORE_PROPERTY = '__score';
const BY_RANK: SortKey = { slot: RANK_SLOT, direction: 1 };

export interface Property extends Omit<Output, 'name'> {
  /** The field of the schema whose values it has, if any. */
  readonly field?: Field | undefined;
}

export interface NamedReducer {
  readonly name: ByteKey;
  readonly call: ReducerCall;
  /** Set if the result is one or more values of this property. */
  readonly picksFrom?: Property;
}

const sortStep = (keys: readonly SortKey[], offset = 0, count = Infinity): SortStep => ({
  kind: 'sort',
  keys: [...keys, BY_RANK],
  offset,
  count,
  isKnn: false,
});

const hasKeys = (step: SortStep): boolean => step.keys.length > 1;
const isFilter = (step: Step): boolean => step.kind === 'row' && step.slot === null;

const sortsInAnyCase = (field: Field | undefined): boolean =>
  (field?.type === 'TEXT' || (field?.type === 'TAG' && !field.isCaseSensitive)) &&
  field.isSortable &&
  !field.isUnnormalized;

/** Folds only as much of a string as can be done without yielding. */
function caseFolding(slot: number): Computation {
  const computation = {
    units: 0,
    evaluate(row) {
      const value = row[slot] ?? null;
      if (typeof value !== 'string') return value;
      computation.units = 8 * Math.min(value.length, CHUNK_BYTES);
      return normalize(value.slice(0, CHUNK_BYTES), 'folded') + value.slice(CHUNK_BYTES);
    },
  } satisfies Computation;
  return computation;
}

export class PlanBuilder {
  readonly #schema: Schema;
  readonly #parameters: ReadonlyMap<ByteKey, Uint8Array>;
  readonly #inputs: Input[] = [{ slot: RANK_SLOT, source: { kind: 'key' } }];
  readonly #steps: Step[] = [];
  /** What the rows have after the steps so far, in the order of the reply. */
  #properties = new Map<ByteKey, Property>();
  /** The score and the distances. LOAD finds every other name in the document, even if it is an alias too. */
  readonly #fromQuery = new Map<ByteKey, Property>();
  readonly #tagSlots = new Map<Field, number>();
  #slots = RANK_SLOT + 1;
  /** The slot of `LOAD *` on hashes. */
  #wholeHash: number | null = null;
  #isGrouped = false;

  constructor(
    schema: Schema,
    { knn, distanceNames }: ParsedQuery,
    parameters: ReadonlyMap<ByteKey, Uint8Array>,
    addsScores: boolean,
  ) {
    this.#schema = schema;
    this.#parameters = parameters;
    if (addsScores) this.#addInput(SCORE_PROPERTY, { kind: 'score' });
    for (const name of distanceNames) this.#addInput(name, { kind: 'distance', name });
    if (knn !== null) {
      const { slot } = this.property(knn.distanceName!);
      this.#steps.push({ ...sortStep([{ slot, direction: 1 }], 0, knn.k), isKnn: true });
    }
  }

  load(identifier: ByteKey, name: ByteKey): void {
    this.#checkNotGrouped();
    const known = this.#fromQuery.get(identifier);
    if (!this.#properties.has(name)) this.#properties.set(name, known ?? this.#loaded(identifier));
  }

  loadAll(): void {
    this.#checkNotGrouped();
    if (this.#schema.on === 'JSON') this.load('$', '$');
    else this.#wholeHash ??= this.#input({ kind: 'hash' });
  }

  /** The key and the fields of the schema need no LOAD. */
  property(name: ByteKey): Property {
    let property = this.#properties.get(name);
    if (property !== undefined) return property;
    if (this.#isGrouped)
      throw new CommandError(`Property \`${excerpt(name)}\` not loaded nor in pipeline`);
    if (name !== KEY_PROPERTY && this.#wholeHash === null && !fieldNamed(this.#schema, name))
      throw new CommandError(`Property \`${excerpt(name)}\` not loaded nor in schema`);
    property = this.#loaded(name);
    this.#properties.set(name, property);
    return property;
  }

  /** Like `property`, but has the tags of a JSON array as a list, where LOAD returns the array's text. */
  allValues(name: ByteKey): Property {
    const property = this.property(name);
    const { field } = property;
    if (!property.isJson || field?.type !== 'TAG') return property;
    const slot = this.#tagSlots.get(field) ?? this.#input({ kind: 'tag', field });
    this.#tagSlots.set(field, slot);
    return { ...property, slot };
  }

  apply(source: ByteKey, name: ByteKey): void {
    const expression = this.#compile(source);
    this.#properties.set(name, { slot: this.#compute(expression), isStored: false });
  }

  filter(source: ByteKey): void {
    this.#steps.push({ kind: 'row', ...this.#compile(source), slot: null });
  }

  group(keys: ReadonlyMap<ByteKey, Property>, reducers: readonly NamedReducer[]): void {
    this.#steps.push({
      kind: 'group',
      keys: [...keys.values()].map(({ slot }) => slot),
      reducers: reducers.map(({ call }) => call),
    });
    this.#properties = new Map();
    this.#slots = RANK_SLOT + 1;
    this.#wholeHash = null;
    this.#isGrouped = true;
    for (const [name, property] of keys)
      this.#properties.set(name, { ...property, isJson: false, slot: this.#newSlot() });
    for (const { name, picksFrom } of reducers) {
      if (this.#properties.has(name))
        throw new CommandError(`Property \`${excerpt(name)}\` specified more than once`);
      const { isStored = false, field } = picksFrom ?? {};
      this.#properties.set(name, { isStored, field, slot: this.#newSlot() });
    }
  }

  sortKey(name: ByteKey, direction: 1 | -1): SortKey {
    const { slot, field } = this.allValues(name);
    if (!sortsInAnyCase(field)) return { slot, direction };
    return { slot: this.#compute({ computation: caseFolding(slot), reads: [slot] }), direction };
  }

  /** As in Redis, a LIMIT that comes before the SORTBY applies to the sorted rows. */
  sort(keys: readonly SortKey[], max: number | null): void {
    const last = this.#lastSort();
    const limit = last !== undefined && !hasKeys(last) ? last : undefined;
    if (limit !== undefined) this.#steps.splice(this.#steps.indexOf(limit), 1);
    this.#steps.push(sortStep(keys, limit?.offset, limit?.count ?? max ?? Infinity));
  }

  /**
   * A limit joins the last sort, which then keeps only a few rows. It replaces that sort's MAX, as in
   * Redis. If a filter stands between the two, the limit must count only the rows that pass it. A sort
   * without MAX then moves behind the filter.
   */
  limit(offset: number, count: number): void {
    const steps = this.#steps;
    const last = this.#lastSort();
    const index = last === undefined ? steps.length : steps.indexOf(last);
    const isFiltered = steps.slice(index).some(isFilter);
    if (last === undefined || (isFiltered && last.count !== Infinity))
      steps.push(sortStep([], offset, count));
    else {
      steps.splice(index, 1);
      steps.splice(isFiltered ? steps.length : index, 0, { ...last, offset, count });
    }
  }

  /** @param hasCursor - A cursor is for many rows, so its sort has no default limit. */
  finish(
    hasCursor: boolean,
  ): Pick<Aggregation, 'inputs' | 'shardSteps' | 'mergeStep' | 'finalSteps' | 'outputs'> {
    const steps = this.#steps;
    if (!hasCursor && this.#lastSort()?.count === Infinity) this.limit(0, DEFAULT_SORTED_ROWS);
    if (steps.every(({ kind }) => kind === 'row')) steps.push(sortStep([]));
    const index = steps.findIndex(({ kind }) => kind !== 'row');
    const outputs: Output[] = [];
    for (const [name, property] of this.#properties) outputs.push({ ...property, name });
    if (this.#wholeHash !== null)
      outputs.push({ name: null, slot: this.#wholeHash, isStored: true });
    return {
      inputs: this.#inputs,
      shardSteps: steps.slice(0, index) as RowStep[],
      mergeStep: steps[index] as Aggregation['mergeStep'],
      finalSteps: steps.slice(index + 1),
      outputs,
    };
  }

  /** The last SORTBY or LIMIT, unless a GROUPBY follows it. */
  #lastSort(): SortStep | undefined {
    const step = this.#steps.findLast(({ kind }) => kind !== 'row');
    return step?.kind === 'sort' && !step.isKnn ? step : undefined;
  }

  #checkNotGrouped(): void {
    if (this.#isGrouped) throw new CommandError('LOAD cannot be applied after GROUPBY');
  }

  #newSlot(): number {
    if (this.#slots > MAX_PROPERTIES) throw queryTooLarge(MAX_PROPERTIES, 'properties');
    return this.#slots++;
  }

  #input(source: Source): number {
    const slot = this.#newSlot();
    this.#inputs.push({ slot, source });
    return slot;
  }

  #addInput(name: ByteKey, source: Source): void {
    const property = { slot: this.#input(source), isStored: false };
    this.#properties.set(name, property);
    this.#fromQuery.set(name, property);
  }

  /** A column cannot tell a JSON array from its only element, or `true` from `"true"`. */
  #loaded(identifier: ByteKey): Property {
    const { fields, on } = this.#schema;
    const field =
      loadedField(this.#schema, identifier) ??
      fields.find((each) => each.identifier === identifier);
    let source: Source = { kind: 'stored', identifier };
    if (identifier === KEY_PROPERTY) source = { kind: 'key' };
    else if (field?.type === 'NUMERIC') source = { kind: 'number', field };
    else if (field?.type === 'TAG' && on === 'HASH') source = { kind: 'tag', field };
    return { slot: this.#input(source), isStored: true, isJson: on === 'JSON', field };
  }

  #compile(source: ByteKey): Pick<RowStep, 'computation' | 'reads'> {
    const reads: number[] = [];
    const slotOf = (name: ByteKey): number => {
      const { slot } = this.property(name);
      reads.push(slot);
      return slot;
    };
    const arraySlotOf = (name: ByteKey): number | null => {
      const { slot, field, isJson } = this.allValues(name);
      if (!isJson || (field?.type !== 'TAG' && field?.type !== 'NUMERIC')) return null;
      reads.push(slot);
      return slot;
    };
    const scope = { slotOf, arraySlotOf, parameters: this.#parameters };
    return { computation: new Expression(source, scope), reads };
  }

  #compute(step: Pick<RowStep, 'computation' | 'reads'>): number {
    const slot = this.#newSlot();
    this.#steps.push({ kind: 'row', ...step, slot });
    return slot;
  }
}
