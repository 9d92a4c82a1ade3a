/**
 * Reads a cluster's keys as of one moment, from the views of a backup.
 *
 * @see docs/internals/export.md
 */

import { type OpenedBackup, RESTORE_PROGRESS_KEY } from '../../api/backup.js';
import { bytesField, formatTimestamp } from '../../api/kv-json.js';
import { MAX_USER_DATABASE, MAX_VALUE_BYTES } from '../../api/limits.js';
import type { Client } from '../../client/client.js';
import { mergeParts } from '../../cluster/backup/backup-stream.js';
import { must } from '../../common/assert.js';
import { asBuffer, fromByteKey, toByteKey } from '../../common/bytes.js';
import { systemClock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { clampTime } from '../../kv/handler/time.js';
import { type Element, JSON_DOCUMENT, STRING, TYPE_NAMES } from '../../kv/handler/txn.js';
import { isFunctionStore, librarySources } from '../../kv/scripting/function-store.js';
import { isCatalog } from '../../kv/search/catalog.js';
import { catalogIndexes } from '../../kv/search/language/index-args.js';
import { encodeString, RdbReader } from '../../kv/types/rdb/rdb-strings.js';
import {
  type BackupChunk,
  type BackupKey,
  compareChunks,
  decodeChunk,
  decodeChunkHeader,
} from '../../rpc/codec/backup-chunk.js';
import { joinSegments, toSegment } from '../../storage/tree/chunks.js';
import type { WholeKey } from '../backup/indexed-backup.js';
import { collectionItems } from '../backup/key-parts.js';
import {
  CHUNK_BYTES,
  type Definitions,
  type Element as Item,
  type KeyRecord,
  lazyChunks,
  toJsonBytes,
} from './records.js';
import { SeekableFile } from './seekable-file.js';
import { pagesToParts } from './types/collection.js';
import type { ValueFields } from './types/value-type.js';

const MAX_STALL_MS = 10_000;

/** The last key of a chunk, which may continue in the next chunk of its bucket. */
class OpenKey {
  /** The position of that next chunk. */
  readonly next: { readonly bucket: number; sequence: number };
  readonly #first: BackupKey;
  /** The chunks that begin with more of the key's elements. */
  #rest: SeekableFile | null = null;

  constructor(first: BackupKey, { bucket, sequence }: BackupChunk) {
    this.#first = first;
    this.next = { bucket, sequence: sequence + 1 };
  }

  append(chunk: Uint8Array): void {
    this.#rest ??= SeekableFile.temporary();
    for (const bytes of encodeString(chunk)) this.#rest.append(bytes);
    this.next.sequence++;
  }

  /** Yields the whole key, and then deletes its temporary file. */
  *finish(): Generator<WholeKey> {
    try {
      yield { ...this.#first, elements: () => this.#elements() };
    } finally {
      this.#rest?.close();
    }
  }

  *#elements(): Generator<Element> {
    yield* this.#first.elements;
    if (this.#rest === null) return;
    for (const reader = new RdbReader(this.#rest); !reader.ended;)
      yield* must(decodeChunk(reader.string()).keys[0], 'a continued key').elements;
  }
}

/**
 * Joins the pieces of the selected keys. A backup interleaves the chunks of several buckets, so the pieces
 * of a large key are not adjacent. A key is valid only until the next one is requested.
 *
 * @param chunks - Ordered by `compareChunks`.
 */
export async function* wholeKeys(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  isSelected: (key: BackupKey) => boolean,
): AsyncGenerator<WholeKey> {
  const openKeys = new Map<number, OpenKey>();
  for await (const bytes of chunks) {
    const chunk = decodeChunk(bytes);
    const { bucket, keys } = chunk;
    if (keys[0]?.isContinuation && isSelected(keys[0]))
      must(openKeys.get(bucket), 'the start of a key').append(bytes);
    const starting = keys.filter((key) => !key.isContinuation);
    for (const [openBucket, open] of openKeys) {
      const hasEnded =
        openBucket === bucket ? starting.length > 0 : compareChunks(open.next, chunk) < 0;
      if (!hasEnded) continue;
      openKeys.delete(openBucket);
      yield* open.finish();
    }
    for (const key of starting.filter(isSelected)) {
      if (key === keys.at(-1)) openKeys.set(bucket, new OpenKey(key, chunk));
      else yield { ...key, elements: () => key.elements };
    }
  }
  for (const open of openKeys.values()) yield* open.finish();
}

/** A chunked string stores only the segments that are not all zeros. */
function* stringParts(key: WholeKey): Generator<ValueFields> {
  const { stringLength: length } = key;
  if (length === null) return yield bytesField('value', key.value);
  if (length <= MAX_VALUE_BYTES)
    return yield bytesField(
      'value',
      joinSegments(Array.from(key.elements(), toSegment), 0, length),
    );
  const elements = key.elements()[Symbol.iterator]();
  let next = elements.next();
  for (let part = 0, start = 0; start < length; part++, start += CHUNK_BYTES) {
    const end = Math.min(start + CHUNK_BYTES, length);
    const segments = [];
    // The size of a segment divides `CHUNK_BYTES`, so no segment spans two parts.
    for (; !next.done && toSegment(next.value).offset < end; next = elements.next())
      segments.push(toSegment(next.value));
    const valueBase64 = joinSegments(segments, start, end).toString('base64');
    yield { part, more: end < length, valueBase64 };
  }
}

/** Turns the bytes in an element into text, and leaves out a field's `expiresAt` if it has none. */
function toJson(value: unknown): unknown {
  if (value instanceof Uint8Array) return toJsonBytes(asBuffer(value));
  if (Array.isArray(value)) return value.map(toJson);
  if (typeof value !== 'object' || value === null) return value;
  const json: Record<string, unknown> = {};
  for (const [name, property] of Object.entries(value))
    if (name !== 'expiresAt' || property !== null) json[name] = toJson(property);
  return json;
}

function* toPages(items: Iterable<Item>): Generator<Item[]> {
  for (const page of lazyChunks(items)) yield toJson(page) as Item[];
}

export interface SnapshotOptions {
  readonly databases: readonly number[];
  readonly prefix: string;
  /** Receives the cluster's libraries and indexes, by the time of the last record. */
  readonly definitions: Definitions;
  /** Called if an online restore of one of the databases was unfinished. */
  readonly onIncomplete: () => void;
  /** Called with how much of the backup has been read, from 0 to 1. */
  readonly onProgress: (fraction: number) => void;
  /** How long to retry the read of one chunk, in milliseconds. */
  readonly timeoutMs: number;
}

/**
 * Passes chunks on. If the consumer holds one for `stallMs`, as `less` does, the rest are read into a
 * temporary file. A node's view keeps deleted data on disk, and only 16 backups can be open at a time.
 */
export async function* spoolOnStall(
  chunks: AsyncGenerator<Uint8Array>,
  stallMs: number,
): AsyncGenerator<Uint8Array> {
  const drain = async (): Promise<SeekableFile> => {
    const file = SeekableFile.temporary();
    for await (const chunk of chunks) for (const bytes of encodeString(chunk)) file.append(bytes);
    return file;
  };
  let spooled: Promise<SeekableFile> | undefined;
  for await (const chunk of chunks) {
    const timer = setTimeout(() => {
      spooled = drain();
      // A failure is thrown when the consumer continues.
      spooled.catch(() => undefined);
    }, stallMs);
    try {
      yield chunk;
    } finally {
      clearTimeout(timer);
    }
    const file = await spooled;
    if (file === undefined) continue;
    try {
      for (const reader = new RdbReader(file); !reader.ended;) yield reader.string();
    } finally {
      file.close();
    }
    return;
  }
}

async function* readChunks(client: Client, backup: OpenedBackup, options: SnapshotOptions) {
  const { keys: expected } = backup.manifest;
  let keys = 0;
  const chunks = mergeParts(client.admin.backup, backup, systemClock, options.timeoutMs);
  for await (const chunk of spoolOnStall(chunks, MAX_STALL_MS)) {
    keys += decodeChunkHeader(chunk).userKeys;
    options.onProgress(keys / Math.max(expected, 1));
    yield chunk;
  }
  if (keys !== expected)
    throw new RkvError('CORRUPT', `the cluster sent ${keys} of its ${expected} keys`);
}

/**
 * Yields the keys that were alive when `backup` was opened, and then releases it.
 *
 * @throws {RkvError} `EXPIRED` if a node has lost its view.
 */
export async function* readClusterSnapshot(
  client: Client,
  backup: OpenedBackup,
  options: SnapshotOptions,
): AsyncGenerator<KeyRecord> {
  const { databases, definitions } = options;
  const { createdAt, wallOffsetMs } = backup.manifest;
  const toUnix = (time: number): number => clampTime(time + wallOffsetMs);
  const prefix = toByteKey(Buffer.from(options.prefix));
  const isSelected = (key: BackupKey): boolean =>
    key.database > MAX_USER_DATABASE
      ? isFunctionStore(key) || isCatalog(key)
      : databases.includes(key.database) &&
        (key.key.startsWith(prefix) || key.key === RESTORE_PROGRESS_KEY);

  async function* valueParts(key: WholeKey): AsyncGenerator<ValueFields> {
    if (key.type === STRING) return yield* stringParts(key);
    const items = collectionItems(key, toUnix, createdAt);
    if (key.type !== JSON_DOCUMENT) return yield* pagesToParts(toPages(items));
    for (const text of items) yield { value: toJson(text) };
  }

  for await (const key of wholeKeys(readChunks(client, backup, options), isSelected)) {
    const expiresAt = key.expiresAt === null ? null : toUnix(key.expiresAt);
    if (isFunctionStore(key)) definitions.libraries.push(...librarySources([...key.elements()]));
    else if (isCatalog(key)) definitions.indexes.push(...catalogIndexes([...key.elements()]));
    else if (key.key === RESTORE_PROGRESS_KEY) options.onIncomplete();
    else if (expiresAt === null || expiresAt > createdAt) {
      const header = {
        database: key.database,
        ...bytesField('key', fromByteKey(key.key)),
        type: TYPE_NAMES[key.type],
        expiresAt: formatTimestamp(expiresAt),
      };
      for await (const fields of valueParts(key))
        yield Object.assign(fields.more ? { ...header } : header, fields) as KeyRecord;
    }
  }
}
