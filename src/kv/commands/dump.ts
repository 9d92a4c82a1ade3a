/**
 * DUMP and RESTORE, in Redis's format: an RDB object, the RDB version (u16), and a CRC-64 of both,
 * little-endian.
 */

import { OK } from '../../api/reply.js';
import { asBuffer } from '../../common/bytes.js';
import { crc64 } from '../../common/checksum.js';
import { BAD_FORMAT, CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import type { Key, Txn } from '../handler/txn.js';
import { arg, integerArg, optionToken } from '../spec/args.js';
import { type Args, type CommandSpec, flagsAndAcl, KEY_SPECS } from '../spec/spec.js';
import { decodeValue, encodeValue, type RdbValue } from '../types/rdb/rdb-object.js';
import { RdbReader, wellFormed } from '../types/rdb/rdb-strings.js';
import { findValueType, valueType } from '../types/registry.js';
import { resolveExpiry } from './expiry.js';
import { notifyStored } from './notify.js';

const CHECKSUM_BYTES = 8;
const FOOTER_BYTES = 2 + CHECKSUM_BYTES;
const CHECKSUMMED_BYTES_PER_STEP = 6;
const ENCODED_ELEMENT_STEPS = 30;

const BAD_PAYLOAD = new CommandError(
  'ERR DUMP payload version or checksum are wrong',
  'BAD_PAYLOAD',
);

function serialize(txn: Txn, key: Key): Buffer {
  txn.charge(key.elementCount * ENCODED_ELEMENT_STEPS);
  // The encoder's chunks are a copy of the elements.
  txn.checkSize(0, key.elementBytes);
  const type = valueType(key.type);
  const encoded = encodeValue({ type: type.name, items: type.dump(txn, key) } as RdbValue);
  return toPayload(txn, [Buffer.of(encoded.rdbType), ...encoded.chunks], encoded.version);
}

/** Appends the version and the checksum. */
export function toPayload(txn: Txn, chunks: Args, version: number): Buffer {
  const length = chunks.reduce((sum, chunk) => sum + chunk.length, FOOTER_BYTES);
  txn.checkSize(length, length);
  txn.charge(length / CHECKSUMMED_BYTES_PER_STEP);
  const payload = Buffer.concat([...chunks, Buffer.alloc(FOOTER_BYTES)], length);
  payload.writeUInt16LE(version, length - FOOTER_BYTES);
  payload.writeBigUInt64LE(crc64(payload.subarray(0, -CHECKSUM_BYTES)), length - CHECKSUM_BYTES);
  return payload;
}

/**
 * Verifies the checksum, and returns a reader of what precedes the footer. Any version is accepted: a new
 * encoding gets a new type number, so the version only tells Redis's numbers from Valkey's.
 */
export function openPayload(txn: Txn, bytes: Uint8Array): { reader: RdbReader; version: number } {
  const payload = asBuffer(bytes);
  const { length } = payload;
  if (length < FOOTER_BYTES) throw BAD_PAYLOAD;
  const version = payload.readUInt16LE(length - FOOTER_BYTES);
  txn.charge(length / CHECKSUMMED_BYTES_PER_STEP);
  const checksum = payload.readBigUInt64LE(length - CHECKSUM_BYTES);
  // As in Redis 8.8, zero means that the writer computed no checksum.
  if (checksum !== 0n && crc64(payload.subarray(0, -CHECKSUM_BYTES)) !== checksum)
    throw BAD_PAYLOAD;
  return { reader: new RdbReader(payload.subarray(0, -FOOTER_BYTES), txn), version };
}

function deserialize(txn: Txn, key: Key, payload: Uint8Array): void {
  const { reader, version } = openPayload(txn, payload);
  const { type, items } = wellFormed(decodeValue(reader.byte(), version, reader));
  key.delete();
  wellFormed(findValueType(type)).restore(txn, key, items);
  if (!reader.ended) throw BAD_FORMAT;
}

/** Returns the names of the options. IDLETIME and FREQ are validated but have no effect. */
function parseRestoreOptions(args: Args): ReadonlySet<string> {
  const options = new Set<string>();
  for (let i = 3; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'IDLETIME' && !options.has('FREQ')) {
      if (integerArg(args, ++i) < 0)
        throw new CommandError('ERR Invalid IDLETIME value, must be >= 0');
    } else if (token === 'FREQ' && !options.has('IDLETIME')) {
      const frequency = integerArg(args, ++i);
      if (frequency < 0 || frequency > 255)
        throw new CommandError('ERR Invalid FREQ value, must be >= 0 and <= 255');
    } else if (token !== 'REPLACE' && token !== 'ABSTTL') throw SYNTAX_ERROR;
    options.add(token);
  }
  return options;
}

export const DUMP_COMMANDS: readonly CommandSpec[] = [
  {
    name: 'dump',
    arity: 2,
    ...flagsAndAcl('generic', 'read', 'slow'),
    keys: KEY_SPECS.READ,
    since: '2.6.0',
    complexity: 'O(N) with N bytes in the value',
    summary: 'Serializes a value for RESTORE in rkv or Redis.',
    differs: 'The payload is not compressed.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      return key.exists ? serialize(txn, key) : null;
    },
  },
  {
    name: 'restore',
    arity: -4,
    ...flagsAndAcl('generic', 'write-denyoom', 'slow'),
    keys: KEY_SPECS.OVERWRITE,
    since: '2.6.0',
    complexity: 'O(N) with N bytes in the value',
    summary: 'Creates a key from a DUMP payload of rkv, Redis up to 8.8, or Valkey.',
    differs: 'IDLETIME and FREQ are ignored, since rkv does not evict keys.',
    handler(txn, args) {
      const options = parseRestoreOptions(args);
      const key = txn.key(arg(args, 0));
      if (key.exists && !options.has('REPLACE'))
        throw new CommandError('BUSYKEY Target key name already exists.', 'BUSY_KEY');
      const ttlMs = integerArg(args, 1);
      if (ttlMs < 0) throw new CommandError('ERR Invalid TTL value, must be >= 0');
      deserialize(txn, key, arg(args, 2));
      const unit = options.has('ABSTTL') ? 'PXAT' : 'PX';
      if (ttlMs > 0 && key.exists)
        key.setExpiry(resolveExpiry(txn, BigInt(ttlMs), unit, 'restore'));
      if (key.exists) key.notify('new');
      notifyStored(key, 'restore');
      return OK;
    },
  },
];
