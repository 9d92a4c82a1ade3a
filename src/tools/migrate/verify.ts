/**
 * Compares a cluster with Redis, without writing to either. One scan compares each of rkv's keys, and
 * a second looks for keys that only Redis has.
 *
 * While the cluster follows Redis, a mismatch may be just replication lag. It is a difference only if:
 *
 * 1. the key is watched in Redis,
 * 2. the import then catches up,
 * 3. the key still does not match, and
 * 4. Redis reports that it has not been written since step 1.
 */
import { isDeepStrictEqual } from 'node:util';
import { bytesField } from '../../api/kv-json.js';
import { MAX_KEY_BYTES, MAX_USER_DATABASE } from '../../api/limits.js';
import type { Client } from '../../client/client.js';
import { toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { parseLibraryName } from '../../kv/scripting/source.js';
import { keySlot, SLOTS } from '../../shard/slot.js';
import {
  awaitCaughtUp,
  checkDatabases,
  checkpointOf,
  latestImport,
  reachableSource,
  readCheckpoint,
} from './checkpoint.js';
import { compareKey, digestIfStream } from './compare-key.js';
import type { SourceClock } from './expiry-tolerance.js';
import { clusterDatabase, scanCluster } from './export.js';
import { type CountDifference, compareCounts } from './index-counts.js';
import { isSameIndex, readIndexes } from './indexes.js';
import { readLibraries } from './libraries.js';
import { CHUNK_ITEMS, type KeyName, lazyChunks, type Totals } from './records.js';
import {
  countKeys,
  findMasters,
  inspectKey,
  RedisConnection,
  type RedisDatabase,
  type RedisMaster,
  type RedisOptions,
  readSourceLibraries,
  scanRedis,
  selectDatabase,
  unsupportedReason,
  withRedis,
} from './redis-source.js';
import { readDialect } from './search-dialect.js';
import { displayName, readSourceIndexes } from './source-indexes.js';
import type { KeyInfo, SourceDatabase } from './source-key.js';
import { ifAllowed } from './target.js';
import type { DifferenceKind, KeyCopy } from './types/value-type.js';

const MAX_DIFFERENCES = 1000;
const MAX_CHANGING_KEYS_LISTED = 20;
/** EXEC does not tell which watched key was written, so each needs its own connection. */
const WATCH_CONNECTIONS = 32;
const WATCH_ATTEMPTS = 2;
/** Keeps Redis's `timeout` from closing a connection while others are in use. */
const PING_INTERVAL_MS = 1000;

export interface VerifyOptions {
  /** The database that holds the keys of the one in the source's URL. Default: the same number. */
  readonly database?: number | undefined;
  readonly ttlToleranceMs: number;
  /** How long to wait for the import to catch up. */
  readonly waitTimeoutMs: number;
  /** Whether keys may be missing if rkv has no such type or database, and indexes that it cannot have. */
  readonly skipUnsupported: boolean;
  readonly report: (totals: Totals) => void;
}

/** Keys have the number that their database has in rkv. */
export interface Verification {
  /** Whether everything was compared, and nothing differs. */
  verified: boolean;
  /** How many of rkv's keys were compared. */
  keys: number;
  readonly differences: (KeyName & { readonly kind: DifferenceKind })[];
  /** The source's libraries that rkv lacks, or has with other code. Null if either refuses to list them. */
  libraries: string[] | null;
  /** Like `libraries`, for search indexes. */
  indexes: string[] | null;
  /** The indexes that have the same definition on both sides, but not as many documents. */
  readonly indexCounts: CountDifference[];
  /** The indexes whose documents could not be counted, since they kept changing or were not filled in time. */
  readonly uncountedIndexes: string[];
  /** The default search dialects, if they differ and the source has indexes. */
  dialect: { readonly expected: number; readonly actual: number } | null;
  /** How many keys were written too often to be verified, and the first of them. */
  changing: number;
  readonly changingKeys: KeyName[];
  /** Whether the comparison stopped early, because of too many differences. */
  truncated: boolean;
}

export function countDifferences(result: Verification): number {
  const { differences, libraries, indexes, indexCounts, dialect } = result;
  const lists = [differences, libraries, indexes, indexCounts];
  return lists.reduce((sum, list) => sum + (list?.length ?? 0), Number(dialect !== null));
}

/** Reads a master's clock once, and adds the time that passes here. */
async function readClock(client: Client, master: RedisMaster): Promise<SourceClock> {
  // Unlike TIME, INFO needs no further permission. A proxy may omit the field.
  const { server_time_usec: micros } = await withRedis(master, (server) => server.info('server'));
  const startMs = micros === undefined ? client.clusterTime() : Number(micros) / 1000;
  const offsetMs = startMs - performance.now();
  return () => Math.floor(offsetMs + performance.now());
}

/** Connects to one database of each master, on demand. */
class SourceConnections {
  /** The master of each slot. */
  readonly #owners: RedisMaster[];
  readonly #database: number;
  readonly #now: SourceClock;
  /** By lane and the master's slots. Lane 0 serves reads, and each of the others one watch. */
  readonly #databases = new Map<string, Promise<RedisDatabase | null>>();
  readonly #connections: RedisConnection[] = [];
  readonly #pingTimer = setInterval(() => {
    // The next read reports a failure.
    for (const { call } of this.#connections) call('PING').catch(() => undefined);
  }, PING_INTERVAL_MS);

  constructor(masters: readonly RedisMaster[], database: number, now: SourceClock) {
    this.#database = database;
    this.#now = now;
    this.#owners = Array(SLOTS).fill(masters[0]);
    for (const master of masters)
      for (const [, first, last] of master.slots.matchAll(/(\d+)-(\d+)/g))
        this.#owners.fill(master, Number(first), Number(last) + 1);
  }

  /** Returns null if the master has no such database. */
  to(master: RedisMaster, lane = 0): Promise<RedisDatabase | null> {
    const id = `${lane} ${master.slots}`;
    const database = this.#databases.get(id) ?? this.#open(master);
    this.#databases.set(id, database);
    return database;
  }

  async inspect(key: Buffer, lane = 0): Promise<KeyCopy | null> {
    const server = await this.to(this.#owners[keySlot(key)] as RedisMaster, lane);
    const info = server && (await inspectKey(server.call, key, server.hasExpireTime, this.#now));
    return info && { ...info, server };
  }

  /** Returns a function that ends the watch, and tells whether the key has been written. */
  async watch(key: Buffer, lane: number): Promise<() => Promise<boolean>> {
    const server = await this.to(this.#owners[keySlot(key)] as RedisMaster, lane);
    await server?.call('WATCH', key);
    // WATCH does not notice the commands of consumer groups.
    const digestStream = () => unlessReplaced(this.inspect(key, lane).then(digestIfStream));
    const before = await digestStream();
    return async () => {
      const after = await digestStream();
      const [, replies] = await Promise.all([server?.call('MULTI'), server?.call('EXEC')]);
      return replies === null || after === 'value' || !isDeepStrictEqual(before, after);
    };
  }

  async close(): Promise<void> {
    clearInterval(this.#pingTimer);
    await Promise.allSettled(this.#databases.values());
    for (const connection of this.#connections) connection.close();
  }

  async #open(master: RedisMaster): Promise<RedisDatabase | null> {
    const connection = await RedisConnection.open(master);
    this.#connections.push(connection);
    return selectDatabase(connection.call, this.#database).catch((error: RkvError) => {
      if (!/out of range|not allowed in cluster mode/.test(error.message)) throw error;
      return null;
    });
  }
}

/** A key or consumer group that is replaced or deleted between two reads counts as a mismatch. */
const unlessReplaced = <T>(reading: Promise<T>): Promise<T | 'value'> =>
  reading.catch((error: RkvError) => {
    if (
      error.code === 'WRONG_TYPE' ||
      /WRONGTYPE|wrong Redis type|NOGROUP|no such key|while being read/.test(error.message)
    )
      return 'value';
    throw error;
  });

/** One database in Redis and in rkv. */
interface DatabasePair {
  readonly source: SourceConnections;
  readonly target: SourceDatabase;
}

interface Mismatch {
  readonly key: Buffer;
  readonly kind: DifferenceKind;
}

const canStore = ({ database }: SourceDatabase, key: Buffer): boolean =>
  key.length <= MAX_KEY_BYTES && database <= MAX_USER_DATABASE;

/** Bisects, since EXISTS returns only a count. */
async function findMissing(target: SourceDatabase, keys: Buffer[]): Promise<Buffer[]> {
  const storable = keys.filter((key) => canStore(target, key));
  const count = storable.length && (await target.call<number>('EXISTS', ...storable));
  if (count === keys.length) return [];
  if (count === 0) return keys;
  const halves = [keys.slice(0, keys.length >> 1), keys.slice(keys.length >> 1)];
  return (await Promise.all(halves.map((half) => findMissing(target, half)))).flat();
}

/**
 * @throws {RkvError} `TIMEOUT` if an import does not catch up, `NOT_READY` if it restarts or the source
 *   fails over meanwhile, or the error of a read.
 */
export async function verifyImport(
  client: Client,
  url: RedisOptions,
  options: VerifyOptions,
): Promise<Verification> {
  const redis = await reachableSource(client, url);
  const masters = await findMasters(redis);
  const open = await readCheckpoint(client);
  if (open?.checkpoint?.sourceDatabase !== null)
    checkDatabases(open?.checkpoint ?? null, redis.database, options.database ?? null);
  // A copy that is under way changes the import's ID.
  if (open !== null) await awaitCaughtUp(client, redis, options.waitTimeoutMs);
  /** The import that is following Redis, if any. */
  const importId = (await readCheckpoint(client))?.id;
  const result: Verification = {
    verified: false,
    keys: 0,
    differences: [],
    libraries: [],
    indexes: [],
    indexCounts: [],
    uncountedIndexes: [],
    dialect: null,
    changing: 0,
    changingKeys: [],
    truncated: false,
  };
  /** The differences that the result lists, since a scan may return a key again. */
  const listed = new Set<string>();
  const now = await readClock(client, masters[0] as RedisMaster);
  const tolerance = { ttlMs: options.ttlToleranceMs, lagMs: 0, now };
  /** Each key is scanned twice: in rkv and in Redis. */
  const scans = { done: 0, total: 0, bytes: 0 };

  async function catchUp(): Promise<void> {
    if (importId !== undefined) await awaitCaughtUp(client, redis, options.waitTimeoutMs);
    const latest = await latestImport(client);
    if (latest !== null) tolerance.lagMs = (await checkpointOf(client, latest.id))?.maxLagMs ?? 0;
  }

  async function verifyDatabase(pair: DatabasePair): Promise<void> {
    const suspects: Buffer[] = [];
    for await (const keys of findSuspects(pair)) {
      if (suspects.push(...keys) >= CHUNK_ITEMS) await recheck(pair, suspects.splice(0));
      if (result.truncated) return;
      options.report({
        keys: result.keys,
        bytes: scans.bytes,
        fraction: scans.done / (scans.total || 1),
      });
    }
    if (suspects.length > 0) await recheck(pair, suspects);
  }

  async function* findSuspects(pair: DatabasePair): AsyncGenerator<Buffer[]> {
    const { database } = pair.target;
    for await (const page of database > MAX_USER_DATABASE ? [] : scanCluster(client, database)) {
      result.keys += page.length;
      scans.done += page.length;
      for (const { value, bytes } of page) scans.bytes += value?.length ?? bytes;
      yield (await compare(pair, page)).map(({ key }) => key);
    }
    for (const master of masters) {
      const server = await pair.source.to(master);
      for await (const page of server ? scanRedis(server.call) : []) {
        scans.done += page.length;
        for (const keys of lazyChunks(page)) yield findMissing(pair.target, keys);
      }
    }
  }

  /** @param item - A key, or what a scan of rkv has returned for it. */
  async function inspect({ source, target: server }: DatabasePair, item: Buffer | KeyInfo) {
    if (!Buffer.isBuffer(item))
      return { expected: await source.inspect(item.key), actual: { ...item, server } };
    const isStorable = canStore(server, item);
    const [expected, actual] = await Promise.all([
      source.inspect(item),
      isStorable ? inspectKey(server.call, item, true) : null,
    ]);
    if (actual !== null) return { expected, actual: { ...actual, server } };
    const isUnsupported =
      !isStorable || (expected !== null && unsupportedReason(expected) !== null);
    return { expected: isUnsupported && options.skipUnsupported ? null : expected, actual };
  }

  async function compare(
    pair: DatabasePair,
    items: readonly (Buffer | KeyInfo)[],
  ): Promise<Mismatch[]> {
    const mismatches: Mismatch[] = [];
    const found: { key: Buffer; expected: KeyCopy | null; actual: KeyCopy | null }[] = [];
    await Promise.all(
      items.map(async (item) => {
        const key = Buffer.isBuffer(item) ? item : item.key;
        const copies = await unlessReplaced(inspect(pair, item));
        if (copies === 'value') mismatches.push({ key, kind: copies });
        else found.push({ key, ...copies });
      }),
    );
    for (const chunk of lazyChunks(found, ({ expected, actual }) =>
      Math.max(expected?.bytes ?? 0, actual?.bytes ?? 0),
    ))
      await Promise.all(
        chunk.map(async ({ key, expected, actual }) => {
          const kind = await unlessReplaced(compareKey(expected, actual, tolerance));
          if (kind !== null) mismatches.push({ key, kind });
        }),
      );
    return mismatches;
  }

  async function recheck(pair: DatabasePair, suspects: readonly Buffer[]): Promise<void> {
    await catchUp();
    const mismatches = await compare(pair, suspects);
    if (importId === undefined) {
      for (const mismatch of mismatches) addDifference(pair, mismatch);
      return;
    }
    const changing = mismatches.map(({ key }) => key);
    for (let attempt = 0; attempt < WATCH_ATTEMPTS; attempt++)
      for (const queue = changing.splice(0); queue.length > 0 && !result.truncated;)
        changing.push(...(await compareWatched(pair, queue.splice(0, WATCH_CONNECTIONS))));
    result.changing += changing.length;
    for (const key of changing.slice(0, MAX_CHANGING_KEYS_LISTED - result.changingKeys.length))
      result.changingKeys.push({ database: pair.target.database, ...bytesField('key', key) });
  }

  /** Records the differences, and returns the keys whose mismatch a write may explain. */
  async function compareWatched(pair: DatabasePair, keys: readonly Buffer[]): Promise<Buffer[]> {
    const watches = await Promise.all(keys.map((key, i) => pair.source.watch(key, 1 + i)));
    await catchUp();
    const mismatches = await compare(pair, keys);
    const wasWritten = await Promise.all(watches.map((end) => end()));
    const changing: Buffer[] = [];
    for (const mismatch of mismatches) {
      if (wasWritten[keys.indexOf(mismatch.key)]) changing.push(mismatch.key);
      else addDifference(pair, mismatch);
    }
    return changing;
  }

  function addDifference({ target: { database } }: DatabasePair, { key, kind }: Mismatch): void {
    const id = `${database}:${toByteKey(key)}`;
    if (listed.has(id)) return;
    listed.add(id);
    if (result.differences.length === MAX_DIFFERENCES) result.truncated = true;
    else result.differences.push({ database, ...bytesField('key', key), kind });
  }

  async function compareLibraries(): Promise<string[] | null> {
    const expected: Buffer[] = [];
    const refusals: RkvError[] = [];
    await withRedis(masters[0] as RedisMaster, (connection) =>
      readSourceLibraries(connection, {
        onLibrary: (code) => expected.push(code),
        onUnsupported: (error) => refusals.push(error),
      }),
    );
    await catchUp();
    const actual = expected.length > 0 ? await ifAllowed(readLibraries(client)) : [];
    if (refusals.length > 0 || actual === undefined) return null;
    return expected
      .filter((code) => !actual.some((other) => code.equals(other)))
      .map((code) => parseLibraryName(code));
  }

  async function compareIndexes(): Promise<string[] | null> {
    const databases = { sourceDatabase: redis.database, targetDatabase: options.database ?? null };
    const source = await readSourceIndexes(masters, databases);
    const { definitions, unsupported, isListed } = source;
    await catchUp();
    const actual = definitions.length > 0 ? await ifAllowed(readIndexes(client)) : [];
    if (!isListed || actual === undefined) return null;
    if (source.dialect !== null) {
      const dialect = await ifAllowed(readDialect(client));
      if (dialect === undefined) return null;
      if (dialect !== source.dialect)
        result.dialect = { expected: source.dialect, actual: dialect };
    }
    const copied = definitions.filter((index) => actual.some((other) => isSameIndex(index, other)));
    for (const index of copied) {
      const outcome = await compareCounts(client, masters, index, { ...options, catchUp });
      if (outcome === 'unverified') result.uncountedIndexes.push(displayName(index));
      else if (outcome !== 'equal') result.indexCounts.push(outcome);
    }
    return [
      ...definitions.filter((index) => !copied.includes(index)),
      ...(options.skipUnsupported ? [] : unsupported),
    ].map(displayName);
  }

  result.libraries = await compareLibraries();
  const selected = redis.database;
  const databases = new Set(selected === null ? Array(MAX_USER_DATABASE + 1).keys() : [selected]);
  for (const master of masters)
    for (const { database, keys } of await withRedis(master, (server) =>
      countKeys(server, selected),
    )) {
      databases.add(database);
      scans.total += 2 * keys;
    }
  for (const database of databases) {
    if (result.truncated) break;
    const source = new SourceConnections(masters, database, now);
    const target = clusterDatabase(client, options.database ?? database);
    await verifyDatabase({ source, target }).finally(() => source.close());
  }
  // Last, so that rkv has had the most time to fill its indexes.
  result.indexes = await compareIndexes();
  const isComplete =
    result.changing + result.uncountedIndexes.length === 0 &&
    result.libraries !== null &&
    result.indexes !== null;
  result.verified = isComplete && countDifferences(result) === 0;
  // A new copy empties rkv, and a deposed master no longer sees the writes. Both void the result.
  const isSameImport = (await readCheckpoint(client))?.id === importId;
  if (isSameImport && isDeepStrictEqual(await findMasters(redis), masters)) return result;
  const event = isSameImport ? "the source's masters changed" : 'an import started or ended';
  throw new RkvError('NOT_READY', `${event} during the verification`, { hint: 'run it again' });
}
