/** Reads all keys of a Redis server, or of every master of a Redis Cluster. */

import { isUtf8 } from 'node:buffer';
import { isIP } from 'node:net';
import { Redis, ReplyError } from 'ioredis';
import { bytesField } from '../../api/kv-json.js';
import { MAX_PATCHED_STRING_BYTES, MAX_USER_DATABASE } from '../../api/limits.js';
import { toPairs } from '../../api/reply.js';
import { RkvError } from '../../common/errors.js';
import { SLOTS } from '../../shard/slot.js';
import { readKeys } from './key-reader.js';
import { moduleOmission, OMISSIONS } from './omissions.js';
import {
  CHUNK_BYTES,
  CHUNK_ITEMS,
  describeKey,
  RECORD_SCHEMAS,
  type ReadOptions,
  type SourceRecord,
  withContext,
} from './records.js';
import type { Call, KeyInfo, SourceDatabase } from './source-key.js';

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
  /** Where `ca` came from, for printed commands. */
  readonly caFile?: string | undefined;
  /** Set if the address is a Sentinel's. The other credentials are then the master's. */
  readonly sentinel?: { readonly masterName: string; readonly password: string } | undefined;
}

export interface RedisMaster extends RedisOptions {
  /** Identifies the master across failovers: `0-99,200-299` in a Redis Cluster, otherwise empty. */
  readonly slots: string;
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
  // The first three end the host for a URL parser, and a percent sign starts an escape.
  const [, password = ''] = /^rediss?:\/\/[^:/]*:(.*)@/is.exec(text) ?? [];
  if (/[#/?]|%(?![0-9a-f]{2})/i.test(password))
    throw new RkvError(
      'USAGE',
      'the password in --from has one of # / ? %, which a URL must encode',
      {
        hint: 'pass it in RKV_FROM_PASSWORD instead, or write them as %23, %2F, %3F and %25',
      },
    );
  throw new RkvError('USAGE', '--from must have the form redis[s]://[user@]host[:port][/database]');
}

/** A connection to the Redis server that an import reads. Its errors never contain credentials. */
export class RedisConnection {
  readonly #options: RedisOptions;
  readonly #redis: Redis;
  /** ioredis rejects commands with a generic error, and reports the cause as an event. */
  #failure: Error | null = null;

  private constructor(options: RedisOptions) {
    const { host, port, usesTls, ca, timeoutMs } = options;
    this.#options = options;
    this.#redis = new Redis({
      host,
      port,
      ...(usesTls && { tls: { ca, ...(isIP(host) === 0 && { servername: host }) } }),
      protocol: 2,
      lazyConnect: true,
      enableReadyCheck: false,
      disableClientInfo: true,
      connectTimeout: timeoutMs,
      // Unlike `commandTimeout`, this needs no timer for each command.
      socketTimeout: timeoutMs,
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
      await connection.#logIn();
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

  /** Returns the fields of one section of INFO. */
  async info(section: string): Promise<Record<string, string | undefined>> {
    const lines = String(await this.call('INFO', section)).matchAll(/^([^:\r\n]+):(.*)/gm);
    return Object.fromEntries(Array.from(lines, ([, name, value]) => [name, value]));
  }

  /** ioredis's own login prints a warning for every connection if the server needs no password. */
  async #logIn(): Promise<void> {
    const { username, password } = this.#options;
    if (!username && !password) return;
    await this.#redis.call('AUTH', username ? [username, password] : [password]).catch((error) => {
      if (!/without any password configured|no password is set/.test(error.message)) throw error;
    });
  }

  #toRkvError(thrown: unknown): RkvError {
    return sourceError(this.#options, this.#failure ?? (thrown as Error));
  }
}

/** Resolves to null if the server replies with an error. */
export const unlessRefused = <T>(call: Promise<T>): Promise<T | null> =>
  call.catch((error: RkvError) => (error.code === 'UNREACHABLE' ? Promise.reject(error) : null));

/** Excludes a server that accepts a connection, and then stalls or fails the TLS handshake. */
export const NO_CONNECTION = /ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|ENOTFOUND|ETIMEDOUT/;

/** Converts a network error or a `ReplyError`. */
export function sourceError({ host, port, sentinel }: RedisOptions, error: Error): RkvError {
  const { message: reason } = error;
  const message = `Redis at ${host}:${port}: ${reason || (error as NodeJS.ErrnoException).code}`;
  if (/^(NOAUTH|WRONGPASS|NOPERM|ERR invalid password)/.test(reason))
    return new RkvError('NOT_ALLOWED', message, {
      hint: sentinel
        ? 'check RKV_FROM_SENTINEL_PASSWORD'
        : 'check the user in the URL, and RKV_FROM_PASSWORD or --from-password-file',
    });
  if (error instanceof ReplyError)
    return new RkvError(
      /^ERR unknown command/i.test(reason) ? 'UNKNOWN_COMMAND' : 'CONFLICT',
      message,
    );
  return new RkvError('UNREACHABLE', message, {
    hint: NO_CONNECTION.test(message)
      ? 'check the address, and that the server is up; with Redis Cluster or Sentinel, try again after the failover, or name another node in --from'
      : 'check the address; TLS needs rediss://, and --from-cacert for a private CA',
  });
}

export async function withRedis<T>(
  options: RedisOptions,
  use: (connection: RedisConnection) => Promise<T>,
): Promise<T> {
  const connection = await RedisConnection.open(options);
  return use(connection).finally(() => connection.close());
}

/** Used if MEMORY USAGE is disabled, as in some hosted services. */
const ASSUMED_COLLECTION_BYTES = CHUNK_BYTES / 32;

/** A string up to this length is read without asking for its length first. */
const SHORT_STRING_BYTES = 4096;

type RedisSourceOptions = RedisOptions &
  ReadOptions & {
    /** Returns the target's time in Unix milliseconds, to which the relative expiry times of Redis 6.2 are added. */
    readonly now: () => number;
  };

type ClusterNode = [host: Buffer | null, port: number];
type SlotRange = [first: number, last: number, master: ClusterNode, ...replicas: ClusterNode[]];
type OnPeer = (peer: RedisOptions) => void;

async function askCluster(call: Call, seed: RedisOptions, onPeer?: OnPeer): Promise<RedisMaster[]> {
  const toOptions = ([host, port]: ClusterNode) => ({
    ...seed,
    host: host?.toString() || seed.host,
    port,
  });
  const masters = new Map<string, RedisMaster>();
  const ranges = await call<SlotRange[]>('CLUSTER', 'SLOTS');
  let slotCount = 0;
  for (const [first, last, ...nodes] of ranges.sort(([a], [b]) => a - b)) {
    slotCount += last - first + 1;
    const master = toOptions(nodes[0]);
    const address = `${master.host}:${master.port}`;
    const earlier = masters.get(address)?.slots.concat(',') ?? '';
    masters.set(address, { ...master, slots: `${earlier}${first}-${last}` });
    for (const node of nodes) onPeer?.(toOptions(node));
  }
  if (slotCount === SLOTS) return [...masters.values()];
  throw new RkvError('CONFLICT', `the Redis Cluster serves only ${slotCount} of ${SLOTS} slots`);
}

async function askSentinel(call: Call, seed: RedisOptions, onPeer?: OnPeer): Promise<RedisMaster> {
  const name = seed.sentinel?.masterName;
  if (name === undefined)
    throw new RkvError('USAGE', 'the source is a Sentinel; name its master with --from-sentinel');
  const address = await call<Buffer[] | null>('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', name);
  if (address === null) throw new RkvError('USAGE', `the Sentinel has no master named '${name}'`);
  for (const fields of await call<Buffer[][]>('SENTINEL', 'SENTINELS', name)) {
    const { ip, port } = Object.fromEntries(toPairs(fields.map(String)));
    onPeer?.({ ...seed, host: String(ip), port: Number(port) });
  }
  const [host, port] = address;
  return { ...seed, sentinel: undefined, host: String(host), port: Number(port), slots: '' };
}

/**
 * Returns the servers that hold the keys, in the order of their first slots.
 *
 * @param onPeer - Receives the Sentinels or cluster nodes that could replace `seed`.
 */
export function findMasters(seed: RedisOptions, onPeer?: OnPeer): Promise<RedisMaster[]> {
  const login = seed.sentinel && { username: '', password: seed.sentinel.password };
  return withRedis({ ...seed, ...login }, async (connection) => {
    const server = await connection.info('server');
    const mode = server.redis_mode ?? server.server_mode;
    if (mode === 'sentinel') return [await askSentinel(connection.call, seed, onPeer)];
    if (seed.sentinel) throw new RkvError('USAGE', '--from-sentinel needs the URL of a Sentinel');
    return mode === 'cluster'
      ? askCluster(connection.call, seed, onPeer)
      : [{ ...seed, slots: '' }];
  });
}

/** @throws {RkvError} `CONFLICT` if the server is not a master, or is still loading its data. */
export const inspectMaster = (master: RedisMaster) =>
  withRedis(master, async (connection) => {
    const { slots, host, port } = master;
    const info = await connection.info('default');
    if (info.role !== 'master')
      throw new RkvError('CONFLICT', `Redis at ${host}:${port} is a replica; use its master`);
    if (info.loading === '1') throw new RkvError('CONFLICT', `Redis at ${host}:${port} is loading`);
    return {
      slots,
      address: `${host}:${port}`,
      replicationId: `${info.master_replid}`,
      offset: Number(info.master_repl_offset),
      /** Where the stream branched off from that of an earlier master, or from before a restart. */
      ancestor: {
        replicationId: `${info.master_replid2}`,
        offset: Number(info.second_repl_offset) - 1,
      },
      /** The lowest offset from which a replica can resume. */
      backlogStart: Number(info.repl_backlog_first_byte_offset) - 1,
      memory: {
        maxBytes: Number(info.maxmemory) || Infinity,
        usedBytes: Number(info.used_memory ?? 0) - Number(info.mem_not_counted_for_evict ?? 0),
        backlogBytes: Number(info.mem_replication_backlog ?? 0),
        maxBacklogBytes: Number(info.repl_backlog_size ?? 0),
        evicts: info.maxmemory_policy !== 'noeviction',
      },
      isValkey: info.valkey_version !== undefined,
      majorVersion: Number.parseInt(`${info.redis_version}`, 10),
      /** Changes by clients since `lastSave`. Expiry and commands without effect do not count. */
      changes: Number(info.rdb_changes_since_last_save),
      lastSave: `${info.rdb_saves} ${info.rdb_last_save_time}`,
      isMigrating: slots !== '' && /-[<>]-/.test(String(await connection.call('CLUSTER', 'NODES'))),
    };
  });

export type MasterState = Awaited<ReturnType<typeof inspectMaster>>;

/** Whether the master's data includes the stream with this replication ID up to `offset`. */
export const hasHistory = (master: MasterState, replicationId: string, offset: number): boolean =>
  [master, master.ancestor].some(
    (stream) => stream.replicationId === replicationId && stream.offset >= offset,
  );

/** Returns the number of keys in each non-empty database, or only in `selected`. */
export async function countKeys({ call }: RedisConnection, selected: number | null) {
  const lines = String(await call('INFO', 'keyspace')).matchAll(/^db(\d+):keys=(\d+)/gm);
  return Array.from(lines, ([, database, keys]) => ({
    database: Number(database),
    keys: Number(keys),
  })).filter(({ database }) => database === (selected ?? database));
}

async function listDatabases(connection: RedisConnection, options: RedisSourceOptions) {
  // Unlike INFO, DBSIZE fails while the server is still loading its data.
  await connection.call('DBSIZE');
  const databases = await countKeys(connection, options.database);
  const excess = databases.find(({ database }) => database > MAX_USER_DATABASE)?.database;
  if (excess === undefined || options.hasTargetDatabase) return databases;
  throw new RkvError(
    'LIMIT',
    `the source has keys in database ${excess}, but rkv has only 0 to ${MAX_USER_DATABASE}`,
    { hint: `import one database at a time, such as --from redis://HOST/${excess} --database 1` },
  );
}

const isSupported = (probe: Promise<unknown>): Promise<boolean> =>
  probe.then(
    () => true,
    (error: RkvError) => error.code !== 'UNKNOWN_COMMAND',
  );

/** Every master of a Redis Cluster has the same libraries. */
export async function readSourceLibraries(
  { call }: RedisConnection,
  options: Pick<ReadOptions, 'onLibrary' | 'onUnsupported'>,
) {
  // FUNCTION may be unknown or denied, which matters only if there are libraries. rkv does not count them.
  if (!/^(number_of_libraries:[1-9]|rkv_memory_limit:)/m.test(String(await call('INFO', 'memory'))))
    return;
  const libraries = await call<Buffer[][]>('FUNCTION', 'LIST', 'WITHCODE').catch((error) => {
    options.onUnsupported(withContext('function libraries', error) as RkvError);
    return [];
  });
  // The code is the last field.
  for (const fields of libraries) options.onLibrary(fields.at(-1) as Buffer);
}

/** Modules whose data is in keys or search indexes, which are handled separately. */
const KNOWN_MODULES = /^(ReJSON|json|search|bf|timeseries|vectorset|lua)$/;

async function findServerOmissions(connection: RedisConnection): Promise<string[]> {
  // An ACL or a hosted service may refuse any of these commands.
  const list = (...command: Parameters<Call>) =>
    connection.call<Buffer[]>(...command).catch(() => []);
  const [memory, modules, users, [, events]] = await Promise.all([
    connection.info('memory'),
    connection.call('INFO', 'modules').then(String, () => ''),
    list('ACL', 'USERS'),
    list('CONFIG', 'GET', 'notify-keyspace-events'),
  ]);
  const moduleNames = modules.match(/(?<=^module:name=)[^,]+/gm) ?? [];
  return [
    ...moduleNames.map((name) => !KNOWN_MODULES.test(name) && moduleOmission(name)),
    users.length > 1 && OMISSIONS.users,
    Number(memory.number_of_cached_scripts) > 0 && OMISSIONS.scripts,
    Number(memory.maxmemory) > 0 && memory.maxmemory_policy !== 'noeviction' && OMISSIONS.eviction,
    Boolean(events?.length) && OMISSIONS.notifications,
  ].filter((omission) => omission !== false);
}

/** Lists what the masters have outside keys and an import does not copy, as far as the user may ask. */
export async function findOmissions(masters: readonly RedisMaster[]): Promise<string[]> {
  const omissions = new Set<string>();
  const copiedLibraries: Buffer[] = [];
  for (const master of masters)
    await withRedis(master, async (connection) => {
      for (const omission of await findServerOmissions(connection)) omissions.add(omission);
      await readSourceLibraries(connection, {
        onUnsupported: () => undefined,
        onLibrary(code) {
          if (master === masters[0]) copiedLibraries.push(code);
          else if (!copiedLibraries.some((copied) => copied.equals(code)))
            omissions.add(OMISSIONS.libraries);
        },
      });
    });
  return [...omissions];
}

/**
 * Returns null if the key has disappeared.
 *
 * @param now - The server's Unix time in milliseconds. Redis 6.2 reports only relative expiry times.
 */
export async function inspectKey(
  call: Call,
  key: Buffer,
  hasExpireTime: boolean,
  now: () => number = Date.now,
): Promise<KeyInfo | null> {
  // ioredis encodes a command much faster if it has no Buffers.
  const name = isUtf8(key) ? key.toString() : key;
  const [type, time] = await Promise.all([
    call('TYPE', name).then(String),
    call<number>(hasExpireTime ? 'PEXPIRETIME' : 'PTTL', name),
  ]);
  if (type === 'none' || time < -1) return null;
  const expiresAt =
    time === -1 ? null : Math.min(time + (hasExpireTime ? 0 : now()), Number.MAX_SAFE_INTEGER);
  if (type === 'string') {
    const value = await call<Buffer>('GETRANGE', name, 0, SHORT_STRING_BYTES);
    // The reply is also empty if the key has disappeared.
    if (value.length > 0 && value.length <= SHORT_STRING_BYTES)
      return { key, type, expiresAt, bytes: 0, value };
  }
  const bytes =
    type === 'string'
      ? call('STRLEN', name)
      : call('MEMORY', 'USAGE', name).catch(() => ASSUMED_COLLECTION_BYTES);
  return { key, type, expiresAt, bytes: Number(await bytes) };
}

export function unsupportedReason({ type, bytes }: KeyInfo): string | null {
  if (!Object.hasOwn(RECORD_SCHEMAS, type)) return `the type ${type} is not supported`;
  return type === 'string' && bytes > MAX_PATCHED_STRING_BYTES
    ? `the value has ${bytes} bytes, the limit is ${MAX_PATCHED_STRING_BYTES}`
    : null;
}

export interface RedisDatabase extends SourceDatabase {
  readonly hasExpireTime: boolean;
}

export async function selectDatabase(call: Call, database: number): Promise<RedisDatabase> {
  // Databases are read in ascending order, and some services reject SELECT.
  if (database !== 0) await call('SELECT', database);
  // Without arguments, a known command fails with a different error.
  const hasExpireTime = await isSupported(call('PEXPIRETIME'));
  const hasFieldExpiry = await isSupported(call('HPEXPIRETIME'));
  return { database, call, hasExpireTime, hasFieldExpiry };
}

/** Yields pages of the selected database's keys. */
export async function* scanRedis(call: Call): AsyncGenerator<Buffer[]> {
  let cursor = '0';
  do {
    const [next, names] = await call<[Buffer, Buffer[]]>('SCAN', cursor, 'COUNT', CHUNK_ITEMS);
    yield names;
    cursor = next.toString();
  } while (cursor !== '0');
}

async function* readDatabase(
  source: RedisDatabase,
  { onUnsupported, onOmitted, now }: RedisSourceOptions,
) {
  const { call, database, hasExpireTime } = source;
  const isStorable = (info: KeyInfo): boolean => {
    const reason = unsupportedReason(info);
    if (reason === null) return true;
    const name = describeKey({ database, ...bytesField('key', info.key) });
    onUnsupported(new RkvError('LIMIT', `${name}: ${reason}`));
    return false;
  };
  for await (const names of scanRedis(call)) {
    const keys = await Promise.all(names.map((name) => inspectKey(call, name, hasExpireTime, now)));
    yield* readKeys(
      { ...source, onOmitted },
      keys.filter((info) => info !== null).filter(isStorable),
    );
  }
}

/**
 * Yields the keys in no particular order. Like SCAN, it may yield a key twice.
 *
 * @throws {RkvError} `UNREACHABLE`, `NOT_ALLOWED`, or `CONFLICT` for any other error from Redis.
 */
export async function* readRedis(options: RedisSourceOptions): AsyncGenerator<SourceRecord> {
  const masters = await findMasters(options);
  await withRedis(masters[0] as RedisMaster, (connection) =>
    readSourceLibraries(connection, options),
  );
  // Connecting twice validates all masters first, without leaving connections to time out as idle.
  let keyCount = 0;
  for (const master of masters) {
    const databases = await withRedis(master, (connection) => listDatabases(connection, options));
    for (const database of databases) keyCount += database.keys;
  }
  for (const omission of await findOmissions(masters)) options.onOmitted?.(omission);
  let keysRead = 0;
  for (const master of masters) {
    const connection = await RedisConnection.open(master);
    try {
      for (const { database } of await listDatabases(connection, options)) {
        const source = await selectDatabase(connection.call, database);
        for await (const record of readDatabase(source, options)) {
          if (!record.more) keysRead++;
          yield { record, fraction: keysRead / keyCount };
        }
      }
    } finally {
      connection.close();
    }
  }
}
