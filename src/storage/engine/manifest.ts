/**
 * Parses a LevelDB manifest to list the live SSTables (`db/log_format.h`, `db/version_edit.cc`).
 * Like LevelDB, it ignores a truncated final record. Any other anomaly yields null, because the
 * result is used to delete files.
 */

import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { ByteReader, MalformedRecord } from '../../rpc/codec/byte-codec.js';

/** Records are split into fragments that never cross a block boundary. */
const BLOCK_BYTES = 32 * 1024;
/** Checksum, length, kind. */
const FRAGMENT_HEADER_BYTES = 7;
const FRAGMENT = { full: 1, first: 2, middle: 3, last: 4 } as const;

/** Returns the file numbers of the live SSTables, or null if the manifest cannot be parsed. */
export function liveTables(manifest: Buffer): ReadonlySet<number> | null {
  const live = new Set<number>();
  try {
    for (const record of readRecords(manifest)) applyEdit(record, live);
    return live;
  } catch (error) {
    if (error instanceof MalformedRecord) return null;
    throw error;
  }
}

function* readRecords(file: Buffer): Iterable<Buffer> {
  let partial: Buffer[] | null = null;
  for (let offset = 0; offset < file.length; ) {
    const left = BLOCK_BYTES - (offset % BLOCK_BYTES);
    if (left < FRAGMENT_HEADER_BYTES) {
      offset += left;
      continue;
    }
    const end =
      offset +
      FRAGMENT_HEADER_BYTES +
      (offset + FRAGMENT_HEADER_BYTES > file.length ? 0 : file.readUInt16LE(offset + 4));
    // The writer crashed in the middle of this record.
    if (end > file.length) return;
    if (end - offset > left) throw new MalformedRecord('fragment crosses a block boundary');
    const kind = file[offset + 6];
    if (crc32c(file.subarray(offset + 6, end)) !== unmaskCrc(file.readUInt32LE(offset))) {
      throw new MalformedRecord('checksum mismatch');
    }
    const bytes = file.subarray(offset + FRAGMENT_HEADER_BYTES, end);
    offset = end;
    const begins = kind === FRAGMENT.full || kind === FRAGMENT.first;
    if (begins !== (partial === null)) throw new MalformedRecord('fragments are out of order');
    const fragments: Buffer[] = [...(partial ?? []), bytes];
    if (kind === FRAGMENT.first || kind === FRAGMENT.middle) partial = fragments;
    else if (kind === FRAGMENT.full || kind === FRAGMENT.last) {
      partial = null;
      yield Buffer.concat(fragments);
    } else throw new MalformedRecord(`unknown fragment type ${kind}`);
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

function crc32c(bytes: Buffer): number {
  let crc = 0xffff_ffff;
  for (const byte of bytes) crc = (CRC_TABLE[(crc ^ byte) & 255] as number) ^ (crc >>> 8);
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
  const live = liveTables(readFileSync(join(dir, current.trim())));
  if (live === null) return 0;
  const names = readdirSync(dir);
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
