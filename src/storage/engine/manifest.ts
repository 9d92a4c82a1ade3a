/**
 * Parses a LevelDB manifest to list the live SSTables (`db/log_format.h`, `db/version_edit.cc`).
 * Like LevelDB, it ignores a truncated final record. Any other anomaly yields null, because the
 * result is used to delete files.
 */

import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
} from 'node:fs';
import { join } from 'node:path';
import { ByteReader, MalformedRecord } from '../../common/byte-codec.js';

/** Records are split into fragments that never cross a block boundary. */
const BLOCK_BYTES = 32 * 1024;
/** Checksum, length, kind. */
const FRAGMENT_HEADER_BYTES = 7;
const FRAGMENT = { full: 1, first: 2, middle: 3, last: 4 } as const;

/** Exceeds a block, so that every read completes a fragment. Takes a few milliseconds to parse. */
export const MANIFEST_READ_BYTES = 2 * BLOCK_BYTES;

/** Parses a manifest incrementally, since it grows for as long as the database is open. */
export class ManifestParser {
  /** The position in the file of the first fragment that has not been parsed. */
  offset = 0;
  /** The file numbers of the live SSTables as of `offset`, or null if the manifest cannot be parsed. */
  liveTables: Set<number> | null = new Set();
  /** The fragments of an incomplete record. */
  #fragments: Buffer[] = [];

  /** Parses the complete fragments in `bytes`, which were read at `offset`. */
  parse(bytes: Buffer): void {
    if (this.liveTables === null) return;
    try {
      for (const record of this.#readRecords(bytes)) applyEdit(record, this.liveTables);
    } catch (error) {
      if (!(error instanceof MalformedRecord)) throw error;
      this.liveTables = null;
    }
  }

  *#readRecords(bytes: Buffer): Iterable<Buffer> {
    const start = this.offset;
    for (let at = 0; at + FRAGMENT_HEADER_BYTES <= bytes.length; at = this.offset - start) {
      const left = BLOCK_BYTES - (this.offset % BLOCK_BYTES);
      if (left < FRAGMENT_HEADER_BYTES) {
        this.offset += left;
        continue;
      }
      const end = at + FRAGMENT_HEADER_BYTES + bytes.readUInt16LE(at + 4);
      if (end - at > left) throw new MalformedRecord('fragment crosses a block boundary');
      // The rest is in the next read, unless the writer crashed in the middle of this record.
      if (end > bytes.length) return;
      if (crc32c(bytes.subarray(at + 6, end)) !== unmaskCrc(bytes.readUInt32LE(at)))
        throw new MalformedRecord('checksum mismatch');
      this.offset = start + end;
      const kind = bytes[at + 6];
      const begins = kind === FRAGMENT.full || kind === FRAGMENT.first;
      if (begins !== (this.#fragments.length === 0))
        throw new MalformedRecord('fragments are out of order');
      // Copied, because the caller may reuse its buffer.
      this.#fragments.push(Buffer.from(bytes.subarray(at + FRAGMENT_HEADER_BYTES, end)));
      if (kind === FRAGMENT.full || kind === FRAGMENT.last)
        yield Buffer.concat(this.#fragments.splice(0));
      else if (kind !== FRAGMENT.first && kind !== FRAGMENT.middle)
        throw new MalformedRecord(`unknown fragment type ${kind}`);
    }
  }
}

function readLiveTables(path: string): ReadonlySet<number> | null {
  const parser = new ManifestParser();
  const buffer = Buffer.allocUnsafe(MANIFEST_READ_BYTES);
  const fd = openSync(path, 'r');
  try {
    const { size } = fstatSync(fd);
    for (let end = 0; end < size && parser.liveTables !== null;) {
      const length = Math.min(buffer.length, size - parser.offset);
      if (readSync(fd, buffer, 0, length, parser.offset) < length) return null;
      end = parser.offset + length;
      parser.parse(buffer.subarray(0, length));
    }
    return parser.liveTables;
  } finally {
    closeSync(fd);
  }
}

const TAG = { deletedTable: 6, newTable: 7 };
/** The types of the fields that follow each tag of a version edit. */
const EDIT_FIELDS: Readonly<Record<number, readonly ('varint' | 'bytes')[]>> = {
  1: ['bytes'], // the comparator's name
  2: ['varint'], // log number
  3: ['varint'], // next file number
  4: ['varint'], // last sequence
  5: ['varint', 'bytes'], // compaction pointer: level, key
  [TAG.deletedTable]: ['varint', 'varint'], // level, number
  [TAG.newTable]: ['varint', 'varint', 'varint', 'bytes', 'bytes'], // level, number, size, key range
  9: ['varint'], // previous log number
};

function applyEdit(record: Buffer, live: Set<number>): void {
  const reader = new ByteReader(record);
  while (reader.remaining > 0) {
    const tag = reader.varint();
    const fields = EDIT_FIELDS[tag]?.map((type) => reader[type]());
    if (fields === undefined) throw new MalformedRecord(`unknown tag ${tag}`);
    if (tag === TAG.deletedTable) live.delete(fields[1] as number);
    if (tag === TAG.newTable) live.add(fields[1] as number);
  }
}

/** Lookup table for CRC-32C (Castagnoli), which zlib does not provide. */
const CRC_TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc & 1 ? 0x82f63b78 : 0) ^ (crc >>> 1);
  return crc;
});

export function crc32c(bytes: Buffer): number {
  let crc = 0xffff_ffff;
  for (let i = 0; i < bytes.length; i++) crc = CRC_TABLE[(crc ^ bytes[i]!) & 255]! ^ (crc >>> 8);
  return (crc ^ 0xffff_ffff) >>> 0;
}

/** Reverses LevelDB's CRC masking (`util/crc32c.h`). */
function unmaskCrc(stored: number): number {
  const rotated = (stored - 0xa282ead8) >>> 0;
  return ((rotated >>> 17) | (rotated << 15)) >>> 0;
}

// A compaction that fills the disk leaves SSTables that are not in the manifest. LevelDB deletes
// them on open, but only after writing new files, which fails because the disk is still full.

const TABLE_FILE_NAME = /^(\d+)\.ldb$/;

/**
 * Deletes orphan SSTables and returns their number. Call only right after holding the database
 * lock. It is synchronous to minimize the window in which another process could open the database.
 */
export function deleteOrphanTables(dir: string): number {
  const currentPath = join(dir, 'CURRENT');
  if (!existsSync(currentPath)) return 0;
  const current = readFileSync(currentPath, 'latin1');
  // List first: another process could open the database and add tables while a long manifest is parsed.
  const names = readdirSync(dir);
  const live = readLiveTables(join(dir, current.trim()));
  if (live === null) return 0;
  const tables = new Map(
    names.flatMap((name) => {
      const number = TABLE_FILE_NAME.exec(name)?.[1];
      return number === undefined ? [] : [[Number(number), name] as const];
    }),
  );
  // Do not trust a manifest that lists a missing table.
  if ([...live].some((number) => !tables.has(number))) return 0;
  const orphans = [...tables].filter(([number]) => !live.has(number));
  for (const [, name] of orphans) {
    // Stop if another process has opened the database, which switches to a new manifest.
    if (readFileSync(currentPath, 'latin1') !== current) return 0;
    rmSync(join(dir, name));
  }
  return orphans.length;
}
