/**
 * A workload client that behaves like a plain Redis client: it has one connection to one node
 * (leader or not) and moves to the next node when that connection closes. It never sends READONLY,
 * because stale reads are not linearizable. Compare-and-set alternates between SET IFEQ and
 * WATCH/GET/MULTI/SET/EXEC.
 */

import { Redis, type RedisOptions, ReplyError } from 'ioredis';
import { splitAddress } from '../../common/address.js';
import { type ErrorCode, RkvError } from '../../common/errors.js';
import type { ClientSecurity } from '../../launcher/security.js';
import type { HistoryOut } from '../verify/history.js';
import { executeOnCollection, type WorkloadOperation } from './operations.js';
import type { TransactionStep, WorkloadClient } from './workload-client.js';

/**
 * RESP error prefixes that guarantee the command was not applied. Any other error counts as an
 * unknown outcome.
 */
const CODES: Readonly<Record<string, ErrorCode>> = {
  CLUSTERDOWN: 'NO_LEADER',
  TRYAGAIN: 'NOT_READY',
  LOADING: 'NOT_READY',
  OOM: 'FULL',
  MOVED: 'MOVED',
  EXECABORT: 'NOT_READY',
};

type CommandArgs = readonly [name: string, ...args: (string | number)[]];

/** A reply from ioredis. Integers are strings, so that they stay exact, and other text is bytes. */
type Reply = Buffer | string | null | Error | Reply[];

/** Returns the reply, or throws if it is missing or an error. */
function unwrapReply(reply: Reply | undefined): Reply {
  if (reply === undefined) throw new RkvError('OUTCOME_UNKNOWN', 'missing reply');
  if (!(reply instanceof Error)) return reply;
  const code = CODES[reply.message.split(' ', 1)[0] ?? ''] ?? 'OUTCOME_UNKNOWN';
  throw new RkvError(code, reply.message);
}

function unexpected(reply: Reply): never {
  throw new RkvError('OUTCOME_UNKNOWN', `unexpected reply: ${reply}`);
}

function parseText(reply: Reply): string | null {
  if (reply === null) return null;
  return Buffer.isBuffer(reply) ? reply.toString('latin1') : unexpected(reply);
}

const parseInteger = (reply: Reply): bigint =>
  typeof reply === 'string' ? BigInt(reply) : unexpected(reply);

function scalars(reply: Reply): string[] {
  if (reply === null) return [];
  if (Array.isArray(reply)) return reply.flatMap(scalars);
  return [typeof reply === 'string' ? reply : String(parseText(reply))];
}

/** Parses a SET reply: true for OK, false for null (condition not met). */
const wasApplied = (reply: Reply): boolean =>
  reply !== null && (parseText(reply) === 'OK' || unexpected(reply));

/**
 * Sends a pipeline and returns one reply per command.
 *
 * @throws {RkvError} `OUTCOME_UNKNOWN` on a timeout or disconnect. The connection is then closed.
 */
function send(redis: Redis, commands: readonly CommandArgs[]): Promise<Reply[]> {
  redis.stream.cork();
  // ioredis reshapes the replies of commands that it recognizes, which it does in lower case.
  const replies = commands.map(([name, ...args]) =>
    redis.callBuffer(name.toUpperCase(), args).catch((error: Error) => {
      if (error instanceof ReplyError) return error;
      redis.stream.destroy();
      throw new RkvError('OUTCOME_UNKNOWN', error.message);
    }),
  );
  redis.stream.uncork();
  return Promise.all(replies) as Promise<Reply[]>;
}

export class RedisWorkloadClient implements WorkloadClient {
  readonly #nodes: readonly string[];
  readonly #options: RedisOptions;
  #node: number;
  #casCount = 0;
  #connection: Redis | null = null;

  /**
   * @param nodes - host:port of each node's standalone (non-cluster) Redis listener.
   * @param index - Client number, used to spread clients over nodes and RESP versions.
   */
  constructor(
    nodes: readonly string[],
    index: number,
    timeoutMs: number,
    { tls, user = 'admin', password }: ClientSecurity = {},
  ) {
    this.#nodes = nodes;
    this.#node = index % nodes.length;
    this.#options = {
      ...(tls !== undefined && { tls }),
      ...(password !== undefined && { username: user, password }),
      protocol: Math.floor(index / nodes.length) % 2 === 0 ? 2 : 3,
      connectTimeout: timeoutMs,
      commandTimeout: timeoutMs,
      disconnectTimeout: 0,
      stringNumbers: true,
      lazyConnect: true,
      enableReadyCheck: false,
      disableClientInfo: true,
      // A command that was queued or sent again could be applied after its recorded interval.
      enableOfflineQueue: false,
      retryStrategy: () => null,
    };
  }

  async execute(next: WorkloadOperation): Promise<HistoryOut> {
    const { key, collection } = next;
    if (collection !== undefined)
      return executeOnCollection(collection, next, (name, args) =>
        this.#call([name, ...args]).then(scalars),
      );
    switch (next.op) {
      case 'get':
        return { value: parseText(await this.#call(['GET', key])) };
      case 'set':
        return { applied: wasApplied(await this.#call(['SET', key, next.args[0]])) };
      case 'append':
        return { length: Number(parseInteger(await this.#call(['APPEND', key, next.args[0]]))) };
      case 'incr':
        return { value: String(parseInteger(await this.#call(['INCRBY', key, next.args[0]]))) };
      case 'del':
        return { applied: parseInteger(await this.#call(['DEL', key])) === 1n };
      case 'cas':
        return { applied: await this.#compareAndSet(key, next.args[0], next.args[1]) };
    }
  }

  async transact(steps: readonly TransactionStep[]): Promise<string[]> {
    const commands: readonly CommandArgs[] = steps.every(([name]) => name === 'get')
      ? [['MGET', ...steps.map(([, key]) => key)]]
      : [['MULTI'], ...steps, ['EXEC']];
    const reply = unwrapReply((await send(await this.#open(), commands)).at(-1));
    if (!Array.isArray(reply)) return unexpected(reply);
    return reply.map((item) => scalars(item).join(''));
  }

  /** Returns each reply as a string, which is empty for null. Throws the first error. */
  async pipeline(commands: readonly CommandArgs[]): Promise<string[]> {
    const replies = await send(await this.#open(), commands);
    return replies.map((reply) => scalars(unwrapReply(reply)).join(''));
  }

  close(): void {
    this.#connection?.disconnect();
  }

  #compareAndSet(key: string, old: string, value: string): Promise<boolean> {
    this.#casCount += 1;
    if (this.#casCount % 2 === 0) return this.#compareAndSetWithWatch(key, old, value);
    return this.#call(['SET', key, value, 'IFEQ', old]).then(wasApplied);
  }

  /**
   * Returns false if the value differs, or if the key was written between WATCH and EXEC (values
   * are unique, so it differed then). The outcome cannot be unknown until EXEC is sent.
   *
   * UNWATCH comes first because an earlier attempt that stopped before EXEC leaves its key watched,
   * and an old write to that key would abort this transaction.
   */
  async #compareAndSetWithWatch(key: string, old: string, value: string): Promise<boolean> {
    const connection = await this.#open();
    const current = await send(connection, [['UNWATCH'], ['WATCH', key], ['GET', key]])
      .then(([, watched, found]) => {
        unwrapReply(watched);
        return parseText(unwrapReply(found));
      })
      .catch((error: RkvError) => {
        throw error.kind === 'unknown' ? new RkvError('UNREACHABLE', error.message) : error;
      });
    if (current !== old) return false;
    const result = unwrapReply(
      (await send(connection, [['MULTI'], ['SET', key, value], ['EXEC']]))[2],
    );
    if (result === null) return false;
    return Array.isArray(result) ? wasApplied(unwrapReply(result[0])) : unexpected(result);
  }

  async #call(args: CommandArgs): Promise<Reply> {
    const [reply] = await send(await this.#open(), [args]);
    return unwrapReply(reply);
  }

  /** Returns an open connection. Errors are always definite rejections. */
  async #open(): Promise<Redis> {
    const existing = this.#connection;
    if (existing?.stream.writable) return existing;
    if (existing !== null) this.#switchNode();
    const address = this.#nodes[this.#node] as string;
    const connection = new Redis({
      ...splitAddress(address),
      ...this.#options,
      replyMapping: 'legacy',
      maintNotifications: 'disabled',
    });
    this.#connection = connection.on('error', () => undefined);
    // This includes logging in. A restarted node cannot check passwords until it has loaded the users.
    await connection.connect().catch((error: Error) => {
      this.#switchNode();
      throw new RkvError('UNREACHABLE', `${address}: ${error.message}`);
    });
    return connection;
  }

  #switchNode(): void {
    this.#connection?.disconnect();
    this.#connection = null;
    this.#node = (this.#node + 1) % this.#nodes.length;
  }
}
