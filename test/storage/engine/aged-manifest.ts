/** Makes the manifest of a LevelDB database as long as many compactions would. */
import { appendFileSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { ByteWriter } from '../../../src/common/byte-codec.js';
import { crc32c } from '../../../src/storage/engine/manifest.js';

const BLOCK_BYTES = 32 * 1024;
const HEADER_BYTES = 7;
const TAG = { deletedTable: 6, newTable: 7 };
const FRAGMENT = { full: 1, first: 2, middle: 3, last: 4 };
const LEVEL = 3;
const TABLES_PER_EDIT = 200;
const FIRST_TABLE = 1_000_000;

/** Appends edits that create and delete `tables` tables. Returns the manifest's size in bytes. */
export function ageManifest(dir: string, tables: number): number {
  const path = join(dir, readFileSync(join(dir, 'CURRENT'), 'latin1').trim());
  const key = Buffer.alloc(40, 1);
  const buffer = Buffer.alloc(BLOCK_BYTES);
  for (let first = 0; first < tables + TABLES_PER_EDIT; first += TABLES_PER_EDIT) {
    const edit = new ByteWriter(buffer, 0);
    for (let table = first; table < first + TABLES_PER_EDIT; table++) {
      const number = FIRST_TABLE + table;
      if (first > 0)
        for (const field of [TAG.deletedTable, LEVEL, number - TABLES_PER_EDIT]) edit.varint(field);
      if (first >= tables) continue;
      for (const field of [TAG.newTable, LEVEL, number, 8 << 20]) edit.varint(field);
      key.writeUInt32BE(table);
      edit.bytes(key);
      edit.bytes(key);
    }
    appendRecord(path, buffer.subarray(0, edit.offset));
  }
  return statSync(path).size;
}

/** @see LevelDB's doc/log_format.md */
function appendRecord(path: string, record: Buffer): void {
  for (let at = 0, begins = true; at < record.length;) {
    const left = BLOCK_BYTES - (statSync(path).size % BLOCK_BYTES);
    if (left < HEADER_BYTES) {
      appendFileSync(path, Buffer.alloc(left));
      continue;
    }
    const part = record.subarray(at, at + left - HEADER_BYTES);
    at += part.length;
    const fragment = Buffer.concat([Buffer.alloc(HEADER_BYTES), part]);
    fragment.writeUInt16LE(part.length, 4);
    if (at === record.length) fragment[6] = begins ? FRAGMENT.full : FRAGMENT.last;
    else fragment[6] = begins ? FRAGMENT.first : FRAGMENT.middle;
    const crc = crc32c(fragment.subarray(6));
    fragment.writeUInt32LE((((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0);
    appendFileSync(path, fragment);
    begins = false;
  }
}
