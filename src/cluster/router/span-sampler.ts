/** Estimates how many of a node's commands span shards, or could after a split. */
import { SAMPLE_INTERVAL, SampleCountdown } from '../../common/sampling.js';
import type { Request } from '../../kv/request.js';
import type { GroupId } from '../../shard/ids.js';

/** Numbers of commands. A pipelined command spans whatever its group spans, since they commit together. */
export interface CommandSpans {
  total: number;
  /** Commands with keys in several shards. */
  crossShard: number;
  /** Commands with keys in several buckets, which a split can separate. Includes `crossShard`. */
  multiBucket: number;
}

export class SpanSampler {
  /** Since the node started. */
  readonly counts: CommandSpans = { total: 0, crossShard: 0, multiBucket: 0 };
  readonly #shardOf: (bucket: number) => GroupId | undefined;
  readonly #countdown = new SampleCountdown(1);

  constructor(shardOf: (bucket: number) => GroupId | undefined) {
    this.#shardOf = shardOf;
  }

  /** @param buckets - The distinct buckets of the request's keys. May be empty if there is only one. */
  record(request: Request, buckets: readonly number[]): void {
    const samples = this.#countdown.advance(request.kind === 'group' ? request.members.length : 1);
    if (samples === 0) return;
    const commands = samples * SAMPLE_INTERVAL;
    const shards = new Set(buckets.map(this.#shardOf));
    this.counts.total += commands;
    if (buckets.length > 1) this.counts.multiBucket += commands;
    if (shards.size > 1) this.counts.crossShard += commands;
  }
}
