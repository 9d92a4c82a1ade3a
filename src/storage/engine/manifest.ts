/**
 * Parses a LevelDB manifest to list the live SSTables (`db/log_format.h`, `db/version_edit.cc`).
 * Like LevelDB, it ignores a truncated final record. Any other anomaly yields null, because the
 * result is used to delete files.
 */

/** Records are split into fragments that never cross a block boundary. */
const BLOCK_BYTES = 32 * 1024;
/** Checksum, length, kind. */
const PIECE_HEADER = 7;
const PIECE = { whole: 1, first: 2, middle: 3, last: 4 } as const;

/** The manifest is damaged or was written by a newer LevelDB. */
class Unreadable extends Error {}

/** Returns the file numbers of the live SSTables, or null if the manifest cannot be parsed. */
export function liveTables(manifest: Buffer): ReadonlySet<number> | null {
  const live = new Set<number>();
  try {
    for (const record of recordsOf(manifest)) applyEdit(record, live);
    return live;
  } catch (error) {
    if (error instanceof Unreadable) return null;
    throw error;
  }
}

function* recordsOf(file: Buffer): Iterable<Buffer> {
  let begun: Buffer[] | null = null;
  for (let at = 0; at < file.length; ) {
    const left = BLOCK_BYTES - (at % BLOCK_BYTES);
    if (left < PIECE_HEADER) {
      at += left;
      continue;
    }
    const end =
      at + PIECE_HEADER + (at + PIECE_HEADER > file.length ? 0 : file.readUInt16LE(at + 4));
    // The writer crashed in the middle of this record.
    if (end > file.length) return;
    if (end - at > left) throw new Unreadable('fragment crosses a block boundary');
    const kind = file[at + 6];
    if (crc32c(file.subarray(at + 6, end)) !== unmasked(file.readUInt32LE(at))) {
      throw new Unreadable('checksum mismatch');
    }
    const bytes = file.subarray(at + PIECE_HEADER, end);
    at = end;
    const begins = kind === PIECE.whole || kind === PIECE.first;
    if (begins !== (begun === null)) throw new Unreadable('fragments are out of order');
    const pieces: Buffer[] = [...(begun ?? []), bytes];
    if (kind === PIECE.first || kind === PIECE.middle) begun = pieces;
    else if (kind === PIECE.whole || kind === PIECE.last) {
      begun = null;
      yield Buffer.concat(pieces);
    } else throw new Unreadable(`unknown fragment type ${kind}`);
  }
}

function applyEdit(record: Buffer, live: Set<number>): void {
  const fields = new Fields(record);
  while (!fields.atEnd) {
    const tag = fields.number();
    switch (tag) {
      case 1: // the comparator's name
        fields.skipBytes();
        break;
      case 2: // log number, next file number, last sequence, previous log number
      case 3:
      case 4:
      case 9:
        fields.number();
        break;
      case 5: // compaction pointer: level, key
        fields.number();
        fields.skipBytes();
        break;
      case 6: // deleted table: level, number
        fields.number();
        live.delete(fields.number());
        break;
      case 7: // a new table: level, number, size, first and last key
        fields.number();
        live.add(fields.number());
        fields.number();
        fields.skipBytes();
        fields.skipBytes();
        break;
      default:
        throw new Unreadable(`unknown tag ${tag}`);
    }
  }
}

class Fields {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get atEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  number(): number {
    let value = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = this.#bytes[this.#at++];
      if (byte === undefined) throw new Unreadable('truncated field');
      value += (byte & 127) * factor;
      if (!Number.isSafeInteger(value)) throw new Unreadable('varint is too large');
      if (byte < 128) return value;
    }
  }

  skipBytes(): void {
    const length = this.number();
    this.#at += length;
    if (this.#at > this.#bytes.length) throw new Unreadable('truncated field');
  }
}

/** Lookup table for CRC-32C (Castagnoli), which zlib does not provide. */
const TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc & 1 ? 0x82f63b78 : 0) ^ (crc >>> 1);
  return crc;
});

function crc32c(bytes: Buffer): number {
  let crc = 0xffff_ffff;
  for (const byte of bytes) crc = (TABLE[(crc ^ byte) & 255] as number) ^ (crc >>> 8);
  return (crc ^ 0xffff_ffff) >>> 0;
}

/** Reverses LevelDB's CRC masking (`util/crc32c.h`). */
function unmasked(stored: number): number {
  const turned = (stored - 0xa282ead8) >>> 0;
  return ((turned >>> 17) | (turned << 15)) >>> 0;
}
