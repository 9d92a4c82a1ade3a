/**
 * Redis clients that compute a temporary key, read it and delete it, in one pipeline. With tiny limits,
 * the computation is a long command and the rest are its companions.
 *
 * Each pipeline also increments a member of its own in `TALLY`, which shows a companion's write that
 * was lost or repeated.
 */

import { isGroupResult } from '../../../src/api/reply.js';
import { keyIdName } from '../../../src/kv/entry/intent.js';
import { UNKNOWN_OUTCOME } from '../../../src/redis/results.js';
import { type Plain, plain } from '../../redis/support/resp-client.js';
import type { Cluster } from '../cluster.js';
import type { TemporaryKeys } from '../invariants/temporary-keys.js';
import type { Interceptor } from '../node/step-interceptors.js';
import type { Rng } from '../world/rng.js';
import type { Command, PipelineWorkload } from './pipelines.js';

const TALLY = 'tally{a}';
const MAX_PAUSE_MS = 400;
/** More would mostly wait for each other's lock on `TALLY`. */
const MAX_CONNECTIONS = 2;

/** The coverage counters of events that a pipeline with companions must overlap in some seed. */
export const COMPANION_DISTURBANCES = {
  transactions: [
    'network: message duplicated',
    'network: message reordered',
    'role: leader',
    'fault: leader isolation with disconnect',
  ],
  swarm: ['forced: delayed answer', 'forced: lost answer', 'forced: expired intent'],
};

const isError = (reply: Plain | undefined): reply is string =>
  typeof reply === 'string' && reply.startsWith('-');

export class TemporaryKeyWorkload {
  readonly #cluster: Cluster;
  readonly #pipelines: PipelineWorkload;
  readonly #invariant: TemporaryKeys;
  readonly #rng: Rng;
  /** The unanswered pipelines, by their temporary key. */
  readonly #inFlight = new Map<string, { isAlive(): boolean; hasCompanions: boolean }>();
  /** The temporary key that each attempt has staged. */
  readonly #stagedKeys = new Map<string, string>();
  #nextId = 0;
  #isStopped = false;

  constructor(cluster: Cluster, pipelines: PipelineWorkload, invariant: TemporaryKeys, rng: Rng) {
    this.#cluster = cluster;
    this.#pipelines = pipelines;
    this.#invariant = invariant;
    this.#rng = rng;
  }

  start(): void {
    const { timeline, steps } = this.#cluster;
    steps.active.add(this.#onStep);
    timeline.after(this.#rng.below(MAX_PAUSE_MS), null, 'temporary keys', () => {
      if (this.#isStopped) return;
      this.start();
      if (this.#busyCount < MAX_CONNECTIONS) this.#send(this.#nextId++);
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** The number of connections that are waiting for a reply. */
  get #busyCount(): number {
    return [...this.#inFlight.values()].filter(({ isAlive }) => isAlive()).length;
  }

  /** An attempt has run companions if it stages chunks, and then prepares several results. */
  readonly #onStep: Interceptor = ({ pending: { work } }) => {
    if (work.kind === 'stage') {
      for (const key of work.items.flatMap(({ keys }) => keys).map(keyIdName))
        if (this.#inFlight.has(key)) this.#stagedKeys.set(work.id, key);
    } else if (work.kind === 'prepare') {
      const pipeline = this.#inFlight.get(this.#stagedKeys.get(work.id) ?? '');
      for (const { result } of work.items.flatMap(({ replies }) => replies))
        if (pipeline && isGroupResult(result) && result.memberResults.length > 1)
          pipeline.hasCompanions = true;
    }
    return false;
  };

  #send(id: number): void {
    const { coverage, entryNodes } = this.#cluster;
    const rng = this.#rng;
    const node = rng.pick(entryNodes);
    const process = node.running?.process;
    if (!node.serving || !process) return;
    const count = rng.pick([4, 24]);
    const tag = rng.pick(['{a}', '{b}']);
    const [source, tmp] = [`source${tag}${count}`, `tmp${rng.pick([tag, '{c}'])}${id}`];
    const scored = Array.from({ length: count }, (_, i) => [i, `m${i}`]).flat();
    /** Each command with its reply, which is undefined if it depends on other pipelines. */
    const script: [Command, Plain | undefined][] = [
      [['ZADD', source, ...scored], undefined],
      [['ZDIFFSTORE', tmp, 2, source, TALLY], count],
      [
        ['ZRANGE', tmp, 0, 1],
        ['m0', 'm1'],
      ],
      [['ZINCRBY', TALLY, 1, id], '1'],
      [['DEL', tmp], 1],
    ];
    const pipeline = { isAlive: () => process.alive, hasCompanions: false };
    const disturbances = Object.values(COMPANION_DISTURBANCES).flat();
    const countsBefore = disturbances.map((name) => coverage.get(name));
    this.#inFlight.set(tmp, pipeline);
    this.#pipelines.send(
      script.map(([command]) => command),
      (values) => {
        this.#inFlight.delete(tmp);
        const replies = values.map(plain);
        for (const [i, [command, expected]] of script.entries()) {
          if (isError(replies[i])) break;
          if (expected !== undefined) this.#expect(command, replies[i], [expected]);
        }
        this.#checkWrites(id, tmp, replies.at(-2), replies.at(-1));
        if (!pipeline.hasCompanions) return;
        coverage.hit('companions: prepared');
        for (const [i, name] of disturbances.entries())
          if (coverage.get(name) !== countsBefore[i]) coverage.hit(`companions during ${name}`);
      },
      node,
    );
  }

  /** Reads back what a pipeline has written, given its replies to ZINCRBY and DEL. */
  #checkWrites(id: number, tmp: string, increment?: Plain, deletion?: Plain): void {
    const isUnknown = isError(increment) && increment.startsWith(`-${UNKNOWN_OUTCOME}`);
    const scores = isUnknown ? [null, '1'] : [isError(increment) ? null : '1'];
    const zscore = ['ZSCORE', TALLY, id];
    const exists = ['EXISTS', tmp];
    this.#pipelines.send([zscore, exists], (values) => {
      const [score, found] = values.map(plain);
      if (!isError(score)) this.#expect(zscore, score, scores);
      if (!isError(found) && !isError(deletion)) this.#expect(exists, found, [0]);
    });
  }

  #expect(command: Command, reply: Plain | undefined, allowed: readonly Plain[]): void {
    this.#cluster.guard(() => this.#invariant.onReply(command, reply, allowed));
  }
}
