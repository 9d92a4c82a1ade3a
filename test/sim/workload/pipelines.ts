/**
 * Redis clients that pipeline writes to keys in different shards, and readers that race with them. See
 * `ConnectionOrder` for what they must observe.
 */

import type { Router } from '../../../src/cluster/router/types.js';
import { EMPTY_BYTES } from '../../../src/common/bytes.js';
import { RkvError } from '../../../src/common/errors.js';
import { commandsOf } from '../../../src/kv/request.js';
import type { RespLimits, RespServerOptions } from '../../../src/redis/types.js';
import { encodeCommand } from '../../redis/support/encode-command.js';
import type { RespValue } from '../../redis/support/resp-value.js';
import type { Cluster } from '../cluster.js';
import type { ConnectionOrder } from '../invariants/connection-order.js';
import { openRedisPort, type RedisPort } from '../node/redis-port.js';
import type { Rng } from '../world/rng.js';
import { toText } from './operation.js';

export type Command = readonly (string | number)[];
type Order = RespLimits['order'];

/** One key in each quarter of the slots. */
export const ORDERED_KEYS = ['order{b}', 'order{c}', 'order{d}', 'order{a}'];
/** Missing keys, which make the reply of an MGET too large to be logged. */
const PADDING_KEYS = Array<string>(9).fill('order:missing');
const MAX_PAUSE_MS = 800;
/** Roughly the duration of a write, so that reads overlap it. */
const MAX_RACE_MS = 20;
/** Small limits leave a part of each pipeline unparsed. */
const IN_FLIGHT_LIMITS = [1, 2, 4096, 4096];

export class PipelineWorkload {
  readonly #cluster: Cluster;
  readonly #order: ConnectionOrder;
  readonly #rng: Rng;
  readonly #ports = {
    connection: new WeakMap<RespServerOptions, RedisPort>(),
    slot: new WeakMap<RespServerOptions, RedisPort>(),
  };
  #nextBit = 0;
  #isStopped = false;

  constructor(cluster: Cluster, order: ConnectionOrder, rng: Rng) {
    this.#cluster = cluster;
    this.#order = order;
    this.#rng = rng;
  }

  start(): void {
    const { timeline, plan } = this.#cluster;
    timeline.after(this.#rng.below(MAX_PAUSE_MS), null, 'pipeline', () => {
      if (this.#isStopped) return;
      this.start();
      const { idle } = plan;
      if (idle !== null && idle.periodMs - (timeline.now % idle.periodMs) <= idle.forMs) return;
      this.#write();
      timeline.after(this.#rng.below(MAX_RACE_MS), null, 'pipeline', () => this.read());
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Reads the keys last to first: in one pipeline, or one by one on random nodes. */
  read(): void {
    const gets = ORDERED_KEYS.toReversed().map((key) => ['GET', key]);
    const count = this.#rng.pick([1, gets.length]);
    const bitmaps: Uint8Array[] = [];
    const readNext = (): void =>
      this.send(gets.splice(0, count), (replies) => {
        for (const reply of replies) {
          if (reply.kind === 'error') return;
          bitmaps.push(reply.kind === 'bulk' ? reply.bytes : EMPTY_BYTES);
        }
        if (gets.length > 0) readNext();
        else this.#cluster.guard(() => this.#order.onRead(bitmaps));
      });
    readNext();
  }

  #write(): void {
    const bit = this.#nextBit++;
    const order = bit % 3 === 2 ? 'slot' : 'connection';
    const commands = ORDERED_KEYS.flatMap((key, i) => {
      const set = ['SETBIT', key, bit, 1];
      const write = this.#rng.pick<Command[]>([
        [set],
        [set],
        [['MGET', ...PADDING_KEYS, key], set],
        [set, ['GETBIT', key, bit]],
        [['MULTI'], set, ['EXEC']],
        // A local command makes the transaction a barrier.
        [['MULTI'], set, ['PING'], ['EXEC']],
      ]);
      // With order per slot, only a command on both keys orders their writes.
      const needsLink = order === 'slot' && i > 0;
      return needsLink ? [['EXISTS', ORDERED_KEYS[i - 1] as string, key], ...write] : write;
    });
    const onReplies = (replies: readonly RespValue[]): void => {
      const outcome = replies.some(({ kind }) => kind === 'error') ? 'failed' : 'completed';
      const kind = order === 'slot' ? `${outcome} with order per slot` : outcome;
      this.#cluster.coverage.hitKind('pipeline', kind);
      this.#onWritten(bit, commands, replies);
    };
    this.send(commands, onReplies, undefined, order);
  }

  #onWritten(bit: number, commands: readonly Command[], replies: readonly RespValue[]): void {
    const cluster = this.#cluster;
    if (this.#order.exempt.has(bit)) return;
    for (const [i, reply] of replies.entries()) {
      if (commands[i]?.[0] === 'GETBIT' && reply.kind === 'integer' && Number(reply.value) !== 1)
        cluster.fail(this.#order.name, `pipeline ${bit} did not read its own write`);
      const before = commands[i]?.[0] === 'MGET' && reply.kind === 'array' && reply.items.at(-1);
      if (before && before.kind === 'bulk' && (before.bytes[bit >> 3] ?? 0) & (0x80 >> (bit & 7)))
        cluster.fail(this.#order.name, `a read of pipeline ${bit} saw the write behind it`);
    }
  }

  /** Sends a pipeline over a new connection. `done` is not called if the node is down or crashes. */
  send(
    commands: readonly Command[],
    done: (replies: readonly RespValue[]) => void,
    node = this.#rng.pick(this.#cluster.entryNodes),
    order: Order = 'connection',
  ): void {
    const { timeline } = this.#cluster;
    const { process, resp } = node.running ?? {};
    if (!node.serving || !process || !resp) return;
    const replies: RespValue[] = [];
    const connection = this.#portOf(
      resp,
      order,
    )((reply) => {
      if (!process.alive || replies.push(reply) < commands.length) return;
      process.defer(() => connection.onClose());
      timeline.after(1, null, 'pipeline', () => done(replies));
    });
    const deliver = ([chunk, ...rest]: readonly Buffer[]): void => {
      if (chunk === undefined) return;
      connection.onData(chunk);
      process.schedule(this.#rng.below(MAX_RACE_MS), 'request', () => deliver(rest));
    };
    const chunks = this.#toChunks(commands);
    process.receive('request', () => deliver(chunks));
  }

  /** Sometimes cuts the pipeline inside a command, which tells the node that more will follow. */
  #toChunks(commands: readonly Command[]): Buffer[] {
    const encoded = commands.map(encodeCommand);
    const bytes = Buffer.concat(encoded);
    if (this.#rng.below(2) === 0) return [bytes];
    const cut = Buffer.concat(encoded.slice(0, this.#rng.below(encoded.length))).length + 1;
    return [bytes.subarray(0, cut), bytes.subarray(cut)];
  }

  #portOf(options: RespServerOptions, order: Order): RedisPort {
    const port =
      this.#ports[order].get(options) ??
      openRedisPort({
        ...options,
        router: this.#observe(options.router),
        limits: { ...options.limits, order, inFlight: this.#rng.pick(IN_FLIGHT_LIMITS) },
      });
    this.#ports[order].set(options, port);
    return port;
  }

  /** Notes rejections for a full disk at the router, since a crash may lose the reply. */
  #observe(router: Router): Router {
    return {
      execute: (routed, done) =>
        router.execute(routed, (response) => {
          this.#cluster.coverage.hitKind('pipeline', routed.work.kind);
          if (response instanceof RkvError && response.code === 'FULL') {
            for (const { name, args } of commandsOf(routed.work))
              if (name === 'setbit') this.#order.exempt.add(Number(toText(args[1] as Uint8Array)));
          }
          done(response);
        }),
    };
  }
}
