import { bytesField, decodeBytesField } from '../../../api/kv-json.js';
import { MAX_VALUE_BYTES } from '../../../api/limits.js';
import { RkvError } from '../../../common/errors.js';
import { decodeRegisters, isHyperLogLog } from '../../../kv/encodings/hyperloglog.js';
import { operation, requireMaxLength } from '../operations.js';
import { CHUNK_BYTES } from '../records.js';
import type { SourceKey } from '../source-key.js';
import { compareDigests } from './digest.js';
import type { RecordOf, ValueFields, ValueType } from './value-type.js';

const bytesOf = (record: RecordOf<'string'>): Buffer =>
  decodeBytesField('value', record.value, record.valueBase64);

async function* readInPieces(key: SourceKey): AsyncGenerator<ValueFields> {
  const { bytes } = key.info;
  for (let part = 0, start = 0; start < bytes; part++, start += CHUNK_BYTES) {
    const end = Math.min(start + CHUNK_BYTES, bytes);
    const piece = await key.call<Buffer>('GETRANGE', start, end - 1);
    if (part === 0 && piece.length === 0) return;
    if (piece.length < end - start)
      throw new RkvError('CONFLICT', 'it was deleted or shortened while being read; try again');
    // As text, each zero byte of a bitmap would take six characters.
    yield { part, more: end < bytes, valueBase64: piece.toString('base64') };
  }
}

/** Strings, which include bitmaps and HyperLogLogs. */
export const STRING_TYPE: ValueType<'string'> = {
  async *read(key) {
    if (key.info.bytes > MAX_VALUE_BYTES) return yield* readInPieces(key);
    const value = key.info.value ?? (await key.call<Buffer | null>('GET'));
    if (value !== null) yield bytesField('value', value);
  },

  *fromRdb({ items, length = 0 }) {
    if (length <= MAX_VALUE_BYTES) yield bytesField('value', Buffer.concat([...items]));
    else for (const piece of items) yield bytesField('value', piece);
  },
  isSuspect: () => false,
  toRdb: (record) => [bytesOf(record)],

  write(record, expiresAt) {
    const value = requireMaxLength('the value', bytesOf(record), MAX_VALUE_BYTES);
    if (record.part || record.more) return [[operation('append', value)]];
    return [[operation('set', value, ...(expiresAt === null ? [] : ['PXAT', expiresAt]))]];
  },
  replacesKey: true,

  async compare(comparison) {
    const { source, target } = comparison;
    // Most keys are short strings, for which digests would cost more than the reads.
    if (source.value !== undefined && target.value?.equals(source.value)) return null;
    return compareDigests(comparison, (digest, record) => {
      // The encoding and the cached count of a HyperLogLog differ even between Redis and its replicas.
      const bytes = bytesOf(record);
      digest.update((isHyperLogLog(bytes) && decodeRegisters(bytes)) || bytes);
    });
  },
};
