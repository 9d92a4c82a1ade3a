/** Reads the columns of some of a run's documents. The documents ascend, so each block is read once. */

import { partitionPoint } from '../../../common/binary-search.js';
import type { ByteKey } from '../../../common/bytes.js';
import type { Run } from '../../../storage/store/index/run/run.js';
import type {
  BlockBounds,
  MaybePromise,
  NumberBlock,
  StringBlock,
} from '../../../storage/store/index/run/types.js';
import type { Strings } from './collector.js';
import { type Task, wait } from './task.js';

/** @param visit - Receives the positions in `docs` of the block's documents. */
export function* forEachBlock<Block extends BlockBounds>(
  docs: Uint32Array,
  read: (doc: number) => MaybePromise<Block>,
  visit: (block: Block, from: number, to: number) => Task | undefined,
): Task {
  for (let from = 0; from < docs.length;) {
    const block = yield* wait(read(docs[from]!));
    const to = partitionPoint(docs.length, (i) => docs[i]! < block.end);
    const rest = visit(block, from, to);
    if (rest !== undefined) yield* rest;
    from = to;
    yield;
  }
}

/** Writes each document's first number to `out`, or NaN, and returns `out`. */
export function* firstNumbers(
  run: Run,
  column: number,
  docs: Uint32Array,
  out: Float64Array = new Float64Array(docs.length),
): Task<Float64Array> {
  yield* forEachBlock(
    docs,
    (doc) => run.numbers(column, doc),
    (block, from, to) => void copyFirstNumbers(block, docs, from, to, out),
  );
  return out;
}

function copyFirstNumbers(
  { start, offsets, values }: NumberBlock,
  docs: Uint32Array,
  from: number,
  to: number,
  out: Float64Array,
): void {
  if (offsets === null) for (let i = from; i < to; i++) out[i] = values[docs[i]! - start]!;
  else {
    for (let i = from; i < to; i++) {
      const first = offsets[docs[i]! - start]!;
      out[i] = first < offsets[docs[i]! - start + 1]! ? values[first]! : NaN;
    }
  }
}

/** Returns a document's numbers. */
export function numbersOf({ start, offsets, values }: NumberBlock, doc: number): Float64Array {
  const at = doc - start;
  if (offsets !== null) return values.subarray(offsets[at], offsets[at + 1]);
  return values.subarray(at, Number.isNaN(values[at]) ? at : at + 1);
}

/** Returns the numbers of each document that has several, by its position in `docs`. */
export function* severalNumbers(
  run: Run,
  column: number,
  docs: Uint32Array,
): Task<Map<number, Float64Array>> {
  const arrays = new Map<number, Float64Array>();
  const addBlock = (block: NumberBlock, from: number, to: number): undefined => {
    for (let i = from; block.offsets !== null && i < to; i++) {
      const values = numbersOf(block, docs[i]!);
      if (values.length > 1) arrays.set(i, values);
    }
  };
  yield* forEachBlock(docs, (doc) => run.numbers(column, doc), addBlock);
  return arrays;
}

/** Returns the position in the block's dictionary of a document's first string, or -1. */
export function firstOrdinal({ start, offsets, ordinals }: StringBlock, doc: number): number {
  const at = doc - start;
  if (offsets === null) return ordinals[at]!;
  return offsets[at]! < offsets[at + 1]! ? ordinals[offsets[at]!]! : -1;
}

/** Returns all strings of the documents, with one dictionary for all of their blocks. */
export function* allStrings(run: Run, column: number, docs: Uint32Array): Task<Strings> {
  const codes = new Map<ByteKey, number>();
  const offsets = new Uint32Array(docs.length + 1);
  let ordinals = new Uint32Array(docs.length);
  const addBlock = (block: StringBlock, from: number, to: number): undefined => {
    const needed = offsets[from]! + (block.offsets === null ? to - from : block.ordinals.length);
    if (needed > ordinals.length) {
      const larger = new Uint32Array(2 * needed);
      larger.set(ordinals);
      ordinals = larger;
    }
    copyStrings(block, docs, from, to, codes, { ordinals, offsets });
  };
  yield* forEachBlock(docs, (doc) => run.strings(column, doc), addBlock);
  return { dictionary: [...codes.keys()], ordinals: ordinals.subarray(0, offsets.at(-1)), offsets };
}

/** @param codes - The positions of the strings in the shared dictionary. It adds the new ones. */
function copyStrings(
  { start, dictionary, offsets, ordinals }: StringBlock,
  docs: Uint32Array,
  from: number,
  to: number,
  codes: Map<ByteKey, number>,
  out: Omit<Strings, 'dictionary'>,
): void {
  const blockCodes = new Int32Array(dictionary.length).fill(-1);
  let count = out.offsets[from]!;
  for (let i = from; i < to; i++) {
    const at = docs[i]! - start;
    const end = offsets === null ? at + 1 : offsets[at + 1]!;
    for (let value = offsets === null ? at : offsets[at]!; value < end; value++) {
      const ordinal = ordinals[value]!;
      if (ordinal === -1) continue;
      if (blockCodes[ordinal] === -1) {
        const code = codes.get(dictionary[ordinal]!) ?? codes.size;
        if (code === codes.size) codes.set(dictionary[ordinal]!, code);
        blockCodes[ordinal] = code;
      }
      out.ordinals[count++] = blockCodes[ordinal]!;
    }
    out.offsets[i + 1] = count;
  }
}
