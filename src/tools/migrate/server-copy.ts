/**
 * Copies one moment of a server into a temporary file, from which an import then reads.
 *
 * It reads key by key, and checks that nothing changed meanwhile: by the counters in Redis's INFO, or by
 * the keys' revisions if the source is rkv. If Redis has changed, it asks for an RDB snapshot with PSYNC
 * instead. That is the second choice because it makes Redis fork.
 *
 * @see docs/internals/export.md, "Importing from a server"
 */

import { setImmediate } from 'node:timers/promises';
import { USER_DATABASES } from '../../api/limits.js';
import { type ErrorCode, RkvError } from '../../common/errors.js';
import { encodeString, RdbReader } from '../../kv/types/rdb/rdb-strings.js';
import { readKeys } from './key-reader.js';
import { OMISSIONS } from './omissions.js';
import { readRdb, verifyRdb } from './rdb-file.js';
import {
  CHUNK_ITEMS,
  type KeyRecord,
  type ReadOptions,
  type RecordReader,
  type SourceRecord,
  type Totals,
} from './records.js';
import {
  findMasters,
  findOmissions,
  inspectKey,
  inspectMaster,
  type RedisConnection,
  type RedisMaster,
  type RedisOptions,
  readRedis,
  readSourceLibraries,
  withRedis,
} from './redis-source.js';
import { downloadSnapshot } from './replication.js';
import { type CheckedKeys, RevisionCheck, type ScannedKey } from './revision-check.js';
import { SeekableFile } from './seekable-file.js';
import { checkHeadroom } from './source-memory.js';

const POLL_INTERVAL_MS = 1000;
const RECORDS_PER_YIELD = 100;

/** `onUnsupported` may throw to end the copy early. Otherwise the key is reported again when the copy is read. */
type CopyOptions = RedisOptions &
  Pick<ReadOptions, 'hasTargetDatabase' | 'onUnsupported' | 'onOmitted'> & {
    readonly report: (totals: Totals) => void;
    /** Returns the target's time in Unix milliseconds, for a source that does not tell its own. */
    readonly now: () => number;
  };

type SpoolEntry =
  | { readonly record: KeyRecord }
  | { readonly libraryBase64: string }
  | { readonly code: ErrorCode; readonly message: string };

/** Holds all that a reader has yielded and reported, as JSON in RDB strings. */
class RecordSpool {
  readonly #file = SeekableFile.temporary();
  readonly #options: CopyOptions;
  #keys = 0;

  constructor(options: CopyOptions) {
    this.#options = options;
  }

  /** The options for the reader whose records are added. */
  get readOptions(): CopyOptions & ReadOptions {
    return {
      ...this.#options,
      onLibrary: (code) => this.#append({ libraryBase64: code.toString('base64') }),
      onUnsupported: (error) => {
        this.#options.onUnsupported(error);
        this.#append({ code: error.code, message: error.message });
      },
    };
  }

  add({ record, fraction }: SourceRecord): void {
    this.#append({ record });
    if (!record.more) this.#keys++;
    this.#options.report({ keys: this.#keys, bytes: this.#file.length, fraction });
  }

  async *read(options: ReadOptions): AsyncGenerator<SourceRecord> {
    const reader = new RdbReader(this.#file);
    for (let count = 1; !reader.ended; count++) {
      const entry: SpoolEntry = JSON.parse(reader.string().toString());
      if ('record' in entry)
        yield { record: entry.record, fraction: reader.position / this.#file.length };
      else if ('libraryBase64' in entry)
        options.onLibrary(Buffer.from(entry.libraryBase64, 'base64'));
      else options.onUnsupported(new RkvError(entry.code, entry.message));
      // Reading is synchronous, so signals and replies would otherwise wait.
      if (count % RECORDS_PER_YIELD === 0) await setImmediate();
    }
  }

  close(): void {
    this.#file.close();
  }

  #append(entry: SpoolEntry): void {
    for (const bytes of encodeString(Buffer.from(JSON.stringify(entry)))) this.#file.append(bytes);
  }
}

const sourceChanged = (reason: string, remedy: string): RkvError =>
  new RkvError('CONFLICT', `${reason}; nothing was imported`, {
    hint: `${remedy}, or add --allow-changes to accept a copy that may hold parts of transactions`,
  });

type ScanPage = [next: Buffer | null, items: [Buffer, Buffer, number, number | null][]];

/** Yields pages of the selected database's keys. Unlike SCAN, it has their revisions, and repeats none. */
async function* scanRkv({ call }: RedisConnection): AsyncGenerator<ScannedKey[]> {
  let cursor: Buffer | null = null;
  do {
    const options: (string | Buffer)[] = cursor === null ? [] : ['CURSOR', cursor];
    const [next, items]: ScanPage = await call(
      'RKV.SCAN',
      '',
      '',
      'KEYSONLY',
      'LIMIT',
      CHUNK_ITEMS,
      ...options,
    );
    yield items.map(([key, , revision, expiresAt]) => ({ key, revision, expiresAt }));
    cursor = next;
  } while (cursor !== null);
}

/** Reads the keys of an rkv cluster, all of which any of its nodes serves. Returns whether they changed. */
async function readRkv(connection: RedisConnection, spool: RecordSpool): Promise<boolean> {
  const { call } = connection;
  const { readOptions } = spool;
  let selected = 0;
  const keys: CheckedKeys = {
    databases: readOptions.database === null ? USER_DATABASES : [readOptions.database],
    prefix: '',
    call,
    async *scan(database) {
      if (database !== selected) await call('SELECT', database);
      selected = database;
      yield* scanRkv(connection);
    },
    now: () =>
      call<[Buffer, Buffer]>('TIME').then(
        ([seconds, micros]) => 1000 * Number(seconds) + Number(micros) / 1000,
        // The user may lack the right.
        readOptions.now,
      ),
    // Asked only if the keys could not be counted. The Redis port does not show every shard's commit index.
    isIdle() {
      throw sourceChanged(
        'the source did not count its keys in a transaction, so changes cannot be ruled out',
        'allow its user MULTI, EXEC and DBSIZE',
      );
    },
  };
  const check = new RevisionCheck(keys);
  try {
    await readSourceLibraries(connection, readOptions);
    for (const database of keys.databases)
      for await (const page of keys.scan(database)) {
        check.add(database, page);
        const found = await Promise.all(
          page.map(({ key }) => inspectKey(call, key as Buffer, true)),
        );
        const source = { database, call, hasFieldExpiry: true };
        for await (const record of readKeys(
          source,
          found.filter((info) => info !== null),
        ))
          spool.add({ record });
      }
    return await check.mayHaveChanged();
  } finally {
    check.close();
  }
}

type Info = Awaited<ReturnType<RedisConnection['info']>>;

const readInfo = (masters: readonly RedisMaster[]): Promise<Info[]> =>
  Promise.all(masters.map((master) => withRedis(master, (server) => server.info('default'))));

/**
 * Compares the replies of INFO from the same servers at two times.
 *
 * @returns `saved` if a save has reset a server's count of writes, so that it shows nothing.
 */
export function compareCounters(
  before: readonly Info[],
  after: readonly Info[],
): 'unchanged' | 'saved' | 'changed' {
  const results = before.map((old, i) => {
    const differs = (...names: string[]) => names.some((name) => old[name] !== after[i]?.[name]);
    if (differs('run_id', 'role', 'evicted_keys')) return 'changed';
    if (old.role !== 'master' && differs('master_replid')) return 'changed';
    if (differs('rdb_saves', 'rdb_last_save_time'))
      return after[i]?.rdb_changes_since_last_save === '0' ? 'saved' : 'changed';
    return differs('rdb_changes_since_last_save') ? 'changed' : 'unchanged';
  });
  if (results.includes('changed')) return 'changed';
  return results.includes('saved') ? 'saved' : 'unchanged';
}

/** Reads the keys of Redis, and stops early unless its counters stay the same. */
async function readWhileUnchanged(masters: readonly RedisMaster[], spool: RecordSpool) {
  const before = await readInfo(masters);
  const compare = async () => compareCounters(before, await readInfo(masters));
  let nextPollAt = performance.now() + POLL_INTERVAL_MS;
  try {
    for await (const item of readRedis(spool.readOptions)) {
      spool.add(item);
      if (performance.now() < nextPollAt) continue;
      const result = await compare();
      if (result !== 'unchanged') return result;
      nextPollAt = performance.now() + POLL_INTERVAL_MS;
    }
  } catch (error) {
    // A read fails if its key gets another type or shrinks meanwhile.
    const mayBeRace = error instanceof RkvError && error.code === 'CONFLICT';
    if (mayBeRace && (await compare()) === 'changed') return 'changed';
    throw error;
  }
  return compare();
}

/** @param problem - Why reading key by key is not enough. */
async function copySnapshot(
  masters: readonly RedisMaster[],
  problem: string,
  { database, onOmitted, report }: CopyOptions,
): Promise<RecordReader> {
  const noSnapshot = (reason: string): RkvError =>
    sourceChanged(`${problem}, and ${reason}`, 'stop its writers, use rkv migrate follow');
  const master = masters[0] as RedisMaster;
  if (masters.length > 1)
    throw noSnapshot('the masters of a Redis Cluster have no common snapshot');
  const state = await inspectMaster(master).catch((error: RkvError) => {
    throw noSnapshot(error.message);
  });
  try {
    checkHeadroom(state);
  } catch {
    throw noSnapshot('the replication backlog that a snapshot starts would exceed its maxmemory');
  }
  const file = SeekableFile.temporary();
  await downloadSnapshot(master, file, (size) =>
    report({
      keys: 0,
      bytes: file.length,
      fraction: size < Infinity ? file.length / size : undefined,
    }),
  ).catch((error: RkvError) => {
    const isRefusal = ['NOT_ALLOWED', 'UNREACHABLE', 'CONFLICT'].includes(error.code);
    throw isRefusal ? noSnapshot(`it sent no snapshot (${error.message})`) : error;
  });
  const name = `the snapshot of ${state.address}`;
  await verifyRdb(file, name, report);
  for (const omission of await findOmissions(masters)) onOmitted?.(omission);
  // The import reads the indexes from the server.
  const omit = (omission: string) => omission === OMISSIONS.savedIndexes || onOmitted?.(omission);
  return (options) => readRdb(file, name, { ...options, database, onOmitted: omit });
}

/**
 * The temporary file stays open until the process exits.
 *
 * @throws {RkvError} `CONFLICT` if the source changed meanwhile, and has no snapshot to give.
 */
export async function copyServer(options: CopyOptions): Promise<RecordReader> {
  const masters = await findMasters(options);
  const info = await readInfo(masters);
  if (info[0]?.rkv_version !== undefined) {
    for (const omission of await findOmissions(masters)) options.onOmitted?.(omission);
    const spool = new RecordSpool(options);
    if (await withRedis(masters[0] as RedisMaster, (connection) => readRkv(connection, spool)))
      throw sourceChanged(
        'the source changed while it was being read',
        'stop its writers, copy a snapshot with rkv export --endpoints SOURCE | rkv import - --endpoints TARGET',
      );
    return (readOptions) => spool.read(readOptions);
  }
  if (info.some((fields) => fields.rdb_changes_since_last_save === undefined))
    return copySnapshot(masters, "the source's INFO does not show whether it changes", options);
  // Redis saves some time after its last write, which resets the counter that would show a change. A quiet
  // server does not save twice, so a second attempt succeeds without a fork.
  for (let isFirst = true; ; isFirst = false) {
    const spool = new RecordSpool(options);
    const result = await readWhileUnchanged(masters, spool);
    if (result === 'unchanged') return (readOptions) => spool.read(readOptions);
    spool.close();
    if (result === 'changed' || !isFirst)
      return copySnapshot(masters, 'the source changed while it was being read', options);
  }
}
