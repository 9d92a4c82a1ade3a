/**
 * Reads a cluster's keys, function libraries and search indexes into a file.
 *
 * @see docs/internals/export.md
 */

import { isDeepStrictEqual } from 'node:util';
import { USER_DATABASES } from '../../api/limits.js';
import type { Client } from '../../client/client.js';
import type { ScanOptions } from '../../client/types.js';
import { RkvError } from '../../common/errors.js';
import { readClusterSnapshot, type SnapshotOptions } from './cluster-snapshot.js';
import { readIndexes } from './indexes.js';
import { readKeys } from './key-reader.js';
import { readLibraries } from './libraries.js';
import { writeNdjson } from './ndjson.js';
import { type RdbOptions, writeRdb } from './rdb-file.js';
import type { Definitions, KeyRecord, Totals } from './records.js';
import { RevisionCheck, type ScannedKey } from './revision-check.js';
import type { Call, KeyInfo, SourceDatabase } from './source-key.js';
import { checkCompleteKeys, ifAllowed, isPartlyRestored, STATUS_TIMEOUT_MS } from './target.js';

export interface ExportOptions {
  /** Default: all databases. */
  readonly database?: number | undefined;
  readonly prefix?: string | undefined;
  /** Default: NDJSON. */
  readonly rdb?: RdbOptions | undefined;
  /** Reads key by key instead of from a snapshot, and does not check that the keys stay the same. */
  readonly allowsChanges: boolean;
  /** Leaves out libraries and indexes that the user may not read, with a warning instead of an error. */
  readonly skipsUnreadable: boolean;
  /** How long to retry one step, in milliseconds. */
  readonly timeoutMs: number;
  /** Gets the call that frees the nodes' views, for a process that must exit before the export ends. */
  readonly onSnapshot: (release: () => Promise<unknown>) => void;
  readonly write: (chunk: string | Uint8Array) => Promise<void>;
  readonly warn: (message: string) => void;
  /** Called once if an online restore is unfinished. The export fails if this throws. */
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
): AsyncGenerator<(KeyInfo & ScannedKey)[]> {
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
    const keys = page.items.map(async ({ value, ...item }): Promise<KeyInfo & ScannedKey> => {
      if (item.type !== 'string')
        return { ...item, bytes: Number(await call('MEMORY', 'USAGE', item.key)) };
      if (hasValues) return { ...item, value, bytes: 0 };
      return { ...item, bytes: Number(await call('STRLEN', item.key)) };
    });
    yield Promise.all(keys);
    cursor = page.cursor;
  } while (cursor !== null);
}

/** A user who may export all keys sees all indexes in this list. A node of 1.0.0 does not know the command. */
async function mayHaveIndexes(client: Client): Promise<boolean> {
  const names = await ifAllowed(client.call('FT._LIST', [])).catch((error: RkvError) =>
    error.code === 'UNKNOWN_COMMAND' ? [] : Promise.reject(error),
  );
  return names === undefined || (names as unknown[]).length > 0;
}

/** Keys with a prefix are only a part of the data, so they come without libraries and indexes. */
const hasDefinitions = ({ databases, prefix }: SnapshotOptions) => ({
  libraries: prefix === '',
  indexes: prefix === '' && databases.includes(0),
});

/** A list is undefined if the user may not read it. */
async function readDefinitions(client: Client, selection: SnapshotOptions) {
  const wanted = hasDefinitions(selection);
  return {
    libraries: wanted.libraries ? await ifAllowed(readLibraries(client)) : [],
    indexes: wanted.indexes ? await ifAllowed(readIndexes(client)) : [],
  };
}

/** Returns a text that changes with every log entry of every shard, or null if some leader has not reported. */
async function logPositions(client: Client): Promise<string | null> {
  const status = await ifAllowed(client.admin.status({ timeoutMs: STATUS_TIMEOUT_MS }));
  const hasLeaders = status?.shards.every(({ leader, members }) =>
    members.some(({ node, state }) => node === leader && state !== 'down'),
  );
  if (!status || !hasLeaders) return null;
  return status.shards.map(({ id, term, commit }) => `${id} ${term} ${commit}`).join();
}

/** Yields the keys, each of which is read at another time, and adds their pages to `check`. */
async function* scanRecords(
  client: Client,
  { databases, prefix, onProgress }: SnapshotOptions,
  check: RevisionCheck | null,
): AsyncGenerator<KeyRecord> {
  // A user who may read only a prefix is not allowed to count all keys.
  const sizes =
    prefix === ''
      ? await Promise.all(databases.map((database) => client.call('DBSIZE', [], { database })))
      : [];
  const keyCount = sizes.reduce((sum: number, size) => sum + Number(size), 0);
  let keysRead = 0;
  for (const [i, database] of databases.entries()) {
    if (sizes[i] === 0) continue;
    for await (const keys of scanCluster(client, database, prefix)) {
      check?.add(database, keys);
      yield* readKeys(clusterDatabase(client, database), keys);
      keysRead += keys.length;
      if (prefix === '') onProgress(keysRead / keyCount);
    }
  }
}

/**
 * Reads what `readClusterSnapshot` would, with ordinary commands.
 *
 * @param noSnapshot - Why the cluster gave no snapshot. Null accepts changes.
 * @throws {RkvError} `CONFLICT` after the last record, if anything changed meanwhile.
 */
async function* readKeyByKey(
  client: Client,
  selection: SnapshotOptions,
  noSnapshot: RkvError | null,
  { skipsUnreadable, warn }: ExportOptions,
): AsyncGenerator<KeyRecord> {
  const { databases, prefix, definitions } = selection;
  const before = await readDefinitions(client, selection);
  definitions.libraries.push(...(before.libraries ?? []));
  definitions.indexes.push(...(before.indexes ?? []));
  const leaveOut = (what: string): void => {
    const message = `this user may not read ${what}`;
    const hint = 'export as an administrator, or add --skip-unreadable to leave them out';
    if (!skipsUnreadable) throw new RkvError('NOT_ALLOWED', message, { hint });
    warn(`${message}, so they are left out`);
  };
  if (!before.libraries) leaveOut('the function libraries (FUNCTION LIST)');
  if (!before.indexes && (await mayHaveIndexes(client))) leaveOut('the search indexes');
  if (noSnapshot === null) return yield* scanRecords(client, selection, null);
  const positions = await logPositions(client);
  const check = new RevisionCheck({
    databases,
    prefix,
    call: clusterDatabase(client, 0).call,
    now: () => client.clusterTime(),
    isIdle: async () => positions !== null && positions === (await logPositions(client)),
    async *scan(database) {
      for await (const { items } of client.scan({
        database,
        prefix,
        unordered: true,
        keysOnly: true,
      }))
        yield items;
    },
  });
  try {
    yield* scanRecords(client, selection, check);
    const after = await readDefinitions(client, selection);
    if (isDeepStrictEqual(before, after) && !(await check.mayHaveChanged())) return;
  } finally {
    check.close();
  }
  const remedy =
    noSnapshot.code === 'NOT_ALLOWED' ? 'export as a user with the right backup, ' : '';
  throw new RkvError(
    'CONFLICT',
    `the cluster was written to during the export, and gave no snapshot (${noSnapshot.message})`,
    {
      hint: `${remedy}stop the writers, or add --allow-changes to accept a copy that may hold parts of transactions`,
    },
  );
}

async function* readCluster(
  client: Client,
  selection: SnapshotOptions,
  options: ExportOptions,
): AsyncGenerator<KeyRecord> {
  const backup = options.allowsChanges
    ? null
    : await client.admin.backup.open().catch((error: RkvError) => error);
  if (backup === null || backup instanceof Error)
    return yield* readKeyByKey(client, selection, backup, options);
  options.onSnapshot(() => client.admin.backup.release(backup.manifest.id));
  yield* readClusterSnapshot(client, backup, selection);
  const wanted = hasDefinitions(selection);
  if (!wanted.libraries) selection.definitions.libraries.length = 0;
  if (!wanted.indexes) selection.definitions.indexes.length = 0;
}

/**
 * Writes the cluster's data as of one moment. After a failure, an import refuses what has been written.
 *
 * @throws {RkvError} `CONFLICT` if the cluster gave no snapshot and the data changed meanwhile,
 *   `NOT_ALLOWED` if the user may not read all of it, or `NOT_READY` while `rkv migrate follow` is copying keys.
 */
export async function exportKeys(client: Client, options: ExportOptions): Promise<Totals> {
  const { database, prefix = '', rdb, timeoutMs, warn } = options;
  const totals: Totals = { keys: 0, bytes: 0 };
  const definitions: Definitions = { libraries: [], indexes: [] };
  let isIncomplete = false;
  const selection: SnapshotOptions = {
    databases: database === undefined ? USER_DATABASES : [database],
    prefix,
    definitions,
    timeoutMs,
    onIncomplete() {
      if (!isIncomplete) options.onIncomplete();
      isIncomplete = true;
    },
    onProgress(fraction) {
      totals.fraction = fraction;
      options.report(totals);
    },
  };
  // The checks are part of the records, so that they all precede the end of the file.
  async function* records(): AsyncGenerator<KeyRecord> {
    const confirmComplete = await checkCompleteKeys(client, warn);
    if (await isPartlyRestored(client, database)) selection.onIncomplete();
    for await (const record of readCluster(client, selection, options)) {
      yield record;
      if (!record.more) totals.keys++;
      options.report(totals);
    }
    await confirmComplete();
    if (await isPartlyRestored(client, database)) selection.onIncomplete();
  }
  const chunks = rdb
    ? writeRdb(records(), definitions, totals, rdb)
    : writeNdjson(records(), definitions, totals);
  for await (const chunk of chunks) await options.write(chunk);
  if (rdb && definitions.indexes.length > 0)
    warn(
      'only rkv import reads the search indexes in this file; on Redis, run their FT.CREATE commands',
    );
  return totals;
}
