/** A connection to the Redis server that an import reads. Its errors never contain credentials. */
import { isIP } from 'node:net';
import { Redis, ReplyError } from 'ioredis';
import { RkvError } from '../../common/errors.js';
import type { Call } from './key-reader.js';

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

export class RedisConnection {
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
