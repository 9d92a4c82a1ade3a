/**
 * Converts between records and RDB files. A file has a header with its version, a sequence of keys and
 * opcodes, and a CRC-64. The values are encoded as for DUMP and RESTORE.
 */
import { setImmediate } from 'node:timers/promises';
import { bytesField, decodeBytesField, formatTimestamp } from '../../api/kv-json.js';
import { MAX_KEY_BYTES, MAX_PATCHED_STRING_BYTES, MAX_USER_DATABASE } from '../../api/limits.js';
import { replyError } from '../../api/reply.js';
import { fromByteKey, toByteKey } from '../../common/bytes.js';
import { crc64 } from '../../common/checksum.js';
import { RkvError } from '../../common/errors.js';
import { BAD_FORMAT, CommandError } from '../../kv/handler/errors.js';
import { decodeDocument } from '../../kv/types/rdb/rdb-json.js';
import { MODULE, ModuleReader, skipModuleFields } from '../../kv/types/rdb/rdb-module.js';
import {
  decodeValue,
  encodeValue,
  isValkeyVersion,
  RDB_VERSIONS,
  type RdbValue,
} from '../../kv/types/rdb/rdb-object.js';
import {
  type ByteSource,
  encodeLength,
  encodeString,
  encodeTime,
  RdbReader,
} from '../../kv/types/rdb/rdb-strings.js';
import { moduleOmission, OMISSIONS } from './omissions.js';
import {
  CHUNK_BYTES,
  CHUNK_ITEMS,
  type Definitions,
  describeKey,
  type KeyRecord,
  parseTime,
  type ReadOptions,
  type SourceRecord,
  type Totals,
} from './records.js';
import { SeekableFile } from './seekable-file.js';
import { valueType } from './types/table.js';

const HEADER_BYTES = 9;
const CHECKSUM_BYTES = 8;
const FIRST_VERSION_WITH_CHECKSUM = 5;
/** `redis-cli --rdb -` leaves the replication protocol's end marker in its output. */
const END_MARKER_BYTES = 40;

/** An object type of Redis 8.8, which rkv can only skip. */
const ARRAY = 28;

/** The opcode of Redis 8.10 that lists the field names which compact hashes share. It precedes all keys. */
const HASH_TEMPLATE = 242;

/** Opcodes. In Valkey, the first one instead describes an unfinished slot migration. */
const KEY_METADATA = 243;
const SLOT_INFO = 244;
const FUNCTION = 245;
const MODULE_AUX = 247;
const IDLE = 248;
const FREQUENCY = 249;
const AUX = 250;
const RESIZE_DATABASE = 251;
const EXPIRY_MS = 252;
const EXPIRY_SECONDS = 253;
const SELECT_DATABASE = 254;
const END = 255;

/**
 * The auxiliary field in which an export holds a search index. Its value is a sequence of RDB strings: the
 * name and the arguments of FT.CREATE. Redis and Valkey ignore fields that they do not know.
 */
const INDEX_FIELD = 'rkv-index';
/** Either auxiliary field, with the integer 1, marks the preamble or base of an append-only file. */
const AOF_FIELDS = ['aof-preamble\xc0\x01', 'aof-base\xc0\x01'];
/** Redis writes that field first, after a few other short ones. */
const AOF_FIELD_WITHIN_BYTES = 512;

const WITHOUT_RDB_HINT =
  'stop the writes to the server, and read its keys with commands: rkv import --from URL';

/** Returns null unless the file starts like an RDB file. */
export function rdbVersion(file: ByteSource): number | null {
  const match = /^(?:REDIS|VALKEY)(\d+)$/.exec(toByteKey(file.subarray(0, HEADER_BYTES)));
  return match && Number(match[1]);
}

const damaged = (name: string, reason: string): RkvError =>
  new RkvError('USAGE', `${name} is damaged or truncated: ${reason}`);

/** Whether an RDB file is the start of an append-only file. Later writes follow it, or are in other files. */
export function startsAppendOnlyFile(file: ByteSource): boolean {
  const start = toByteKey(file.subarray(0, AOF_FIELD_WITHIN_BYTES));
  return rdbVersion(file) !== null && AOF_FIELDS.some((field) => start.includes(field));
}

const hasChecksum = (file: ByteSource): boolean =>
  (rdbVersion(file) ?? 0) >= FIRST_VERSION_WITH_CHECKSUM;

/** The position after the end opcode, if the file is complete. */
function checksumPosition(file: ByteSource): number {
  const tail = file.subarray(Math.max(0, file.length - END_MARKER_BYTES), file.length);
  const hasMarker = /^[\da-f]+$/.test(toByteKey(tail));
  return file.length - CHECKSUM_BYTES - (hasMarker ? END_MARKER_BYTES : 0);
}

/**
 * Files of RDB versions without a checksum always pass. Only reading shows whether they are complete.
 *
 * @throws {RkvError} `USAGE` unless the file has its end and the right checksum.
 */
export async function verifyRdb(
  file: SeekableFile,
  name: string,
  report: (totals: Totals) => void,
): Promise<void> {
  if (!hasChecksum(file)) return;
  const end = checksumPosition(file);
  const footer = file.subarray(end - 1, end + CHECKSUM_BYTES);
  if (end <= HEADER_BYTES || footer[0] !== END) throw damaged(name, 'its end is missing');
  const expected = footer.readBigUInt64LE(1);
  // The server was configured with `rdbchecksum no`.
  if (expected === 0n) return;
  let checksum = 0n;
  let bytes = 0;
  for await (const block of file.blocks(end)) {
    checksum = crc64(block, checksum);
    bytes += block.length;
    report({ keys: 0, bytes, fraction: bytes / end });
  }
  if (checksum !== expected) throw damaged(name, 'the checksum does not match');
}

function skip(items: Iterable<unknown>): void {
  for (const _ of items);
}

function skipArray(reader: RdbReader): void {
  let left = reader.number();
  const hasInsertIndex = reader.number() === 1;
  if (hasInsertIndex) reader.uint64();
  for (; left > 0; left--) {
    reader.uint64();
    const isNumber = [1, 2].includes(reader.number());
    if (isNumber) reader.take(8);
    else skip(reader.longString().pieces);
  }
}

/** Stands for a value that has been skipped, because rkv cannot store it. */
interface Unsupported {
  readonly reason: string;
}

function readModuleValue(reader: RdbReader): RdbValue | Unsupported {
  const fields = new ModuleReader(reader);
  let reason = `the module type ${fields.typeName} is not supported`;
  try {
    const text = decodeDocument(fields);
    if (text !== null) return { type: 'ReJSON-RL', items: [text] };
  } catch (error) {
    if (error === BAD_FORMAT || !(error instanceof CommandError)) throw error;
    reason = replyError(error.reply).message;
  }
  skipModuleFields(reader);
  return { reason };
}

function readValue(rdbType: number, version: number, reader: RdbReader): RdbValue | Unsupported {
  if (rdbType === MODULE) return readModuleValue(reader);
  if (rdbType === ARRAY && !isValkeyVersion(version)) {
    skipArray(reader);
    return { reason: 'the type array is not supported' };
  }
  const value = decodeValue(rdbType, version, reader);
  if (value !== null) return value;
  throw new RkvError(
    'USAGE',
    `type or opcode ${rdbType} of RDB version ${version} is not supported`,
    { hint: WITHOUT_RDB_HINT },
  );
}

function readAuxField(reader: RdbReader, { onOmitted, onIndex }: ReadOptions): void {
  const [field, value] = [toByteKey(reader.string()), reader.string()];
  if (field === 'lua') onOmitted?.(OMISSIONS.scripts);
  if (field !== INDEX_FIELD) return;
  const strings = new RdbReader(value);
  const name = toByteKey(strings.string());
  const args: Buffer[] = [];
  while (!strings.ended) args.push(strings.string());
  onIndex?.({ name, args });
}

/** Skips what follows an opcode that has no effect on the keys. Returns false for any other byte. */
function skipMetadata(
  opcode: number,
  version: number,
  reader: RdbReader,
  { onOmitted }: ReadOptions,
): boolean {
  if (opcode === HASH_TEMPLATE && !isValkeyVersion(version))
    throw new RkvError('USAGE', "rkv cannot read Redis's compact hashes from an RDB file", {
      hint: WITHOUT_RDB_HINT,
    });
  if (opcode === FREQUENCY) reader.byte();
  else if (opcode === IDLE) reader.uint64();
  else if (opcode === RESIZE_DATABASE) skip([reader.number(), reader.number()]);
  else if (opcode === SLOT_INFO) skip([reader.number(), reader.number(), reader.number()]);
  else if (opcode === MODULE_AUX) {
    const fields = new ModuleReader(reader);
    // The first field says whether the data precedes the keys. An unused module may save a count of 0.
    fields.unsigned();
    if (skipModuleFields(reader)) onOmitted?.(moduleOmission(fields.typeName));
  } else if (opcode === KEY_METADATA && isValkeyVersion(version))
    throw new RkvError('USAGE', 'the RDB file has partial data of an unfinished slot migration', {
      hint: 'try again with a file that was saved after the migration',
    });
  else if (opcode === KEY_METADATA)
    for (let left = reader.number(); left > 0; left--) {
      onOmitted?.(OMISSIONS.keyMetadata);
      reader.take(4);
      skipModuleFields(reader);
    }
  else return false;
  return true;
}

function* toRecords(header: object, value: RdbValue): Iterable<KeyRecord> {
  const { type } = value;
  let part = 0;
  let previous: object | null = null;
  // In V8, a literal that starts with a spread and then adds properties is several times slower.
  for (const next of valueType(type).fromRdb(value)) {
    if (previous) yield { type, part: part++, more: true, ...header, ...previous } as KeyRecord;
    previous = next;
  }
  if (previous) yield { type, part, more: false, ...header, ...previous } as KeyRecord;
}

/**
 * Yields only documents and the elements that might exceed a limit, and null now and then to allow a
 * pause. Checking a file in this way takes 0.43 of the CPU time of building all its records.
 */
function* toSuspectRecords(
  header: () => object,
  { type, items }: RdbValue,
): Iterable<KeyRecord | null> {
  const { isSuspect } = valueType(type);
  let count = 0;
  for (const item of items) {
    if (isSuspect(item)) yield* toRecords(header(), { type, items: [item] } as RdbValue);
    if (count++ % CHUNK_ITEMS === 0) yield null;
  }
}

function* readKey(
  reader: RdbReader,
  state: { rdbType: number; version: number; database: number; expiry: number | null },
  { database: onlyDatabase, hasTargetDatabase, onUnsupported, onChecked, onDatabase }: ReadOptions,
): Iterable<KeyRecord | null> {
  const { rdbType, version, database, expiry } = state;
  const key = reader.string();
  const header = () => ({
    database,
    expiresAt: formatTimestamp(expiry),
    ...bytesField('key', key),
  });
  const isWanted = database === (onlyDatabase ?? database);
  if (isWanted) onDatabase?.(database);
  const reject = (reason: string): void => {
    if (isWanted)
      onUnsupported(new RkvError('LIMIT', `${describeKey(header())}: ${reason}`), header());
  };
  const value = readValue(rdbType, version, reader);
  if ('reason' in value) return reject(value.reason);
  if (database > MAX_USER_DATABASE && !hasTargetDatabase)
    reject(`rkv has only databases 0 to ${MAX_USER_DATABASE}`);
  else if ((value.length ?? 0) > MAX_PATCHED_STRING_BYTES)
    reject(`the value has ${value.length} bytes, the limit is ${MAX_PATCHED_STRING_BYTES}`);
  else if (isWanted)
    return yield* onChecked && key.length <= MAX_KEY_BYTES
      ? toSuspectRecords(header, value)
      : toRecords(header(), value);
  skip(value.items);
}

/**
 * Reads the keys of a file that `verifyRdb` has accepted.
 *
 * @param name - Names the file in errors.
 * @throws {RkvError} `USAGE` if the file is malformed, or has something that cannot even be skipped.
 */
export async function* readRdb(
  file: ByteSource,
  name: string,
  options: ReadOptions,
): AsyncGenerator<SourceRecord> {
  const version = rdbVersion(file) ?? 0;
  if (version === 0) throw damaged(name, 'its header has no RDB version');
  const reader = new RdbReader({
    length: hasChecksum(file) ? checksumPosition(file) : file.length,
    subarray: file.subarray.bind(file),
  });
  let database = 0;
  let expiry: number | null = null;
  let keys = 0;
  let nextYieldOffset = 0;
  try {
    reader.take(HEADER_BYTES);
    for (let opcode = reader.byte(); opcode !== END; opcode = reader.byte()) {
      if (opcode === SELECT_DATABASE) database = reader.number();
      else if (opcode === EXPIRY_MS) expiry = reader.time() ?? 0;
      else if (opcode === EXPIRY_SECONDS) expiry = 1000 * reader.take(4).readUInt32LE();
      else if (opcode === FUNCTION) options.onLibrary(reader.string());
      else if (opcode === AUX) readAuxField(reader, options);
      else if (!skipMetadata(opcode, version, reader, options)) {
        const state = { rdbType: opcode, version, database, expiry };
        expiry = null;
        keys++;
        for (const record of readKey(reader, state, options)) {
          const fraction = reader.position / file.length;
          if (record !== null) yield { record, fraction };
          if (reader.position < nextYieldOffset) continue;
          options.onChecked?.({ keys, bytes: reader.position, fraction });
          // Reading is synchronous, so signals and replies would otherwise wait.
          await setImmediate();
          nextYieldOffset = reader.position + CHUNK_BYTES / 16;
        }
      }
    }
    if (reader.skippedProducers > 0) options.onOmitted?.(OMISSIONS.producers);
    // Redis ignores a checksum that the version does not call for.
    if (!reader.ended && file.length - reader.position > CHECKSUM_BYTES) throw BAD_FORMAT;
  } catch (error) {
    throw error === BAD_FORMAT ? damaged(name, `invalid data near byte ${reader.position}`) : error;
  }
}

const toItems = (record: KeyRecord) => valueType(record.type).toRdb(record);

/** @param earlierParts - The key's other records, as JSON in RDB strings. */
function toValue(last: KeyRecord, earlierParts: SeekableFile | null): RdbValue {
  const lastItems = toItems(last);
  function* readAll(parts: SeekableFile) {
    for (const reader = new RdbReader(parts); !reader.ended;)
      yield* toItems(JSON.parse(reader.string().toString()));
    yield* lastItems;
  }
  const items = earlierParts ? { [Symbol.iterator]: () => readAll(earlierParts) } : lastItems;
  return { type: last.type, items } as RdbValue;
}

/** Returns what FUNCTION DUMP would for the libraries with this code. */
export function functionDump(libraries: readonly Uint8Array[]): Buffer {
  const body = Buffer.concat([
    ...libraries.flatMap((code) => [Buffer.of(FUNCTION), ...encodeString(code)]),
    Buffer.of(RDB_VERSIONS['redis-7.0'], 0),
  ]);
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeBigUInt64LE(crc64(body));
  return Buffer.concat([body, checksum]);
}

export interface RdbOptions {
  /** The RDB version of the server that will load the file. */
  readonly target: number;
  /** Where to keep temporary files. Default: the system's. */
  readonly directory?: string | undefined;
}

/** Writes the keys, and returns the lowest RDB version that can hold them. */
async function writeKeys(
  body: SeekableFile,
  records: AsyncIterable<KeyRecord>,
  totals: Totals,
  { target, directory }: RdbOptions,
): Promise<number> {
  let version: number = RDB_VERSIONS['redis-6.2'];
  let selected = -1;
  // A value starts with its number of elements, which is known only after its last part.
  let parts: SeekableFile | null = null;
  let record: KeyRecord | undefined;
  try {
    for await (record of records) {
      if (record.more) {
        parts ??= SeekableFile.temporary(directory);
        for (const chunk of encodeString(Buffer.from(JSON.stringify(record)))) parts.append(chunk);
        totals.bytes = body.length + parts.length;
        continue;
      }
      const { database = 0, expiresAt, key, keyBase64 } = record;
      const encoded = encodeValue(toValue(record, parts), target);
      const prefix = [
        ...(database === selected ? [] : [Buffer.of(SELECT_DATABASE), encodeLength(database)]),
        ...(expiresAt ? [Buffer.of(EXPIRY_MS), encodeTime(parseTime(expiresAt))] : []),
        Buffer.of(encoded.rdbType),
        ...encodeString(decodeBytesField('key', key, keyBase64)),
      ];
      for (const chunk of prefix) body.append(chunk);
      for (const chunk of encoded.chunks) {
        body.append(chunk);
        if (body.length < totals.bytes + CHUNK_BYTES) continue;
        totals.bytes = body.length;
        await setImmediate();
      }
      totals.bytes = body.length;
      selected = database;
      version = Math.max(version, encoded.version);
      parts?.close();
      parts = null;
    }
    return version;
  } catch (error) {
    if (!(error instanceof CommandError) || record === undefined) throw error;
    throw new RkvError('USAGE', `${describeKey(record)}: ${error.message}`);
  } finally {
    parts?.close();
  }
}

function* encodeDefinitions({ libraries, indexes }: Definitions): Iterable<Uint8Array> {
  for (const { name, args } of indexes) {
    const value = Buffer.concat(
      [fromByteKey(name), ...args].flatMap((arg) => [...encodeString(arg)]),
    );
    yield* [Buffer.of(AUX), ...encodeString(Buffer.from(INDEX_FIELD)), ...encodeString(value)];
  }
  for (const code of libraries) yield* [Buffer.of(FUNCTION), ...encodeString(code)];
}

/**
 * Yields an RDB file of the lowest version that can hold the keys, so that as many servers as possible
 * load it. The version is in the header, so the keys go to a temporary file first.
 *
 * @param definitions - Read after the last record.
 * @throws {RkvError} `USAGE` if the target cannot hold a key or a library.
 */
export async function* writeRdb(
  records: AsyncIterable<KeyRecord>,
  definitions: Definitions,
  totals: Totals,
  options: RdbOptions,
): AsyncGenerator<Buffer> {
  const body = SeekableFile.temporary(options.directory);
  try {
    let version = await writeKeys(body, records, totals, options);
    if (definitions.libraries.length > 0) version = Math.max(version, RDB_VERSIONS['redis-7.0']);
    if (version > options.target) throw new RkvError('USAGE', 'function libraries need Redis 7.0');
    body.append(Buffer.of(END));
    const magic = isValkeyVersion(version) ? 'VALKEY' : 'REDIS';
    const header = Buffer.concat([
      Buffer.from(magic + `${version}`.padStart(HEADER_BYTES - magic.length, '0')),
      ...encodeDefinitions(definitions),
    ]);
    let checksum = crc64(header);
    yield header;
    for await (const block of body.blocks()) {
      checksum = crc64(block, checksum);
      yield block;
    }
    const footer = Buffer.alloc(CHECKSUM_BYTES);
    footer.writeBigUInt64LE(checksum);
    yield footer;
    totals.bytes = header.length + body.length + CHECKSUM_BYTES;
  } finally {
    body.close();
  }
}
