/**
 * A run consists of numbered streams of blocks, and a header that lists every block with its checksum.
 * A block that is lost, or left over from another run, therefore cannot go unnoticed.
 */

import type { ByteKey } from '../../../../common/bytes.js';
import { bytes, decode, double, encode, list, oneOf, struct, text, uint } from '../../../layout.js';
import type { BlockSummary, ColumnValues } from './types.js';

/** A column's number is also that of its stream. */
export const STREAMS = {
  /** A sorted table of the keys. An entry's position is its document's number. */
  documents: 2048,
  /** A sorted table of the terms. */
  terms: 2049,
  /**
   * For each term and document, a varint of twice the distance from the previous document. It is odd if a
   * frequency other than 1 follows.
   */
  postings: 2050,
  /** For each posting, a varint per position with the distance from the previous one. */
  positions: 2051,
  /** These two are stored with a run, but its header does not list them. */
  header: 2052,
  deletions: 2053,
} as const;

/** The last number of an entry in the stream `documents`. */
export const DOCUMENT_STATUS = { indexed: 0, failed: 1, excluded: 2 } as const;

/** Where a writer ends its blocks. Readers need only the header. */
export interface BlockLimits {
  /** The most documents in a block of a column. */
  readonly columnDocuments: number;
  /** The most keys or terms in a block of a table. */
  readonly tableEntries: number;
  /** The size of a block of postings or positions. Other blocks also end at a multiple of it. */
  readonly pageBytes: number;
}

export const DEFAULT_BLOCK_LIMITS: BlockLimits = {
  columnDocuments: 2048,
  tableEntries: 128,
  pageBytes: 16 * 1024,
};

/** A table's header keeps this much of the first name in each block. */
export const MAX_FENCE_BYTES = 256;

/** `start` and `end` count documents in a column, entries in a table, and otherwise bytes. */
export interface BlockInfo extends BlockSummary {
  readonly crc: number;
  /** In a table, the block's first name, cut off at `MAX_FENCE_BYTES`. */
  readonly fence: ByteKey;
}

export interface StreamInfo {
  readonly stream: number;
  readonly kind: ColumnValues['kind'] | 'table' | 'bytes';
  readonly blocks: readonly BlockInfo[];
}

export interface RunHeader {
  /** The number of documents. At least 1. */
  readonly size: number;
  /** The size of all blocks, and of the filter. */
  readonly bytes: number;
  readonly postings: number;
  readonly minRevision: number;
  readonly pageBytes: number;
  /** A Bloom filter of the keys. */
  readonly keyFilter: Uint8Array;
  /** Only those that have blocks. */
  readonly streams: readonly StreamInfo[];
}

const BLOCK = struct<BlockInfo>({
  start: uint(),
  end: uint(),
  min: double,
  max: double,
  crc: uint(),
  fence: text,
});

const HEADER = struct<RunHeader>({
  size: uint(),
  bytes: uint(),
  postings: uint(),
  minRevision: uint(),
  pageBytes: uint(),
  keyFilter: bytes,
  streams: list(
    struct<StreamInfo>({
      stream: uint(),
      kind: oneOf('kind of stream', ['numbers', 'strings', 'blob', 'table', 'bytes']),
      blocks: list(BLOCK),
    }),
  ),
});

export const encodeHeader = (header: RunHeader): Buffer => encode(HEADER, header);
export const decodeHeader = (payload: Uint8Array): RunHeader => decode(HEADER, payload);
