/** Reads keys of any size as records, with commands that both Redis and rkv understand. */
import { bytesField, formatTimestamp } from '../../api/kv-json.js';
import { describeKey, type KeyRecord, lazyChunks, withContext } from './records.js';
import { type KeyInfo, type SourceDatabase, SourceKey } from './source-key.js';
import { valueType } from './types/table.js';

/** Yields each key's records in order. Keys that have disappeared are left out. */
export async function* readKeys(
  source: SourceDatabase,
  keys: readonly KeyInfo[],
): AsyncGenerator<KeyRecord> {
  for (const chunk of lazyChunks(keys, ({ bytes }) => bytes)) {
    // Most keys have one record, so fetching the first ones together hides nearly all round trips.
    const started = await Promise.all(
      chunk.map(async (info) => {
        const records = readKey(source, info);
        return { records, first: await records.next() };
      }),
    );
    for (const { first, records } of started) {
      if (first.done) continue;
      yield first.value;
      if (first.value.more) yield* records;
    }
  }
}

async function* readKey(source: SourceDatabase, info: KeyInfo): AsyncGenerator<KeyRecord, void> {
  const header = {
    database: source.database,
    ...bytesField('key', info.key),
    type: info.type,
    expiresAt: formatTimestamp(info.expiresAt),
  };
  try {
    // Most keys have one record, for which the header need not be copied.
    for await (const fields of valueType(info.type).read(new SourceKey(source, info)))
      yield Object.assign(fields.more ? { ...header } : header, fields) as KeyRecord;
  } catch (error) {
    throw withContext(describeKey(header), error);
  }
}
