/** The layout of a segment file: its name, its header and its frames. `records.ts` encodes payloads. */
import { randomBytes } from 'node:crypto';
import path from 'node:path';
import { readU64, writeU64 } from '../../common/byte-codec.js';
import { crc32 } from '../../common/checksum.js';
import { LogCorruption, LogMismatch } from './log.js';

// Segment file names and headers. The header's random salt seeds every frame checksum in the
// segment, so neither user data nor frames from another file can be mistaken for a valid frame.

export const SEGMENT_HEADER_BYTES = 128;
export const FORMAT_VERSION = 2;
export const MAX_CLUSTER_ID_BYTES = 64;

const MAGIC = Buffer.from('rkv.wal\n', 'latin1');
const SALT_BYTES = 16;
const OFFSETS = {
  version: 8,
  clusterLength: 10,
  node: 12,
  number: 16,
  first: 24,
  salt: 32,
} as const;
const CLUSTER_ID_OFFSET = 48;
const REPEATS_OFFSET = 112;
const CRC_OFFSET = SEGMENT_HEADER_BYTES - 4;

/** The next segment while it is being filled with zeros. */
export const SPARE_NAME = 'next.spare';

export interface SegmentHeader {
  readonly version: number;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly number: number;
  /** Sequence of the segment's first frame, also when it holds none yet. */
  readonly firstSequence: number;
  /** True if the segment was created at startup and begins with a copy of the last valid frame. */
  readonly repeatsLastFrame: boolean;
  readonly salt: Buffer;
}

/** A segment's position in the log. */
export type SegmentPosition = Pick<SegmentHeader, 'number' | 'firstSequence' | 'repeatsLastFrame'>;

/** The seed for a segment's frame checksums. */
export interface SegmentKey {
  readonly number: number;
  readonly seed: number;
}

export interface Identity {
  readonly clusterId: string;
  readonly nodeId: number;
  /** Source of segment salts. Default: `crypto.randomBytes`. */
  readonly randomBytes?: (count: number) => Buffer;
}

export const segmentName = (number: number): string => `${String(number).padStart(12, '0')}.wal`;

/** The number in a segment's name; null for any other file. */
export function segmentNumber(name: string): number | null {
  return /^\d{12}\.wal$/.test(name) ? Number(name.slice(0, 12)) : null;
}

/** Throws `RangeError` if the cluster ID does not fit in a segment header. */
export function checkIdentity(identity: Identity): void {
  const length = Buffer.byteLength(identity.clusterId);
  if (length < 1 || length > MAX_CLUSTER_ID_BYTES) {
    throw new RangeError(`cluster id must have 1 to ${MAX_CLUSTER_ID_BYTES} bytes, not ${length}`);
  }
}

export function newHeader(identity: Identity, position: SegmentPosition): SegmentHeader {
  const { clusterId, nodeId } = identity;
  const salt = (identity.randomBytes ?? randomBytes)(SALT_BYTES);
  return { version: FORMAT_VERSION, clusterId, nodeId, ...position, salt };
}

export function segmentKey(header: SegmentHeader): SegmentKey {
  const number = Buffer.alloc(8);
  writeU64(number, header.number, 0);
  return { number: header.number, seed: crc32(number, crc32(header.salt)) };
}

export function encodeSegmentHeader(header: SegmentHeader): Buffer {
  const bytes = Buffer.alloc(SEGMENT_HEADER_BYTES);
  MAGIC.copy(bytes, 0);
  bytes.writeUInt16LE(header.version, OFFSETS.version);
  bytes.writeUInt16LE(Buffer.byteLength(header.clusterId), OFFSETS.clusterLength);
  bytes.writeUInt32LE(header.nodeId, OFFSETS.node);
  writeU64(bytes, header.number, OFFSETS.number);
  writeU64(bytes, header.firstSequence, OFFSETS.first);
  header.salt.copy(bytes, OFFSETS.salt);
  bytes.write(header.clusterId, CLUSTER_ID_OFFSET);
  bytes[REPEATS_OFFSET] = header.repeatsLastFrame ? 1 : 0;
  bytes.writeUInt32LE(crc32(bytes.subarray(0, CRC_OFFSET)), CRC_OFFSET);
  return bytes;
}

/** Headers are synced before a segment gets its name, so an invalid header is always corruption. */
export function decodeSegmentHeader(bytes: Buffer, file: string): SegmentHeader {
  const corruption = (reason: string) => new LogCorruption(file, 0, reason);
  if (bytes.length < SEGMENT_HEADER_BYTES) throw corruption('segment header is truncated');
  if (!bytes.subarray(0, MAGIC.length).equals(MAGIC))
    throw corruption('segment header has the wrong magic bytes');
  if (bytes.readUInt32LE(CRC_OFFSET) !== crc32(bytes.subarray(0, CRC_OFFSET))) {
    throw corruption('segment header checksum mismatch');
  }
  const version = bytes.readUInt16LE(OFFSETS.version);
  if (version !== FORMAT_VERSION) {
    throw new LogMismatch(file, `format version ${version}, this build reads ${FORMAT_VERSION}`);
  }
  const length = Math.min(bytes.readUInt16LE(OFFSETS.clusterLength), MAX_CLUSTER_ID_BYTES);
  const number = readU64(bytes, OFFSETS.number);
  const numberInName = segmentNumber(path.basename(file));
  if (numberInName !== null && numberInName !== number)
    throw corruption(`file name does not match segment number ${number} in the header`);
  return {
    version,
    clusterId: bytes.toString('utf8', CLUSTER_ID_OFFSET, CLUSTER_ID_OFFSET + length),
    nodeId: bytes.readUInt32LE(OFFSETS.node),
    number,
    firstSequence: readU64(bytes, OFFSETS.first),
    repeatsLastFrame: bytes[REPEATS_OFFSET] === 1,
    salt: Buffer.from(bytes.subarray(OFFSETS.salt, OFFSETS.salt + SALT_BYTES)),
  };
}

export function verifyIdentity(header: SegmentHeader, identity: Identity, file: string): void {
  if (header.clusterId !== identity.clusterId) {
    throw new LogMismatch(file, `belongs to cluster ${header.clusterId}`);
  }
  if (header.nodeId !== identity.nodeId) {
    throw new LogMismatch(file, `belongs to node ${header.nodeId}`);
  }
}

// A frame is the unit of WAL I/O: one write and one sync. The header has its own CRC, so searching
// for frames never checksums a bogus payload. The payload CRC also covers the segment's salt and
// number and the frame's offset and sequence, so a frame is valid at only one position.

export const FRAME_HEADER_BYTES = 24;
const FRAME_MAGIC = Buffer.from([0xf5, 0x72, 0x6b, 0x76]);
const FRAME_OFFSETS = { length: 4, sequence: 8, payloadCrc: 16, headerCrc: 20 } as const;

export interface FoundFrame {
  readonly offset: number;
  readonly sequence: number;
  readonly payload: Buffer;
}

const scratch = Buffer.alloc(8);

function seedAt(key: SegmentKey, offset: number): number {
  writeU64(scratch, offset, 0);
  return crc32(scratch, key.seed);
}

function payloadCrc(payload: Uint8Array, seed: number, sequence: number): number {
  writeU64(scratch, sequence, 0);
  return crc32(payload, crc32(scratch, seed));
}

/** Writes the header for the payload of `length` bytes that follows it in `buffer`. */
export function writeFrameHeader(
  buffer: Buffer,
  length: number,
  key: SegmentKey,
  { offset, sequence }: Pick<FoundFrame, 'offset' | 'sequence'>,
): void {
  const seed = seedAt(key, offset);
  const payload = buffer.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + length);
  FRAME_MAGIC.copy(buffer);
  buffer.writeUInt32LE(length, FRAME_OFFSETS.length);
  writeU64(buffer, sequence, FRAME_OFFSETS.sequence);
  buffer.writeUInt32LE(payloadCrc(payload, seed, sequence), FRAME_OFFSETS.payloadCrc);
  const header = buffer.subarray(0, FRAME_OFFSETS.headerCrc);
  buffer.writeUInt32LE(crc32(header, seed), FRAME_OFFSETS.headerCrc);
}

/**
 * Decodes the frame at index `at` of `bytes`, or returns null if it is invalid. `offset` is its
 * position in the segment. The length is used only after the header CRC and a bounds check pass.
 */
export function readFrame(
  bytes: Buffer,
  at: number,
  key: SegmentKey,
  offset: number,
): FoundFrame | null {
  const body = at + FRAME_HEADER_BYTES;
  if (body > bytes.length) return null;
  if (bytes.compare(FRAME_MAGIC, 0, FRAME_MAGIC.length, at, at + FRAME_MAGIC.length) !== 0)
    return null;
  const seed = seedAt(key, offset);
  const header = bytes.subarray(at, at + FRAME_OFFSETS.headerCrc);
  if (crc32(header, seed) !== bytes.readUInt32LE(at + FRAME_OFFSETS.headerCrc)) return null;
  const length = bytes.readUInt32LE(at + FRAME_OFFSETS.length);
  const sequence = readU64(bytes, at + FRAME_OFFSETS.sequence);
  if (length === 0 || length > bytes.length - body || Number.isNaN(sequence)) return null;
  const payload = bytes.subarray(body, body + length);
  if (payloadCrc(payload, seed, sequence) !== bytes.readUInt32LE(at + FRAME_OFFSETS.payloadCrc)) {
    return null;
  }
  return { offset, sequence, payload };
}

/** Finds the first valid frame at or after `from` by searching for the magic bytes. */
export function searchFrame(segment: Buffer, from: number, key: SegmentKey): FoundFrame | null {
  let at = segment.indexOf(FRAME_MAGIC, from);
  for (; at >= 0; at = segment.indexOf(FRAME_MAGIC, at + 1)) {
    const frame = readFrame(segment, at, key, at);
    if (frame !== null) return frame;
  }
  return null;
}

const ZEROS = Buffer.alloc(65_536);

export function isZeroFrom(bytes: Buffer, from: number): boolean {
  for (let at = from; at < bytes.length; at += ZEROS.length) {
    const chunk = bytes.subarray(at, at + ZEROS.length);
    if (!chunk.equals(ZEROS.subarray(0, chunk.length))) return false;
  }
  return true;
}
