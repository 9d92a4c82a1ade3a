/**
 * Executes reads against the applied state, after the replica has reached the read index. Checks
 * that the shard still owns the keys and that no key has expired ahead of log time. Returns
 * synchronously if the records are cached or fit the synchronous read budget.
 */
import { assert } from '../common/assert.js';
import { requestedBuckets } from '../common/commands/buckets.js';
import { RkvError } from '../common/errors.js';
import type { EpochMs, MonoMs } from '../common/ids.js';
import type { Command } from '../common/request.js';
import { contains } from '../common/shard/descriptor.js';
import type { KeyMeta, PrefetchRequest, ShardState } from '../storage/store/types.js';
import { type Call, prepareCall } from './apply/call.js';
import type { Keyspace } from './apply/keyspace.js';
import { parseBucketScan, randomKey, scanBuckets } from './bucket-scan.js';
import { readHash } from './collection-reader.js';
import { decodeField } from './collections/field-codec.js';
import { missingKeyReply } from './commands/hash-reads.js';
import { failed } from './commands/replies.js';
import { getHandler } from './commands/table.js';
import { parseScanRange, type ScanLimits, scan } from './scan.js';
import type { ReadResult, ReadTime } from './state-machine-types.js';
import { HASH } from './value-type.js';

const MOVED: ReadResult = { kind: 'moved' };
const NEEDS_TIME: ReadResult = { kind: 'needs-time' };
const MALFORMED: ReadResult = { kind: 'reply', reply: failed('SYNTAX') };

/** Maximum load attempts when concurrent reads keep evicting the loaded records. */
const MAX_LOADS = 8;

export class Reader {
  readonly #state: ShardState;
  readonly #keyspace: Keyspace;
  readonly #limits: ScanLimits;
  readonly #release: () => void;

  /** @param release - Unpins the records that a read has loaded. */
  constructor(state: ShardState, keyspace: Keyspace, limits: ScanLimits, release: () => void) {
    this.#state = state;
    this.#keyspace = keyspace;
    this.#limits = limits;
    this.#release = release;
  }

  read(
    command: Command,
    now: EpochMs,
    logTimeSynced: boolean,
    deadline?: MonoMs,
  ): ReadResult | Promise<ReadResult> {
    const call = prepareCall(command);
    if (call === null || call.spec.access !== 'read') return MALFORMED;
    if (call.spec.reads === 'counts') return this.#count(call);
    if (call.spec.reads === 'range') return this.#readRange(call, { now, logTimeSynced, deadline });
    if (call.spec.reads === 'elements')
      return this.#readCollection(call, { now, logTimeSynced, deadline });
    const result = this.#tryRead(call, now, logTimeSynced);
    if (result !== null) return result;
    const loading = this.#state.load(call.prefetches);
    if (loading !== undefined) return this.#readAfterLoad(loading, call, now, logTimeSynced);
    const loaded = this.#tryRead(call, now, logTimeSynced);
    this.#release();
    assert(loaded !== null, 'loaded records must be in memory');
    return loaded;
  }

  #count({ command, options }: Call): ReadResult {
    const buckets = requestedBuckets(options, this.#state.descriptor.range);
    if (buckets === null) return MOVED;
    const { keys } = this.#state.counts(command.database, buckets);
    return { kind: 'reply', reply: { kind: 'integer', value: BigInt(keys) } };
  }

  #readRange(call: Call, time: ReadTime): ReadResult | Promise<ReadResult> {
    const limits = this.#limits;
    if (call.spec.name === 'walk')
      return scanBuckets(this.#state, this.#keyspace, parseBucketScan(call, limits), time);
    const buckets = requestedBuckets(call.options, this.#state.descriptor.range);
    if (buckets === null) return MOVED;
    if (call.spec.name === 'randomkey') {
      return randomKey(
        this.#state,
        this.#keyspace,
        { command: call.command, buckets, limits },
        time,
      );
    }
    return scan(
      this.#state,
      this.#keyspace,
      parseScanRange(call, buckets, limits, time.deadline),
      time,
    );
  }

  async #readAfterLoad(
    first: Promise<void>,
    call: Call,
    now: EpochMs,
    logTimeSynced: boolean,
  ): Promise<ReadResult> {
    let loading: Promise<void> | undefined = first;
    for (let i = 0; i < MAX_LOADS; i++) {
      await loading;
      const result = this.#tryRead(call, now, logTimeSynced);
      this.#release();
      if (result !== null) return result;
      loading = this.#state.load(call.prefetches);
    }
    throw new RkvError(
      'OVERLOADED',
      'records were evicted from the cache before they could be read; retry later',
    );
  }

  /** Loads the key metadata, then pages through the collection's elements. */
  async #readCollection(call: Call, time: ReadTime): Promise<ReadResult> {
    const prefetch = call.prefetches[0] as PrefetchRequest;
    for (let i = 0; i < MAX_LOADS; i++) {
      if (!contains(this.#state.descriptor.range, prefetch.bucket)) return MOVED;
      let keyRecord = this.#state.keyRecord(prefetch);
      if (keyRecord === undefined) {
        await this.#state.load(call.prefetches);
        keyRecord = this.#state.keyRecord(prefetch);
        if (keyRecord === undefined) continue;
      }
      if (keyRecord !== null && !time.logTimeSynced && this.#isExpiryPending(keyRecord, time.now))
        return NEEDS_TIME;
      if (keyRecord === null || this.#keyspace.isExpired(keyRecord)) {
        return { kind: 'reply', reply: missingKeyReply(call) };
      }
      // Other types have no elements, so the regular handler can reply.
      if (keyRecord.type !== HASH)
        return { kind: 'reply', reply: getHandler(call)(this.#keyspace, call) };
      const reading = readHash(this.#state, call, keyRecord, time);
      this.#release();
      const result = await reading;
      if (result !== null) return result;
    }
    throw new RkvError('OVERLOADED', 'the collection kept changing during the read; retry later');
  }

  /**
   * Returns null if a record is not in memory. Rechecks the range, which may change during a load.
   */
  #tryRead(call: Call, now: EpochMs, logTimeSynced: boolean): ReadResult | null {
    const { range } = this.#state.descriptor;
    const isSingleKey = call.prefetches.length === 1;
    for (const prefetch of call.prefetches) {
      if (!contains(range, prefetch.bucket)) return MOVED;
      const meta = this.#peek(prefetch, isSingleKey);
      if (meta === undefined) return null;
      if (meta === null) continue;
      if (!logTimeSynced && this.#isExpiryPending(meta, now)) return NEEDS_TIME;
      const expiryPending = this.#hasPendingFieldExpiry(prefetch, meta, logTimeSynced ? null : now);
      if (expiryPending === undefined) return null;
      if (expiryPending) return NEEDS_TIME;
    }
    this.#keyspace.setReadTime(now);
    const reply = getHandler(call)(this.#keyspace, call);
    this.#keyspace.cacheLookup(null, null);
    return { kind: 'reply', reply };
  }

  /** A single-key read does not need to keep its record in the cache. */
  #peek(prefetch: PrefetchRequest, isSingleKey: boolean): KeyMeta | null | undefined {
    if (prefetch.need === 'meta') return this.#state.meta(prefetch);
    const bypassCache = isSingleKey && prefetch.elements === undefined;
    const keyRecord = bypassCache
      ? this.#state.readKeyRecord(prefetch)
      : this.#state.keyRecord(prefetch);
    if (keyRecord !== undefined) this.#keyspace.cacheLookup(prefetch, keyRecord);
    return keyRecord;
  }

  /** Whether a requested field has expired ahead of log time; undefined if it is not in memory. */
  #hasPendingFieldExpiry(
    prefetch: PrefetchRequest,
    meta: KeyMeta,
    now: EpochMs | null,
  ): boolean | undefined {
    if (prefetch.elements === undefined || meta.type !== HASH) return false;
    let expiryPending = false;
    for (const name of prefetch.elements) {
      const payload = this.#state.element(prefetch, meta.generation, name);
      if (payload === undefined) return undefined;
      if (payload === null || now === null) continue;
      const { expiresAt } = decodeField(payload);
      expiryPending ||= expiresAt !== null && expiresAt <= now && expiresAt > this.#keyspace.time;
    }
    return expiryPending;
  }

  #isExpiryPending(meta: KeyMeta, now: EpochMs): boolean {
    return meta.expiresAt !== null && meta.expiresAt <= now && !this.#keyspace.isExpired(meta);
  }
}
