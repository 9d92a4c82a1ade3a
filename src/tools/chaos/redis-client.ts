/**
 * A workload client that behaves like a plain Redis client: it has one connection to one node
 * (leader or not) and moves to the next node when that connection closes. It never sends READONLY,
 * because stale reads are not linearizable. Compare-and-set alternates between SET IFEQ and
 * WATCH/GET/MULTI/SET/EXEC.
 */

import { type ErrorCode, RkvError } from '../../common/errors.js';
import type { ClientSecurity } from '../../launcher/security.js';
import type { RespValue } from '../../server/resp/codec/resp-value.js';
import type { HistoryOut } from '../verify/history.js';
import { executeOnCollection } from './collections.js';
import type { WorkloadOperation } from './operations.js';
import { type CommandArgs, RedisConnection } from './redis-connection.js';
import type { ChaosClient, TransactionStep } from './workload-client.js';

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

/** Returns the reply, or throws if it is missing or an error. */
function unwrapReply(reply: RespValue | undefined): RespValue {
  if (reply === undefined) throw new RkvError('OUTCOME_UNKNOWN', 'missing reply');
  if (reply.kind !== 'error') return reply;
  const code = CODES[reply.text.split(' ', 1)[0] ?? ''] ?? 'OUTCOME_UNKNOWN';
  throw new RkvError(code, reply.text);
}

function unexpected(reply: RespValue): never {
  throw new RkvError('OUTCOME_UNKNOWN', `unexpected reply of type ${reply.kind}`);
}

const isNull = ({ kind }: RespValue): boolean => kind === 'null' || kind === 'null-array';

function parseText(reply: RespValue): string | null {
  if (isNull(reply)) return null;
  return reply.kind === 'bulk' ? Buffer.from(reply.bytes).toString('latin1') : unexpected(reply);
}

const parseInteger = (reply: RespValue): bigint =>
  reply.kind === 'integer' ? BigInt(reply.value) : unexpected(reply);

function scalars(reply: RespValue): string[] {
  if (isNull(reply)) return [];
  if (reply.kind === 'map') return reply.entries.flat().flatMap(scalars);
  if ('items' in reply) return reply.items.flatMap(scalars);
  return [String('value' in reply ? reply.value : parseText(reply))];
}

/** Parses a SET reply: true for OK, false for null (condition not met). */
function wasApplied(reply: RespValue): boolean {
  if (isNull(reply)) return false;
  return reply.kind === 'simple' && reply.text === 'OK' ? true : unexpected(reply);
}

export class RedisWorkloadClient implements ChaosClient {
  readonly #nodes: readonly string[];
  readonly #timeoutMs: number;
  readonly #handshake: readonly CommandArgs[];
  readonly #tls: ClientSecurity['tls'];
  #node: number;
  #casCount = 0;
  #connection: RedisConnection | null = null;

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
    this.#timeoutMs = timeoutMs;
    this.#node = index % nodes.length;
    this.#tls = tls;
    const auth = password === undefined ? [] : ['AUTH', user, password];
    this.#handshake = [['HELLO', 2 + (Math.floor(index / nodes.length) % 2), ...auth]];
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
    const connection = await this.#open();
    const reply = unwrapReply((await connection.send(commands, this.#timeoutMs)).at(-1));
    if (reply.kind !== 'array') return unexpected(reply);
    return reply.items.map((item) => scalars(item).join(''));
  }

  close(): void {
    this.#connection?.close();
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
    const watchReplies = await withDefiniteErrors(() =>
      connection.send([['UNWATCH'], ['WATCH', key], ['GET', key]], this.#timeoutMs),
    );
    const current = await withDefiniteErrors(async () => {
      unwrapReply(watchReplies[1]);
      return parseText(unwrapReply(watchReplies[2]));
    });
    if (current !== old) return false;
    const transaction: readonly CommandArgs[] = [['MULTI'], ['SET', key, value], ['EXEC']];
    const replies = await connection.send(transaction, this.#timeoutMs);
    const result = unwrapReply(replies[2]);
    if (isNull(result)) return false;
    return result.kind === 'array' ? wasApplied(unwrapReply(result.items[0])) : unexpected(result);
  }

  async #call(args: CommandArgs): Promise<RespValue> {
    const connection = await this.#open();
    const [reply] = await connection.send([args], this.#timeoutMs);
    return unwrapReply(reply);
  }

  /** Returns an open connection. Errors are always definite rejections. */
  async #open(): Promise<RedisConnection> {
    const existing = this.#connection;
    if (existing?.closed === false) return existing;
    if (existing !== null) this.#switchNode();
    const address = this.#nodes[this.#node] as string;
    try {
      const connection = await RedisConnection.open(address, this.#timeoutMs, this.#tls);
      this.#connection = connection;
      const [hello] = await withDefiniteErrors(() =>
        connection.send(this.#handshake, this.#timeoutMs),
      );
      // A restarted node cannot check passwords until it has loaded the users.
      if (hello?.kind === 'error') throw new RkvError('UNREACHABLE', `${address} rejected HELLO`);
      return connection;
    } catch (error) {
      this.#switchNode();
      throw error;
    }
  }

  #switchNode(): void {
    this.#connection?.close();
    this.#connection = null;
    this.#node = (this.#node + 1) % this.#nodes.length;
  }
}

/** Runs a step that cannot write, converting an unknown outcome into a definite rejection. */
async function withDefiniteErrors<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const isUnknown = error instanceof RkvError && error.kind === 'unknown';
    throw isUnknown ? new RkvError('UNREACHABLE', error.message) : error;
  }
}
