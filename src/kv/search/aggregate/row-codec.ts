/**
 * Encodes rows and the states of reducers for another node, or for a cursor. They are kept in chunks,
 * so that neither side has to convert a large result in one step.
 */

import { ByteReader, ByteWriter, MalformedRecord } from '../../../common/byte-codec.js';
import type { Steps } from '../../../common/steps.js';
import { ITEM_UNITS } from '../work.js';
import type { Meter } from './meter.js';
import { isList, type Row, type Value } from './values.js';

const CHUNK_BYTES = 64 * 1024;

const MISSING = 0;
const NULL = 1;
const UNSIGNED = 2;
const DOUBLE = 3;
const LONG_INTEGER = 4;
const STRING = 5;
const LIST = 6;

function writeItem(out: ByteWriter, value: Value | undefined): void {
  if (value === undefined || value === null) out.byte(value === null ? NULL : MISSING);
  else if (isList(value)) {
    out.byte(LIST);
    writeItems(out, value);
  } else if (typeof value !== 'number') {
    out.byte(typeof value === 'string' ? STRING : LONG_INTEGER);
    out.text(String(value));
  } else if (Number.isSafeInteger(value) && value >= 0) {
    out.byte(UNSIGNED);
    out.varint(value);
  } else {
    out.byte(DOUBLE);
    out.double(value);
  }
}

function writeItems(out: ByteWriter, values: Readonly<Row>): void {
  out.varint(values.length);
  for (const value of values) writeItem(out, value);
}

function readItem(reader: ByteReader): Value | undefined {
  switch (reader.byte()) {
    case MISSING:
      return undefined;
    case NULL:
      return null;
    case UNSIGNED:
      return reader.varint();
    case DOUBLE:
      return reader.double();
    case LONG_INTEGER:
      return BigInt(reader.text());
    case STRING:
      return reader.text();
    case LIST:
      return reader.list(readItem) as Value;
    default:
      throw new MalformedRecord('unknown type of value in a row');
  }
}

class RowWriter {
  readonly #out = new ByteWriter();
  readonly #chunks: Uint8Array[] = [];

  /** Returns the size of the encoded row. */
  write(row: Readonly<Row>): number {
    if (this.#out.offset >= CHUNK_BYTES) this.#endChunk();
    const start = this.#out.offset;
    writeItems(this.#out, row);
    return this.#out.offset - start;
  }

  finish(): Uint8Array[] {
    if (this.#out.offset > 0) this.#endChunk();
    return this.#chunks;
  }

  #endChunk(): void {
    this.#chunks.push(this.#out.finish());
    this.#out.reset();
  }
}

/** @param onRow - Receives the size of each row. It may throw. */
export function* writeRows(
  rows: Iterable<Readonly<Row>>,
  meter: Meter,
  onRow: (bytes: number) => void,
): Steps<Uint8Array[]> {
  const writer = new RowWriter();
  for (const row of rows) {
    const bytes = writer.write(row);
    onRow(bytes);
    if (meter.isDue(ITEM_UNITS + 2 * bytes)) yield;
  }
  return writer.finish();
}

export const chunkBytes = (chunks: readonly Uint8Array[]): number =>
  chunks.reduce((sum, chunk) => sum + chunk.length, 0);

export function* readRows(chunks: readonly Uint8Array[]): Generator<Row> {
  for (const chunk of chunks)
    for (const reader = new ByteReader(chunk); reader.remaining > 0;) yield reader.list(readItem);
}

export function encodeRow(row: Readonly<Row>): Uint8Array {
  const out = new ByteWriter();
  writeItems(out, row);
  return out.finish();
}

export const decodeRow = (bytes: Uint8Array): Row => new ByteReader(bytes).list(readItem);
