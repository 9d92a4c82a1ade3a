/** Reads all keys of a Redis server, or of every master of a Redis Cluster. */

import { isIP } from 'node:net';
import { Redis, ReplyError } from 'ioredis';
import { RkvError } from '../../common/errors.js';
import { bytesField } from '../../common/kv-json.js';
import { MAX_PATCHED_STRING_BYTES, MAX_USER_DATABASE } from '../../common/limits.js';
import { SLOTS } from '../../common/shard/slot.js';
import { type Call, type KeyInfo, readKeys } from './key-reader.js';
import {
  CHUNK_BYTES,
  CHUNK_ITEMS,
  describeKey,
  type KeyRecord,
  RECORD_SCHEMAS,
  type ReadOptions,
  type SourceRecord,
  withContext,
} from './records.js';

export interface RedisUrl {
  readonly host: string;
  readonly port: number;
  readonly usesTls: boolean;
  /** The user name and password are empty if absent. */
  readonly username: string;
  readonly password: string;
  /** Null selects all databases. */
  readonly database: number | null;
}

export interface RedisOptions extends RedisUrl {
  readonly timeoutMs: number;
  /** PEM certificates to trust instead of the default ones. */
  readonly ca?: string | undefined;
}

/** @throws {RkvError} `USAGE`. */
export function parseRedisUrl(text: string): RedisUrl {
  try {
    const { protocol, hostname, port, username, password, pathname, search, hash } = new URL(text);
    if (
      /^rediss?:$/.test(protocol) &&
      hostname !== '' &&
      /^(\/\d*)?$/.test(pathname + search + hash)
    )
      return {
        host: hostname.replace(/^\[|\]$/g, ''),
        port: Number(port || 6379),
        usesTls: protocol === 'rediss:',
        username: decodeURIComponent(username),
        password: decodeURIComponent(password),
        database: pathname.length > 1 ? Number(pathname.slice(1)) : null,
      };
  } catch {
    // The parser's error would repeat the URL, which may contain a password.
  }
  throw new RkvError('USAGE', '--from must have the form redis[s]://[user@]host[:port][/database]');
}

/** A connection to the Redis server that an import reads. Its errors never contain credentials. */
class RedisConnection {
  readonly #options: RedisOptions;
  readonly #redis: Redis;
  /** ioredis rejects commands with a generic error, and reports the cause as an event. */
  #failure: Error | null = null;

  private constructor(options: RedisOptions) {
    const { host, port, usesTls, ca, username, password, timeoutMs } = options;
    this.#options = options;
    this.#redis = new Redis({
      host,
      port,
      username,
      password,
      ...(usesTls && { tls: { ca, ...(isIP(host) === 0 && { servername: host }) } }),
      protocol: 2,
      lazyConnect: true,
      enableReadyCheck: false,
      disableClientInfo: true,
      connectTimeout: timeoutMs,
      commandTimeout: timeoutMs,
      // A SCAN cursor would silently skip keys after a restart or failover of the source.
      retryStrategy: () => null,
    }).on('error', (error) => {
      this.#failure ??= error;
    });
  }

  /** @throws {RkvError} `UNREACHABLE` or `NOT_ALLOWED`. */
  static async open(options: RedisOptions): Promise<RedisConnection> {
    const connection = new RedisConnection(options);
    try {
      await connection.#redis.connect();
      return connection;
    } catch (error) {
      connection.close();
      throw connection.#toRkvError(error);
    }
  }

  readonly call: Call = <Shape>(...[name, ...args]: Parameters<Call>) => {
    const { stream } = this.#redis;
    // Sends concurrent commands with one system call.
    if (stream.writableCorked === 0) {
      stream.cork();
      process.nextTick(() => stream.uncork());
    }
    return this.#redis.callBuffer(name, args).catch((error) => {
      throw this.#toRkvError(error);
    }) as Promise<Shape>;
  };

  close(): void {
    this.#redis.disconnect();
  }

  #toRkvError(thrown: unknown): RkvError {
    const error = this.#failure ?? (thrown as Error);
    const { message: reason } = error;
    const { host, port } = this.#options;
    const message = `Redis at ${host}:${port}: ${reason || (error as NodeJS.ErrnoException).code}`;
    if (/^(NOAUTH|WRONGPASS|NOPERM|ERR invalid password)/.test(reason))
      return new RkvError('NOT_ALLOWED', message, {
        hint: 'check the user in the URL, and RKV_FROM_PASSWORD or --from-password-file',
      });
    if (error instanceof ReplyError)
      return new RkvError(
        /^ERR unknown command/i.test(reason) ? 'UNKNOWN_COMMAND' : 'CONFLICT',
        message,
      );
    return new RkvError('UNREACHABLE', message, {
      hint: 'check the address; TLS needs rediss://, and --from-cacert for a private CA',
    });
  }
}

/** Used if MEMORY USAGE is disabled, as in some hosted services. */
const ASSUMED_COLLECTION_BYTES = CHUNK_BYTES / 32;

type RedisSourceOptions = RedisOptions & ReadOptions;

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

/** Every master of a Redis Cluster has the same libraries. */
async function readLibraries({ call }: RedisConnection, options: RedisSourceOptions) {
  // FUNCTION may be unknown or denied, which matters only if there are libraries.
  if (!/^number_of_libraries:[1-9]/m.test(String(await call('INFO', 'memory')))) return;
  const libraries = await call<Buffer[][]>('FUNCTION', 'LIST', 'WITHCODE').catch((error) => {
    options.onUnsupported(withContext('function libraries', error) as RkvError);
    return [];
  });
  // The code is the last field.
  for (const fields of libraries) options.onLibrary(fields.at(-1) as Buffer);
}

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
  return type === 'string' && bytes > MAX_PATCHED_STRING_BYTES
    ? `the value has ${bytes} bytes, the limit is ${MAX_PATCHED_STRING_BYTES}`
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
  let masters: RedisOptions[];
  try {
    masters = await findMasters(seed, options);
    await readLibraries(seed, options);
  } finally {
    seed.close();
  }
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
