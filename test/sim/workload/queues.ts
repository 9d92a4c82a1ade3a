/** Redis clients that pipeline pushes and pops on two queues in different shards. See `Deliveries`. */
import { UNKNOWN_OUTCOME } from '../../../src/redis/results.js';
import type { HistoryResult } from '../../../src/test-tools/verify/history.js';
import type { RespValue } from '../../redis/support/resp-value.js';
import type { Cluster } from '../cluster.js';
import type { Deliveries } from '../invariants/deliveries.js';
import type { Process } from '../world/process.js';
import type { Rng } from '../world/rng.js';
import { HOT_KEYS } from './hot-keys.js';
import { toText } from './operation.js';
import type { Command, PipelineWorkload } from './pipelines.js';

const QUEUES = ['queue{b}', 'queue{a}'];
const MAX_CONNECTIONS = 3;
const MAX_PAUSE_MS = 200;
const BLOCK_SECONDS = '0.3';

/** A command or a transaction. `onReply` receives the reply to the last command. */
interface Action {
  readonly commands: readonly Command[];
  readonly onReply?: (reply: RespValue) => void;
}

function resultOf(reply: RespValue): HistoryResult {
  if (reply.kind !== 'error') return 'ok';
  return reply.text.startsWith(UNKNOWN_OUTCOME) ? 'unknown' : 'refused';
}

function elementsOf(reply: RespValue): string[] {
  if (reply.kind === 'array') return reply.items.flatMap(elementsOf);
  return reply.kind === 'bulk'
    ? [toText(reply.bytes)].filter((text) => !QUEUES.includes(text))
    : [];
}

export class QueueWorkload {
  readonly #cluster: Cluster;
  readonly #pipelines: PipelineWorkload;
  readonly #deliveries: Deliveries;
  readonly #rng: Rng;
  /** The process that each unanswered pipeline was sent to. */
  readonly #inFlight = new Map<readonly Action[], Process | null>();
  #isStopped = false;

  constructor(cluster: Cluster, pipelines: PipelineWorkload, deliveries: Deliveries, rng: Rng) {
    this.#cluster = cluster;
    this.#pipelines = pipelines;
    this.#deliveries = deliveries;
    this.#rng = rng;
  }

  /** The number of connections that are waiting for a reply. */
  get busyCount(): number {
    return [...this.#inFlight.values()].filter((process) => process?.alive).length;
  }

  start(): void {
    const { timeline } = this.#cluster;
    timeline.after(this.#rng.below(MAX_PAUSE_MS), null, 'queues', () => {
      if (this.#isStopped) return;
      this.start();
      if (
        this.busyCount < MAX_CONNECTIONS &&
        this.#cluster.entryNodes.some(({ serving }) => serving)
      )
        this.#send(Array.from({ length: 1 + this.#rng.below(4) }, () => this.#randomAction()));
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Reads what is left in the queues. Call once no connection is busy. */
  finish(): void {
    if (this.#deliveries.pushes.size === 0) return;
    const commands = [['MULTI'], ...QUEUES.map((key) => ['LRANGE', key, 0, -1]), ['EXEC']];
    const onReply = (reply: RespValue): void => {
      if (reply.kind === 'error') this.#cluster.fail('clients are served', reply.text);
      this.#deliveries.delivered.push(...elementsOf(reply));
    };
    this.#send([{ commands, onReply }]);
  }

  #randomAction(): Action {
    const rng = this.#rng;
    const keys = rng.pick([QUEUES, QUEUES.toReversed()]);
    const blocks = this.#cluster.plan.swarm?.has('blocking pops');
    const move = [...keys, 'LEFT', 'RIGHT'];
    return rng.pick<() => Action>([
      () => this.#push(keys.slice(1)),
      () => this.#push(keys),
      () => this.#pop(['LPOP', rng.pick(keys)]),
      () => this.#pop(blocks ? ['BLPOP', ...keys, BLOCK_SECONDS] : ['LMPOP', 2, ...keys, 'LEFT']),
      () => ({ commands: [blocks ? ['BLMOVE', ...move, BLOCK_SECONDS] : ['LMOVE', ...move]] }),
      // Makes the pipeline contend with the other workloads.
      () => ({ commands: [['EXISTS', rng.pick(HOT_KEYS)]] }),
    ])();
  }

  #push(keys: readonly string[]): Action {
    const { pushes } = this.#deliveries;
    const commands = keys.map((key, i) => ['RPUSH', key, `e${pushes.size + i}`] as const);
    const record = (result: HistoryResult): void => {
      for (const [, , element] of commands) pushes.set(element, result);
    };
    record('unknown');
    return {
      commands: keys.length === 1 ? commands : [['MULTI'], ...commands, ['EXEC']],
      onReply: (reply) => record(resultOf(reply)),
    };
  }

  #pop(command: Command): Action {
    const deliveries = this.#deliveries;
    deliveries.unknownPops++;
    const onReply = (reply: RespValue): void => {
      if (resultOf(reply) !== 'unknown') deliveries.unknownPops--;
      const elements = elementsOf(reply);
      deliveries.delivered.push(...elements);
      this.#cluster.coverage.hit(`delivered by: ${command[0]}`, elements.length);
    };
    return { commands: [command], onReply };
  }

  #send(actions: readonly Action[]): void {
    const onReplies = (replies: readonly RespValue[]): void => {
      this.#inFlight.delete(actions);
      let end = 0;
      for (const { commands, onReply } of actions) {
        end += commands.length;
        onReply?.(replies[end - 1] as RespValue);
      }
    };
    const node = this.#rng.pick(this.#cluster.entryNodes.filter(({ serving }) => serving));
    this.#inFlight.set(actions, node.running?.process ?? null);
    this.#pipelines.send(
      actions.flatMap(({ commands }) => commands),
      onReplies,
      node,
    );
  }
}
