/** Reads a cluster's keys into a file. */

import { MAX_USER_DATABASE } from '../../api/limits.js';
import type { Client } from '../../client/client.js';
import type { ScanOptions } from '../../client/types.js';
import { RkvError } from '../../common/errors.js';
import { readKeys } from './key-reader.js';
import { readLibraries } from './libraries.js';
import { writeNdjson } from './ndjson.js';
import { type RdbOptions, writeRdb } from './rdb-file.js';
import type { KeyRecord, Totals } from './records.js';
import type { Call, KeyInfo, SourceDatabase } from './source-key.js';
import { ifAllowed, isPartlyRestored, withCompleteKeys } from './target.js';

export interface ExportOptions {
  /** Default: all databases. */
  readonly database?: number | undefined;
  readonly prefix?: string | undefined;
  /** Default: NDJSON. */
  readonly rdb?: RdbOptions | undefined;
  readonly write: (chunk: string | Uint8Array) => Promise<void>;
  readonly warn: (message: string) => void;
  /** Called once if an online restore is unfinished at the start or the end. The export fails if this throws. */
  readonly onIncomplete: () => void;
  readonly report: (totals: Totals) => void;
}

export const clusterDatabase = (client: Client, database: number): SourceDatabase => ({
  database,
  call: ((name, ...args) => client.call(name, args, { database })) as Call,
  hasFieldExpiry: true,
});

/** Yields pages of keys, in no particular order. */
export async function* scanCluster(
  client: Client,
  database: number,
  prefix = '',
): AsyncGenerator<KeyInfo[]> {
  const { call } = clusterDatabase(client, database);
  let cursor: Buffer | null = null;
  do {
    const range: ScanOptions = { database, prefix, unordered: true, ...(cursor && { cursor }) };
    let hasValues = true;
    const page = await client.scanPage(range).catch((error) => {
      // The page has a string that must be read in parts.
      if (!(error instanceof RkvError && error.code === 'REPLY_TOO_LARGE')) throw error;
      hasValues = false;
      return client.scanPage({ ...range, keysOnly: true });
    });
    const keys = page.items.map(async ({ value, ...item }): Promise<KeyInfo> => {
      if (item.type !== 'string')
        return { ...item, bytes: Number(await call('MEMORY', 'USAGE', item.key)) };
      if (hasValues) return { ...item, value, bytes: 0 };
      return { ...item, bytes: Number(await call('STRLEN', item.key)) };
    });
    yield Promise.all(keys);
    cursor = page.cursor;
  } while (cursor !== null);
}

/** Sees only the indexes that the user may search. A node of 1.0.0 does not know the command. */
async function hasIndexes(client: Client): Promise<boolean> {
  const names = await client.call('FT._LIST', []).catch((error: RkvError) => {
    if (error.code !== 'NOT_ALLOWED' && error.code !== 'UNKNOWN_COMMAND') throw error;
    return [];
  });
  return (names as unknown[]).length > 0;
}

/**
 * The result is not a snapshot: each key, and each part of a large one, is read separately.
 *
 * @throws {RkvError} `NOT_READY` while `rkv migrate follow` is copying keys.
 */
export async function exportKeys(client: Client, options: ExportOptions): Promise<Totals> {
  if (!options.rdb && !options.prefix && (await ifAllowed(readLibraries(client)))?.length)
    options.warn('the function libraries are not exported; --format rdb includes them');
  if (!options.prefix && (options.database ?? 0) === 0 && (await hasIndexes(client)))
    options.warn(
      'the search indexes are not exported; a backup includes them, and rkv import --from copies them',
    );
  const wasIncomplete = await isPartlyRestored(client, options.database);
  if (wasIncomplete) options.onIncomplete();
  const totals = await withCompleteKeys(client, options.warn, () => writeKeys(client, options));
  if (!wasIncomplete && (await isPartlyRestored(client, options.database))) options.onIncomplete();
  return totals;
}

async function writeKeys(
  client: Client,
  { database: selected, prefix = '', rdb, write, report }: ExportOptions,
): Promise<Totals> {
  const databases = selected === undefined ? [...Array(MAX_USER_DATABASE + 1).keys()] : [selected];
  // A user who may read only a prefix is not allowed to count all keys.
  const sizes =
    prefix === ''
      ? await Promise.all(databases.map((database) => client.call('DBSIZE', [], { database })))
      : [];
  const keyCount = sizes.reduce((sum: number, size) => sum + Number(size), 0);
  const totals: Totals = { keys: 0, bytes: 0 };
  async function* records(): AsyncGenerator<KeyRecord> {
    for (const [i, database] of databases.entries()) {
      if (sizes[i] === 0) continue;
      for await (const keys of scanCluster(client, database, prefix))
        for await (const record of readKeys(clusterDatabase(client, database), keys)) {
          yield record;
          if (!record.more) totals.keys++;
          if (prefix === '') totals.fraction = totals.keys / keyCount;
          report(totals);
        }
    }
  }
  const chunks = rdb
    ? writeRdb(records(), prefix === '' ? await readLibraries(client) : [], totals, rdb)
    : writeNdjson(records(), totals);
  for await (const chunk of chunks) await write(chunk);
  return totals;
}
