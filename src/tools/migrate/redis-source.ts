/** Reads all keys of a Redis server, or of every master of a Redis Cluster. */
import { RkvError } from '../../common/errors.js';
import { bytesField } from '../../common/kv-json.js';
import { MAX_USER_DATABASE, MAX_VALUE_BYTES } from '../../common/limits.js';
import { SLOTS } from '../../common/shard/slot.js';
import { CHUNK_BYTES, CHUNK_ITEMS } from './chunks.js';
import { type Call, type KeyInfo, readKeys } from './key-reader.js';
import { describeKey, type KeyRecord, RECORD_SCHEMAS, type SourceRecord } from './records.js';
import { RedisConnection, type RedisOptions } from './redis-connection.js';

/** Used if MEMORY USAGE is disabled, as in some hosted services. */
const ASSUMED_COLLECTION_BYTES = CHUNK_BYTES / 32;

export interface RedisSourceOptions extends RedisOptions {
  /** Whether the keys go to another database, so that the source's number does not matter. */
  readonly hasTargetDatabase: boolean;
  /** Called for a key that rkv cannot store. The key is skipped unless this throws. */
  readonly onUnsupported: (error: RkvError) => void;
}

interface Database {
  readonly call: Call;
  readonly database: number;
  readonly keyCount: number;
}

type SlotRange = [first: number, last: number, master: [host: Buffer | null, port: number]];

async function findMasters({ call }: RedisConnection, seed: RedisOptions): Promise<RedisOptions[]> {
  const mode = /^(?:redis|server)_mode:(\w+)/m.exec(String(await call('INFO', 'server')))?.[1];
  if (mode === 'sentinel')
    throw new RkvError('USAGE', "the source is a Sentinel; use the master's address");
  if (mode !== 'cluster') return [seed];
  const masters = new Map<string, RedisOptions>();
  let slotCount = 0;
  for (const [first, last, [host, port]] of await call<SlotRange[]>('CLUSTER', 'SLOTS')) {
    slotCount += last - first + 1;
    masters.set(`${host}:${port}`, { ...seed, host: host?.toString() || seed.host, port });
  }
  if (slotCount === SLOTS) return [...masters.values()];
  throw new RkvError('CONFLICT', `the Redis Cluster serves only ${slotCount} of ${SLOTS} slots`);
}

async function listDatabases(
  { call }: RedisConnection,
  options: RedisSourceOptions,
): Promise<Database[]> {
  // Unlike INFO, DBSIZE fails while the server is still loading its data.
  await call('DBSIZE');
  const lines = String(await call('INFO', 'keyspace')).matchAll(/^db(\d+):keys=(\d+)/gm);
  const databases = Array.from(lines, ([, database, keyCount]) => ({
    call,
    database: Number(database),
    keyCount: Number(keyCount),
  })).filter(({ database }) => database === (options.database ?? database));
  const excess = databases.find(({ database }) => database > MAX_USER_DATABASE);
  if (excess === undefined || options.hasTargetDatabase) return databases;
  throw new RkvError(
    'LIMIT',
    `the source has keys in database ${excess.database}, but rkv has only 0 to ${MAX_USER_DATABASE}`,
    {
      hint: `import one database at a time, such as --from redis://HOST/${excess.database} --database 1`,
    },
  );
}

const isSupported = (probe: Promise<unknown>): Promise<boolean> =>
  probe.then(
    () => true,
    (error: RkvError) => error.code !== 'UNKNOWN_COMMAND',
  );

/** Returns null if the key has disappeared. */
async function inspectKey(
  call: Call,
  key: Buffer,
  hasExpireTime: boolean,
): Promise<KeyInfo | null> {
  const [type, time] = await Promise.all([
    call('TYPE', key).then(String),
    call<number>(hasExpireTime ? 'PEXPIRETIME' : 'PTTL', key),
  ]);
  if (type === 'none' || time < -1) return null;
  const expiresAt =
    time === -1 ? null : Math.min(time + (hasExpireTime ? 0 : Date.now()), Number.MAX_SAFE_INTEGER);
  const bytes =
    type === 'string'
      ? call('STRLEN', key)
      : call('MEMORY', 'USAGE', key).catch(() => ASSUMED_COLLECTION_BYTES);
  return { key, type, expiresAt, bytes: Number(await bytes) };
}

function unsupportedReason({ type, bytes }: KeyInfo): string | null {
  if (!Object.hasOwn(RECORD_SCHEMAS, type)) return `the type ${type} is not supported`;
  return type === 'string' && bytes > MAX_VALUE_BYTES
    ? `the value has ${bytes} bytes, the limit is ${MAX_VALUE_BYTES}`
    : null;
}

async function* readDatabase(
  { call, database }: Database,
  { onUnsupported }: RedisSourceOptions,
): AsyncGenerator<KeyRecord> {
  // Databases are read in ascending order, and some services reject SELECT.
  if (database !== 0) await call('SELECT', database);
  // Without arguments, a known command fails with a different error.
  const hasExpireTime = await isSupported(call('PEXPIRETIME'));
  const hasFieldExpiry = await isSupported(call('HPEXPIRETIME'));
  const isStorable = (info: KeyInfo): boolean => {
    const reason = unsupportedReason(info);
    if (reason !== null)
      onUnsupported(
        new RkvError(
          'LIMIT',
          `${describeKey({ database, ...bytesField('key', info.key) })}: ${reason}`,
        ),
      );
    return reason === null;
  };
  let cursor = '0';
  do {
    const [next, names] = await call<[Buffer, Buffer[]]>('SCAN', cursor, 'COUNT', CHUNK_ITEMS);
    const keys = await Promise.all(names.map((name) => inspectKey(call, name, hasExpireTime)));
    yield* readKeys(
      { database, call, hasFieldExpiry },
      keys.filter((info) => info !== null).filter(isStorable),
    );
    cursor = next.toString();
  } while (cursor !== '0');
}

/**
 * Yields the keys in no particular order. Like SCAN, it may yield a key twice.
 *
 * @throws {RkvError} `UNREACHABLE`, `NOT_ALLOWED`, or `CONFLICT` for any other error from Redis.
 */
export async function* readRedis(options: RedisSourceOptions): AsyncGenerator<SourceRecord> {
  const seed = await RedisConnection.open(options);
  const masters = await findMasters(seed, options).finally(() => seed.close());
  // Connecting twice validates all masters first, without leaving connections to time out as idle.
  let keyCount = 0;
  for (const master of masters) {
    const connection = await RedisConnection.open(master);
    for (const database of await listDatabases(connection, options).finally(() =>
      connection.close(),
    ))
      keyCount += database.keyCount;
  }
  let keysRead = 0;
  for (const master of masters) {
    const connection = await RedisConnection.open(master);
    try {
      for (const database of await listDatabases(connection, options)) {
        for await (const record of readDatabase(database, options)) {
          if (!record.more) keysRead++;
          yield { record, fraction: keysRead / keyCount };
        }
      }
    } finally {
      connection.close();
    }
  }
}
