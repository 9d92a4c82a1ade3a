/**
 * Writes some documents of several runs as one run, without analyzing them again. It streams: besides
 * five bytes per document, it holds one block of each input, and the postings of one term.
 */

import { assert } from '../../../../common/assert.js';
import type { ByteKey } from '../../../../common/bytes.js';
import { countBits, hasBit } from './bitmap.js';
import type { TableBlock } from './block-codec.js';
import { type ByteCursor, MAX_VARINT_BYTES } from './byte-cursor.js';
import { type BlockLimits, type RunHeader, STREAMS } from './header.js';
import { documentAt, type Run, termAt } from './run.js';
import type { Bitmap, BlobBlock, ColumnValues, NumberBlock, StringBlock } from './types.js';
import { type BlockSink, type ColumnWriter, RunWriter } from './writer.js';

export interface MergeInput {
  readonly run: Run;
  /** The documents to keep. No two inputs may keep the same key, and some input must keep one. */
  readonly kept: Bitmap;
}

export interface MergeResult {
  readonly header: RunHeader;
  /** For each input, the new number of each document, or -1. */
  readonly numbers: readonly Int32Array[];
}

/** Yields wherever its caller may pause it, or take the blocks that it has written. */
export type Merging<T = void> = AsyncGenerator<void, T, undefined>;

/** A unit is about the work of copying one posting. A step has this many for each byte of a page. */
const UNITS_PER_PAGE_BYTE = 1 / 2;
const ENTRY_UNITS = 8;
const BYTES_PER_UNIT = 16;

/** Goes through the entries of a table. */
class TableCursor {
  block: TableBlock = { start: 0, end: 0, names: [], fields: [] };
  at = 0;
  readonly #run: Run;
  readonly #stream: number;
  #nextBlock = 0;

  constructor(run: Run, stream: number) {
    this.#run = run;
    this.#stream = stream;
  }

  /** Undefined at the end of a block. If it still is after `nextBlock`, the table has ended. */
  get name(): ByteKey | undefined {
    return this.block.names[this.at];
  }

  async nextBlock(): Promise<void> {
    if (this.#nextBlock === this.#run.blocks(this.#stream).length) return;
    this.block = await this.#run.table(this.#stream, this.#nextBlock++);
    this.at = 0;
  }
}

/** Goes through all postings of one input, term by term. */
class PostingCursor {
  readonly terms: TableCursor;
  readonly postings: ByteCursor;
  readonly positions: ByteCursor;
  /** The new number of the current posting's document, or -1. */
  doc = 0;
  frequency = 0;
  hasPositions = false;
  readonly #numbers: Int32Array;
  #oldDoc = 0;
  #left = 0;

  constructor(run: Run, numbers: Int32Array) {
    this.terms = new TableCursor(run, STREAMS.terms);
    this.postings = run.cursor(STREAMS.postings);
    this.positions = run.cursor(STREAMS.positions);
    this.#numbers = numbers;
  }

  /** Moves to the first of `count` postings, which must have been loaded. */
  start(count: number): void {
    this.#oldDoc = 0;
    this.#left = count;
    this.next();
  }

  /** Returns false at the end of the term. */
  next(): boolean {
    if (this.#left-- === 0) return false;
    const code = this.postings.varint();
    this.#oldDoc += code >>> 1;
    this.doc = this.#numbers[this.#oldDoc]!;
    this.frequency = (code & 1) === 0 ? 1 : this.postings.varint();
    return true;
  }
}

/** Returns the position of the cursor with the smallest name, or -1 if all have ended. */
function smallest(cursors: readonly TableCursor[]): number {
  let best = -1;
  for (let i = 0; i < cursors.length; i++) {
    const { name } = cursors[i]!;
    if (name !== undefined && (best < 0 || name < cursors[best]!.name!)) best = i;
  }
  return best;
}

export async function* mergeRuns(
  inputs: readonly MergeInput[],
  sink: BlockSink,
  limits: BlockLimits,
): Merging<MergeResult> {
  const size = inputs.reduce((sum, { kept }) => sum + countBits(kept), 0);
  assert(size > 0, 'a run must have a document');
  const merger = new Merger(inputs, new RunWriter(size, sink, limits), limits);
  yield* merger.mergeDocuments();
  yield* merger.mergeTerms();
  const columns = new Map<number, ColumnValues['kind']>();
  for (const { stream, kind } of inputs.flatMap(({ run }) => run.header.streams))
    if (kind !== 'table' && kind !== 'bytes') columns.set(stream, kind);
  for (const [column, kind] of columns) yield* merger.mergeColumn(column, kind);
  return { header: merger.writer.finish(), numbers: merger.numbers };
}

class Merger {
  readonly writer: RunWriter;
  readonly numbers: Int32Array[];
  readonly #runs: readonly Run[];
  readonly #kept: readonly Bitmap[];
  /** The input of each new document. */
  readonly #sources: Uint8Array;
  readonly #unitsPerStep: number;
  #size = 0;
  #units = 0;

  constructor(inputs: readonly MergeInput[], writer: RunWriter, { pageBytes }: BlockLimits) {
    this.writer = writer;
    this.#unitsPerStep = UNITS_PER_PAGE_BYTE * pageBytes;
    this.#runs = inputs.map(({ run }) => run.uncached());
    this.#kept = inputs.map(({ kept }) => kept);
    this.numbers = inputs.map(({ run }) => new Int32Array(run.size).fill(-1));
    this.#sources = new Uint8Array(inputs.reduce((sum, { run }) => sum + run.size, 0));
  }

  /** Counts work, and returns true if it is time to yield. */
  #spend(units: number): boolean {
    this.#units += units;
    if (this.#units < this.#unitsPerStep) return false;
    this.#units = 0;
    return true;
  }

  async *mergeDocuments(): Merging {
    const cursors = this.#runs.map((run) => new TableCursor(run, STREAMS.documents));
    for (const cursor of cursors) await cursor.nextBlock();
    for (let input = smallest(cursors); input >= 0; input = smallest(cursors)) {
      const cursor = cursors[input]!;
      const doc = cursor.block.start + cursor.at;
      const { key, bucket, revision, crc, status } = documentAt(cursor.block, cursor.at++);
      if (hasBit(this.#kept[input]!, doc)) {
        this.writer.addDocument(key, bucket, revision, crc, status);
        this.#sources[this.#size] = input;
        this.numbers[input]![doc] = this.#size++;
      }
      if (cursor.name === undefined) await cursor.nextBlock();
      if (this.#spend(ENTRY_UNITS + key.length / BYTES_PER_UNIT)) yield;
    }
  }

  async *mergeTerms(): Merging {
    const all = this.#runs.map((run, input) => new PostingCursor(run, this.numbers[input]!));
    const tables = all.map(({ terms }) => terms);
    for (const table of tables) await table.nextBlock();
    const active: PostingCursor[] = [];
    for (let first = smallest(tables); first >= 0; first = smallest(tables)) {
      const term = tables[first]!.name!;
      for (const cursor of all) {
        const { terms } = cursor;
        if (terms.name !== term) continue;
        const { count, postingsBytes, positionsBytes } = termAt(terms.block, terms.at++);
        const loading = cursor.postings.ensure(postingsBytes);
        if (loading !== undefined) await loading;
        if (terms.name === undefined) await terms.nextBlock();
        cursor.hasPositions = positionsBytes > 0;
        cursor.start(count);
        active.push(cursor);
      }
      while (active.length > 0) {
        const loading = this.#copyPostings(active);
        if (loading !== undefined) await loading;
        if (this.#spend(0)) yield;
      }
      this.writer.endTerm(term);
      if (this.#spend(2 * ENTRY_UNITS + term.length / BYTES_PER_UNIT)) yield;
    }
  }

  /** Removes the cursors that reach the end of their term. Returns early to yield, or to load a page. */
  #copyPostings(active: PostingCursor[]): Promise<void> | undefined {
    const { writer } = this;
    const out = writer.positions;
    while (active.length > 0 && this.#units < this.#unitsPerStep) {
      let best = 0;
      for (let i = 1; i < active.length; i++) if (active[i]!.doc < active[best]!.doc) best = i;
      const cursor = active[best]!;
      const { doc, frequency, positions } = cursor;
      if (cursor.hasPositions) {
        const loading = positions.ensure(MAX_VARINT_BYTES * frequency);
        if (loading instanceof Promise) return loading;
        const from = positions.offset;
        positions.skipVarints(frequency);
        const length = doc < 0 ? 0 : positions.offset - from;
        const at = out.advance(length);
        for (let i = 0; i < length; i++) out.buffer[at + i] = positions.buffer[from + i]!;
      }
      if (doc >= 0) writer.addPosting(doc, frequency);
      this.#units += 1 + (frequency >>> 3);
      if (cursor.next()) continue;
      active[best] = active.at(-1)!;
      active.pop();
    }
    return undefined;
  }

  async *mergeColumn(column: number, kind: ColumnValues['kind']): Merging {
    const writer = this.writer.startColumn(column, kind);
    const blocks: (ColumnBlock | undefined)[] = this.#runs.map(() => undefined);
    const oldDocs = new Uint32Array(blocks.length);
    for (let doc = 0; doc < this.#size; doc++) {
      const input = this.#sources[doc]!;
      const numbers = this.numbers[input]!;
      let old = oldDocs[input]!;
      while (numbers[old] !== doc) old++;
      oldDocs[input] = old;
      let block = blocks[input];
      if (block === undefined || old >= block.end) {
        block = await this.#runs[input]![COLUMN_READERS[kind]](column, old);
        blocks[input] = block;
      }
      copyValues(block, old - block.start, writer);
      if (this.#spend(2 + writer.endDocument() / BYTES_PER_UNIT)) yield;
    }
  }
}

type ColumnBlock = NumberBlock | StringBlock | BlobBlock;

const COLUMN_READERS = { numbers: 'numbers', strings: 'strings', blob: 'blobs' } as const;

function copyValues(block: ColumnBlock, i: number, writer: ColumnWriter): void {
  const { offsets } = block;
  const from = offsets === null ? i : offsets[i]!;
  const to = offsets === null ? i + 1 : offsets[i + 1]!;
  if ('bytes' in block) writer.setBlob(block.bytes.subarray(from, to));
  else if ('values' in block) {
    for (let at = from; at < to; at++)
      if (!Number.isNaN(block.values[at])) writer.addNumber(block.values[at]!);
  } else {
    for (let at = from; at < to; at++)
      if (block.ordinals[at]! >= 0) writer.addString(block.dictionary[block.ordinals[at]!]!);
  }
}
