/** Resume tokens. A token is the complete state of a watcher, and names no node or shard. */

import { ByteReader, ByteWriter } from '../../common/byte-codec.js';
import { fromByteKey } from '../../common/bytes.js';
import { crc32 } from '../../common/checksum.js';
import { RkvError } from '../../common/errors.js';
import type { Progress } from '../../kv/watch/query.js';
import { type SelectorId, selectorBuckets } from '../../kv/watch/selector.js';
import type { BucketRange } from '../../shard/descriptor.js';

export interface Cursor extends BucketRange, Progress {}

export interface WatchState {
  /** The log time at which the watch began. A newer registration is not the one it relies on. */
  readonly registeredAt: number;
  /** Whether `synced` is still to be sent. */
  isSyncing: boolean;
  /** Cover the selector's buckets in ascending order. */
  cursors: Cursor[];
}

/** The first byte. It also keeps a token from starting with a dash, like a command-line flag. */
const VERSION = 1;
const CHECKSUM_BYTES = 4;
/** Fits a position in every bucket and a few of the longest keys. Each message repeats its token. */
const MAX_TOKEN_LENGTH = 192 * 1024;

const out = new ByteWriter();

const invalid = (problem = 'is malformed'): RkvError =>
  new RkvError('WATCH_TOKEN_INVALID', `the resume token ${problem}`);

/** Encodes and decodes the tokens of one selector in one cluster. */
export class TokenCodec {
  readonly #clusterHash: number;
  readonly #selectorHash: number;
  readonly #buckets: BucketRange;

  constructor(clusterId: string, selector: SelectorId) {
    this.#clusterHash = crc32(Buffer.from(clusterId));
    this.#selectorHash = crc32(fromByteKey(selector));
    this.#buckets = selectorBuckets(selector);
  }

  encode({ registeredAt, isSyncing, cursors }: WatchState): string {
    out.reset();
    out.byte(VERSION);
    out.varint(this.#clusterHash);
    out.varint(this.#selectorHash);
    out.varint(registeredAt);
    out.flag(isSyncing);
    for (const { last, position, scanFrom } of cursors) {
      out.byte(last);
      out.varint(position.revision);
      out.varint(position.offset);
      if (!isSyncing) continue;
      out.flag(scanFrom !== null);
      if (scanFrom !== null) out.text(scanFrom);
    }
    const end = out.advance(CHECKSUM_BYTES);
    const bytes = out.finish();
    bytes.writeUInt32BE(crc32(bytes.subarray(0, end)), end);
    return bytes.toString('base64url');
  }

  /** @throws {RkvError} `WATCH_TOKEN_INVALID` or `WATCH_TOKEN_FOREIGN`. */
  decode(token: string): WatchState {
    if (token.length > MAX_TOKEN_LENGTH) throw invalid();
    const bytes = Buffer.from(token, 'base64url');
    const end = bytes.length - CHECKSUM_BYTES;
    if (end < 1 || bytes.toString('base64url') !== token) throw invalid();
    if (bytes[0] !== VERSION) {
      const formats = `it has format ${bytes[0]}, but this rkv only reads format ${VERSION}`;
      throw invalid(`is malformed or from another release: ${formats}`);
    }
    if (bytes.readUInt32BE(end) !== crc32(bytes.subarray(0, end))) throw invalid();
    try {
      return this.#read(new ByteReader(bytes.subarray(1, end)));
    } catch (error) {
      throw error instanceof RkvError && error.code === 'CORRUPT' ? invalid() : error;
    }
  }

  #read(reader: ByteReader): WatchState {
    if (reader.varint() !== this.#clusterHash)
      throw new RkvError('WATCH_TOKEN_FOREIGN', 'the resume token is from another cluster');
    if (reader.varint() !== this.#selectorHash)
      throw invalid('belongs to a watch of another key, prefix or database');
    const registeredAt = reader.varint();
    const isSyncing = reader.flag();
    const cursors: Cursor[] = [];
    for (let { first } = this.#buckets; first <= this.#buckets.last;) {
      const last = reader.byte();
      if (last < first || last > this.#buckets.last) throw invalid();
      const position = { revision: reader.varint(), offset: reader.varint() };
      const scanFrom = isSyncing && reader.flag() ? reader.text() : null;
      cursors.push({ first, last, position, scanFrom });
      first = last + 1;
    }
    reader.end();
    return { registeredAt, isSyncing, cursors };
  }
}
