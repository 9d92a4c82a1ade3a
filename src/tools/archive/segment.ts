/** A segment as bytes. See docs/internals/archive.md#layout. */
import { createHash } from 'node:crypto';
import { promisify } from 'node:util';
import { constants, deflate, inflate } from 'node:zlib';
import type { FeedVersion } from '../../api/archive.js';
import type { BackupManifest, RangeRevision } from '../../api/backup.js';
import { type ChangeRecord, readRecord } from '../../cluster/backup/change-record.js';
import { ByteReader, ByteWriter, MalformedRecord } from '../../common/byte-codec.js';
import { RkvError } from '../../common/errors.js';
import type { BucketRange } from '../../shard/descriptor.js';

/** A state that can be restored. */
export interface Point {
  readonly chain: number;
  /** The number of the chain's batches and marks up to the point. */
  readonly index: number;
  /** Unix time in milliseconds. */
  readonly time: number;
}

/** Two consecutive points of a chain. */
export interface PointStep {
  readonly from: Point;
  readonly to: Point;
  /** The wall-clock offset at `to`. */
  readonly wallOffsetMs: number;
  /** How far the wall clocks jumped in between. Negative if they went back. */
  readonly jumpMs: number;
}

/** A step over a jump of the wall clocks, or over a stretch without points, or both. */
export interface PointGap extends PointStep {
  /** Whether keys changed during a long time without points. */
  readonly isStretch: boolean;
}

/** What one shard did for a FLUSHDB or FLUSHALL. */
export interface FlushPart {
  /** See `BatchSummary.flushId`. */
  readonly id: string;
  /** Unix time in milliseconds. */
  readonly time: number;
  /** Null for FLUSHALL. */
  readonly database: number | null;
  readonly buckets: readonly BucketRange[];
  readonly before: Point;
}

/** The state of a chain after some of its items. */
export interface ChainState {
  readonly position: readonly RangeRevision[];
  /** The number of batches and marks so far. */
  readonly index: number;
  readonly lastPoint: Point;
  /** The latest time of any item, in cluster time. Clocks differ, and a point must not predate its writes. */
  readonly clusterTime: number;
  /** As of the last mark. */
  readonly wallOffsetMs: number;
  /** The highest number of keys at any mark. */
  readonly peakKeys: number;
}

export interface SegmentHeader {
  readonly clusterId: string;
  readonly chain: number;
  /** The ID of the chain's full backup. */
  readonly backupId: string;
  /** The time of the full backup, in Unix milliseconds. */
  readonly startedAt: number;
  /** Counts from 0 in each chain. */
  readonly sequence: number;
  /** The checksum of the previous segment, or null in the first. */
  readonly previous: string | null;
  readonly version: FeedVersion;
  /** The time between the archiver's marks. Absent means the default. */
  readonly intervalMs?: number;
  /** The state after this segment. */
  readonly state: ChainState;
  readonly flushes: readonly FlushPart[];
  /** The last earlier segment that has flushes, so that a listing need not read the others. */
  readonly previousWithFlushes: number | null;

  // Segments written by 1.0.0-rc.5 lack the remaining fields.

  /**
   * The archive's uptime: how long its archivers have run in total, by their monotonic clocks. Each
   * archiver continues from the highest value in the archive. It cannot jump, and does not outrun real
   * time, so it orders segments and measures their age whatever the wall clocks do.
   */
  readonly uptimeMs?: number;
  /** The distinct wall-clock offsets of the chain so far. A jump starts a new chain, so there are few. */
  readonly wallOffsets?: readonly number[];
  /** The gaps that end in this segment. */
  readonly gaps?: readonly PointGap[];
  /** The last earlier segment that has gaps. */
  readonly previousWithGaps?: number | null;
}

/** A mark's manifest. It omits the users if they are those of the previous mark. */
export type StoredMark = Omit<BackupManifest, 'users'> & Partial<Pick<BackupManifest, 'users'>>;

export type SegmentItem =
  | { readonly kind: 'record'; readonly record: ChangeRecord }
  | { readonly kind: 'mark'; readonly mark: StoredMark };

export interface Segment {
  readonly header: SegmentHeader;
  /** SHA-256, in hexadecimal. */
  readonly checksum: string;
  /** The compressed items. */
  readonly body: Buffer;
}

const MAGIC = 'rkv.segment\n';
/** Covers the archive's layout, segments and change records. */
export const ARCHIVE_FORMAT = 1;
const CHECKSUM_BYTES = 32;
/** Far above a full segment that ends with the largest record. */
const MAX_BODY_BYTES = 256 * 1024 * 1024;
const ZLIB_BUFFER_BYTES = 256 * 1024;

// The kinds of items.
const RECORD = 0;
const MARK = 1;

const compress = promisify(deflate);
const decompress = promisify(inflate);
const sha256 = (bytes: Buffer): Buffer => createHash('sha256').update(bytes).digest();
const toJson = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

/** @throws {RkvError} `CONFLICT` unless this build reads the format. */
export function checkFormat(name: string, format: number): void {
  if (format === ARCHIVE_FORMAT) return;
  const message = `${name} has archive format ${format}, but this rkv only reads format ${ARCHIVE_FORMAT}`;
  throw new RkvError('CONFLICT', message, { hint: 'use the rkv release that wrote it' });
}

export function writeItem(out: ByteWriter, item: SegmentItem): void {
  if (item.kind === 'mark') {
    out.byte(MARK);
    out.bytes(toJson(item.mark));
  } else {
    out.byte(RECORD);
    const offset = out.advance(item.record.bytes.length);
    out.buffer.set(item.record.bytes, offset);
  }
}

/** @param items - The output of `writeItem`. */
export async function encodeSegment(header: SegmentHeader, items: Buffer) {
  const options = { level: constants.Z_BEST_SPEED, chunkSize: ZLIB_BUFFER_BYTES };
  const out = new ByteWriter();
  out.latin1(MAGIC);
  out.byte(ARCHIVE_FORMAT);
  out.bytes(toJson(header));
  out.bytes(await compress(items, options));
  const contents = out.finish();
  const checksum = sha256(contents);
  return { bytes: Buffer.concat([contents, checksum]), checksum: checksum.toString('hex') };
}

/** @throws {RkvError} `CORRUPT` if it is truncated or altered; `CONFLICT` for an unknown format. */
export function decodeSegment(name: string, bytes: Buffer): Segment {
  const contents = bytes.subarray(0, -CHECKSUM_BYTES);
  const checksum = sha256(contents);
  if (!checksum.equals(bytes.subarray(-CHECKSUM_BYTES)))
    throw new RkvError('CORRUPT', `${name} is damaged: its checksum does not match`);
  const reader = new ByteReader(contents);
  if (reader.latin1(MAGIC.length) !== MAGIC)
    throw new RkvError('CORRUPT', `${name} is not a segment`);
  checkFormat(name, reader.byte());
  const header = JSON.parse(reader.bytes().toString());
  return { header, checksum: checksum.toString('hex'), body: reader.bytes() };
}

function* parseItems(reader: ByteReader): Generator<SegmentItem, void> {
  while (reader.remaining > 0) {
    const kind = reader.byte();
    if (kind === RECORD) yield { kind: 'record', record: readRecord(reader) };
    else if (kind === MARK) yield { kind: 'mark', mark: JSON.parse(reader.bytes().toString()) };
    else throw new MalformedRecord(`segment item ${kind}`);
  }
}

/** The items are decoded as they are iterated, which can throw `MalformedRecord`. */
export async function readItems({ body }: Segment): Promise<Iterable<SegmentItem>> {
  const options = { maxOutputLength: MAX_BODY_BYTES, chunkSize: ZLIB_BUFFER_BYTES };
  const items = await decompress(body, options).catch(({ message }: Error) => {
    throw new MalformedRecord(`segment body: ${message}`);
  });
  return parseItems(new ByteReader(items));
}
