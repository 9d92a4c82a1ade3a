/**
 * Executes read-only commands against the applied state, after the replica has reached the read
 * index. Returns synchronously unless data must be loaded in the background.
 */
import { RkvError } from '../common/errors.js';
import type { EpochMs } from '../common/ids.js';
import { createPrng } from '../common/prng.js';
import type { Command } from '../common/request.js';
import type { ShardState } from '../storage/store/types.js';
import { parseBucketScan, randomKey, scanBuckets } from './bucket-scan.js';
import { requestedBuckets } from './commands/keyspace.js';
import { getSpec } from './commands/table.js';
import { type Interruption, requestSeed, ShardSource } from './evaluation/shard-source.js';
import { parseScanRange, type ScanLimits, scan } from './scan.js';
import type { ReadResult, ReadTime } from './state-machine-types.js';

export class Reader {
  readonly #state: ShardState;
  readonly #limits: ScanLimits;
  readonly #unpinKeys: () => void;
  #requestCount = 0;

  constructor(state: ShardState, limits: ScanLimits, unpinKeys: () => void) {
    this.#state = state;
    this.#limits = limits;
    this.#unpinKeys = unpinKeys;
  }

  read(command: Command, time: ReadTime): ReadResult | Promise<ReadResult> {
    const seed = requestSeed(time.now, this.#requestCount++);
    const { handler, keys } = getSpec(command);
    if (handler === undefined) return this.#readKeyspace(command, time, seed);
    const source = new ShardSource(this.#state, null, command, seed, time.deadline ?? null);
    source.bypassesKeyCache = keys?.flags.includes('ACCESS') === true;
    const result = this.#attempt(source, time);
    return result.kind === 'loading' ? this.#retry(source, time, result) : result;
  }

  #attempt(source: ShardSource, time: ReadTime): ReadResult | Interruption {
    source.now = Math.max(time.now, this.#state.descriptor.clusterTime) as EpochMs;
    source.wallOffsetMs = time.wallOffsetMs;
    source.logTimeSynced = time.logTimeSynced;
    const attempt = source.attempt();
    if (attempt.kind === 'loading') return attempt;
    source.release();
    if (source.hasPinnedKeys) this.#unpinKeys();
    return attempt.kind === 'reply' ? { kind: 'reply', reply: attempt.reply } : attempt;
  }

  /** Each attempt starts over on the latest applied state, so the result is a consistent view. */
  async #retry(source: ShardSource, time: ReadTime, first: Interruption): Promise<ReadResult> {
    let result: ReadResult | Interruption = first;
    try {
      while (result.kind === 'loading') {
        await result.loaded;
        if (this.#state.detached)
          throw new RkvError('NOT_READY', 'the replica was replaced during the read');
        if (this.#state.clock.monotonic() > (time.deadline ?? Infinity))
          throw new RkvError('TIMEOUT', 'the data could not be read before the deadline');
        result = this.#attempt(source, time);
      }
      return result;
    } finally {
      source.release();
    }
  }

  #readKeyspace(command: Command, time: ReadTime, seed: number): ReadResult | Promise<ReadResult> {
    const state = this.#state;
    const limits = this.#limits;
    const { name, database } = command;
    const buckets = requestedBuckets(command, state.descriptor.range);
    if (buckets === null) return { kind: 'moved' };
    switch (name) {
      case 'dbsize':
        return { kind: 'reply', reply: state.counts(database, buckets).keys };
      case 'randomkey':
        return randomKey(state, { database, random: createPrng(seed), buckets, limits }, time);
      case 'rkv.walk':
        return scanBuckets(state, parseBucketScan(command, limits), time);
      case 'rkv.scan':
        return scan(state, parseScanRange(command, buckets, limits, time.deadline), time);
      default:
        throw new RkvError('NOT_ALLOWED', `${name} is not a read-only command`);
    }
  }
}
