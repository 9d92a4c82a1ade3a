/**
 * A workload client that behaves like a plain Redis client: it has one connection to one node
 * (leader or not) and moves to the next node when that connection closes. It never sends READONLY,
 * because stale reads are not linearizable. Compare-and-set alternates between SET IFEQ and
 * WATCH/GET/MULTI/SET/EXEC.
 */

import { type ErrorCode, RkvError } from '../../common/errors.js';
import type { RespValue } from '../../server/resp/codec/resp-value.js';
import type { HistoryOut } from '../verify/history.js';
import type { NextOperation } from './operations.js';
import { RedisConnection, type Words } from './redis-connection.js';
import type { Caller } from './via.js';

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
  CROSSSLOT: 'CROSS_SHARD',
  EXECABORT: 'NOT_READY',
};

/** Returns the reply, or throws if it is missing or an error. */
function proper(reply: RespValue | undefined): RespValue {
  if (reply === undefined) throw new RkvError('OUTCOME_UNKNOWN', 'missing reply');
  if (reply.kind !== 'error') return reply;
  const code = CODES[reply.text.split(' ', 1)[0] ?? ''] ?? 'OUTCOME_UNKNOWN';
  throw new RkvError(code, reply.text);
}

function unexpected(reply: RespValue): never {
  throw new RkvError('OUTCOME_UNKNOWN', `unexpected reply of type ${reply.kind}`);
}

const isNull = ({ kind }: RespValue): boolean => kind === 'null' || kind === 'null-array';

function textOf(reply: RespValue): string | null {
  if (isNull(reply)) return null;
  return reply.kind === 'bulk' ? Buffer.from(reply.bytes).toString('latin1') : unexpected(reply);
}

const numberOf = (reply: RespValue): bigint =>
  reply.kind === 'integer' ? BigInt(reply.value) : unexpected(reply);

/** Parses a SET reply: true for OK, false for null (condition not met). */
function doneBy(reply: RespValue): boolean {
  if (isNull(reply)) return false;
  return reply.kind === 'simple' && reply.text === 'OK' ? true : unexpected(reply);
}

export class RedisCaller implements Caller {
  readonly #nodes: readonly string[];
  readonly #timeoutMs: number;
  readonly #greeting: readonly Words[];
  #node: number;
  #compared = 0;
  #connection: RedisConnection | null = null;

  /**
   * @param nodes - host:port of each node's standalone (non-cluster) Redis listener.
   * @param index - Client number, used to spread clients over nodes and RESP versions.
   */
  constructor(nodes: readonly string[], index: number, timeoutMs: number) {
    this.#nodes = nodes;
    this.#timeoutMs = timeoutMs;
    this.#node = index % nodes.length;
    this.#greeting = [['HELLO', 2 + (Math.floor(index / nodes.length) % 2)]];
  }

  async ask(next: NextOperation): Promise<HistoryOut> {
    const { key } = next;
    switch (next.op) {
      case 'get':
        return { value: textOf(await this.#one(['GET', key])) };
      case 'set':
        return { applied: doneBy(await this.#one(['SET', key, next.args[0]])) };
      case 'append':
        return { length: Number(numberOf(await this.#one(['APPEND', key, next.args[0]]))) };
      case 'incr':
        return { value: String(numberOf(await this.#one(['INCRBY', key, next.args[0]]))) };
      case 'del':
        return { applied: numberOf(await this.#one(['DEL', key])) === 1n };
      case 'cas':
        return { applied: await this.#compareAndSet(key, next.args[0], next.args[1]) };
    }
  }

  close(): void {
    this.#connection?.close();
  }

  #compareAndSet(key: string, old: string, value: string): Promise<boolean> {
    this.#compared += 1;
    if (this.#compared % 2 === 0) return this.#watched(key, old, value);
    return this.#one(['SET', key, value, 'IFEQ', old]).then(doneBy);
  }

  /**
   * Returns false if the value differs, or if the key was written between WATCH and EXEC (values
   * are unique, so it differed then). The outcome cannot be unknown until EXEC is sent.
   *
   * UNWATCH comes first because an earlier attempt that stopped before EXEC leaves its key watched,
   * and an old write to that key would abort this transaction.
   */
  async #watched(key: string, old: string, value: string): Promise<boolean> {
    const connection = await this.#open();
    const looked = await asRefusal(() =>
      connection.ask([['UNWATCH'], ['WATCH', key], ['GET', key]], this.#timeoutMs),
    );
    const found = await asRefusal(async () => {
      proper(looked[1]);
      return textOf(proper(looked[2]));
    });
    if (found !== old) return false;
    const plan: readonly Words[] = [['MULTI'], ['SET', key, value], ['EXEC']];
    const replies = await connection.ask(plan, this.#timeoutMs);
    const result = proper(replies[2]);
    if (isNull(result)) return false;
    return result.kind === 'array' ? doneBy(proper(result.items[0])) : unexpected(result);
  }

  async #one(words: Words): Promise<RespValue> {
    const connection = await this.#open();
    const [reply] = await connection.ask([words], this.#timeoutMs);
    return proper(reply);
  }

  /** Returns an open connection. Errors are always definite rejections. */
  async #open(): Promise<RedisConnection> {
    const known = this.#connection;
    if (known?.over === false) return known;
    if (known !== null) this.#leave();
    const address = this.#nodes[this.#node] as string;
    try {
      const connection = await RedisConnection.open(address, this.#timeoutMs);
      this.#connection = connection;
      await asRefusal(() => connection.ask(this.#greeting, this.#timeoutMs));
      return connection;
    } catch (error) {
      this.#leave();
      throw error;
    }
  }

  #leave(): void {
    this.#connection?.close();
    this.#connection = null;
    this.#node = (this.#node + 1) % this.#nodes.length;
  }
}

/** Runs a step that cannot write, converting an unknown outcome into a definite rejection. */
async function asRefusal<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const isUnknown = error instanceof RkvError && error.kind === 'unknown';
    throw isUnknown ? new RkvError('UNREACHABLE', error.message) : error;
  }
}
