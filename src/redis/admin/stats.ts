import { randomBytes } from 'node:crypto';
import { isArrayReply, type Reply } from '../../api/reply.js';
import type { ApiMetrics } from '../../common/metrics.js';
import { isPublish } from '../../kv/spec/publish-args.js';
import type { BaseSpec } from '../../kv/spec/spec.js';

/** A registered command without its handler, as needed by the slow log and CLIENT PAUSE. */
export interface CommandInfo {
  readonly spec: BaseSpec;
  /** For example, `get` or `client|kill`. */
  readonly fullName: string;
  /** Whether the command has the `write` flag. */
  readonly writes: boolean;
  readonly stats: CommandStats;
}

/** Counters for INFO commandstats. Time is measured from arrival to completion. */
export interface CommandStats {
  calls: number;
  microseconds: number;
  rejected: number;
  failed: number;
  /** Item `i` counts the calls that took less than 2^i microseconds, and at least half of that. */
  readonly histogram: Float64Array;
}

export const newCommandStats = (): CommandStats => ({
  calls: 0,
  microseconds: 0,
  rejected: 0,
  failed: 0,
  histogram: new Float64Array(33),
});

const NO_TRAFFIC = { commands: 0, inputBytes: 0, outputBytes: 0 };
/** Scripts choose their own error prefixes. Further ones are counted as `OTHER`. */
const MAX_ERROR_PREFIXES = 128;
const MAX_ERROR_PREFIX_LENGTH = 32;

/** Server-wide counters reported by INFO. */
export class RespStats {
  /** Changes on every start, which is how monitoring tools detect a restart. */
  readonly runId = randomBytes(20).toString('hex');
  commands = 0;
  inputBytes = 0;
  outputBytes = 0;
  keyspaceHits = 0;
  keyspaceMisses = 0;
  /** Error reply counts by prefix. */
  readonly errors = new Map<string, number>();
  errorReplies = 0;
  unexpectedErrorReplies = 0;
  outputLimitDisconnects = 0;
  /** The node's count of expired keys at the last reset. */
  expiredKeysAtReset = 0;
  /** The highest memory use that `memory` has seen. */
  #peakMemoryBytes = 0;
  readonly #metrics: ApiMetrics;
  #sampledAt: number;
  #sampled = NO_TRAFFIC;
  #rates = NO_TRAFFIC;

  constructor(now: number, metrics: ApiMetrics) {
    this.#sampledAt = now;
    this.#metrics = metrics;
  }

  /** Per-second rates between the last two calls that were at least a second apart. */
  rates(now: number): Readonly<typeof NO_TRAFFIC> {
    const seconds = (now - this.#sampledAt) / 1000;
    if (seconds < 1) return this.#rates;
    const { commands, inputBytes, outputBytes } = this;
    this.#rates = {
      commands: (commands - this.#sampled.commands) / seconds,
      inputBytes: (inputBytes - this.#sampled.inputBytes) / seconds,
      outputBytes: (outputBytes - this.#sampled.outputBytes) / seconds,
    };
    this.#sampledAt = now;
    this.#sampled = { commands, inputBytes, outputBytes };
    return this.#rates;
  }

  /** The memory use of the process, in bytes. */
  memory(): { used: number; peak: number; rss: number } {
    const { rss, heapUsed, external } = process.memoryUsage();
    const used = heapUsed + external;
    this.#peakMemoryBytes = Math.max(this.#peakMemoryBytes, used);
    return { used, peak: this.#peakMemoryBytes, rss };
  }

  /** Counts the hits and misses in a reply to GET or MGET. */
  onLookup(reply: Reply): void {
    if (isArrayReply(reply)) for (const item of reply) this.onLookup(item);
    else if (reply === null) this.keyspaceMisses++;
    else this.keyspaceHits++;
  }

  /** Counts a command of a transaction. Its duration is attributed to EXEC. */
  onExecMember({ fullName, stats }: CommandInfo): void {
    stats.calls++;
    this.#metrics.countCommand(fullName, 0);
  }

  /** Counts a command that failed without running. */
  onRejected(text: string): void {
    this.#metrics.observe(0);
    this.onError(text);
  }

  /** Call for a command of a closed connection that never runs. */
  onDropped({ writes, fullName, spec }: CommandInfo): void {
    if (spec.flags.includes('blocking')) return;
    if (writes || fullName === 'exec' || isPublish(fullName)) this.#metrics.droppedWrites++;
  }

  /** @param code - The rkv error code behind the reply, if there is one. */
  onError(text: string, code?: string): void {
    this.errorReplies++;
    const [word = ''] = text.slice(0, MAX_ERROR_PREFIX_LENGTH).split(' ', 1);
    // A substring would keep the whole message in memory, so a new prefix is copied.
    const isKnown = this.errors.has(word);
    const prefix = isKnown ? word : [...word].join('');
    const key = isKnown || this.errors.size < MAX_ERROR_PREFIXES ? prefix : 'OTHER';
    this.errors.set(key, (this.errors.get(key) ?? 0) + 1);
    this.#metrics.countError(code ?? prefix);
  }

  /** CONFIG RESETSTAT. Prometheus metrics are not affected. */
  reset(now: number, expiredKeys: number): void {
    this.expiredKeysAtReset = expiredKeys;
    this.unexpectedErrorReplies = 0;
    this.outputLimitDisconnects = 0;
    this.commands = 0;
    this.inputBytes = 0;
    this.outputBytes = 0;
    this.keyspaceHits = 0;
    this.keyspaceMisses = 0;
    this.errors.clear();
    this.errorReplies = 0;
    this.#sampledAt = now;
    this.#sampled = NO_TRAFFIC;
  }
}
