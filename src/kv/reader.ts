/**
 * Executes reads against the applied state, after the replica has reached the read index. Checks
 * that the shard still owns the keys and that no key has expired ahead of log time. Returns
 * synchronously if the records are cached or fit the synchronous read budget.
 */
import { assert } from '../common/assert.js';
import { bucketsNamed } from '../common/commands/buckets.js';
import { RkvError } from '../common/errors.js';
import type { EpochMs, MonoMs } from '../common/ids.js';
import type { Command } from '../common/request.js';
import { contains } from '../common/shard/descriptor.js';
import type { KeyMeta, PrefetchRequest, ShardState } from '../storage/store/types.js';
import { type Call, prepareCall } from './apply/call.js';
import type { VisibleRows } from './apply/visible-rows.js';
import { readHash } from './collection-reader.js';
import { decodeField } from './collections/field-codec.js';
import { answerAbsent } from './commands/hash-reads.js';
import { failed } from './commands/replies.js';
import { handlerOf } from './commands/table.js';
import type { ReadTime } from './read-time.js';
import { rangeOf, type ScanLimits, scan } from './scan.js';
import type { ReadResult } from './types.js';
import { HASH } from './value-type.js';
import { randomKey, walk, walkOf } from './walk.js';

const MOVED: ReadResult = { kind: 'moved' };
const NEEDS_TIME: ReadResult = { kind: 'needs-time' };
const MALFORMED: ReadResult = { kind: 'reply', reply: failed('SYNTAX') };

/** Maximum load attempts when concurrent reads keep evicting the loaded records. */
const MAX_LOADS = 8;

export class Reader {
  readonly #state: ShardState;
  readonly #rows: VisibleRows;
  readonly #limits: ScanLimits;
  readonly #release: () => void;

  /** @param release - Unpins the records that a read has loaded. */
  constructor(state: ShardState, rows: VisibleRows, limits: ScanLimits, release: () => void) {
    this.#state = state;
    this.#rows = rows;
    this.#limits = limits;
    this.#release = release;
  }

  read(
    command: Command,
    now: EpochMs,
    settled: boolean,
    deadline?: MonoMs,
  ): ReadResult | Promise<ReadResult> {
    const call = prepareCall(command);
    if (call === null || call.row.access !== 'read') return MALFORMED;
    if (call.row.reads === 'counts') return this.#count(call);
    if (call.row.reads === 'range') return this.#readRange(call, { now, settled, deadline });
    if (call.row.reads === 'elements') return this.#readMany(call, { now, settled, deadline });
    const answer = this.#answer(call, now, settled);
    if (answer !== null) return answer;
    const loading = this.#state.load(call.wants);
    if (loading !== undefined) return this.#readLater(loading, call, now, settled);
    const loaded = this.#answer(call, now, settled);
    this.#release();
    assert(loaded !== null, 'loaded records must be in memory');
    return loaded;
  }

  #count({ command, options }: Call): ReadResult {
    const buckets = bucketsNamed(options, this.#state.descriptor.range);
    if (buckets === null) return MOVED;
    const { keys } = this.#state.counts(command.database, buckets);
    return { kind: 'reply', reply: { kind: 'integer', value: BigInt(keys) } };
  }

  #readRange(call: Call, time: ReadTime): ReadResult | Promise<ReadResult> {
    const limits = this.#limits;
    if (call.row.name === 'walk') return walk(this.#state, this.#rows, walkOf(call, limits), time);
    const buckets = bucketsNamed(call.options, this.#state.descriptor.range);
    if (buckets === null) return MOVED;
    if (call.row.name === 'randomkey') {
      return randomKey(this.#state, this.#rows, { command: call.command, buckets, limits }, time);
    }
    return scan(this.#state, this.#rows, rangeOf(call, buckets, limits, time.deadline), time);
  }

  async #readLater(
    first: Promise<void>,
    call: Call,
    now: EpochMs,
    settled: boolean,
  ): Promise<ReadResult> {
    let loading: Promise<void> | undefined = first;
    for (let i = 0; i < MAX_LOADS; i++) {
      await loading;
      const answer = this.#answer(call, now, settled);
      this.#release();
      if (answer !== null) return answer;
      loading = this.#state.load(call.wants);
    }
    throw new RkvError(
      'OVERLOADED',
      'records were evicted from the cache before they could be read; retry later',
    );
  }

  /** Loads the key metadata, then pages through the collection's elements. */
  async #readMany(call: Call, time: ReadTime): Promise<ReadResult> {
    const want = call.wants[0] as PrefetchRequest;
    for (let i = 0; i < MAX_LOADS; i++) {
      if (!contains(this.#state.descriptor.range, want.bucket)) return MOVED;
      let head = this.#state.keyRecord(want);
      if (head === undefined) {
        await this.#state.load(call.wants);
        head = this.#state.keyRecord(want);
        if (head === undefined) continue;
      }
      if (head !== null && !time.settled && this.#needsTime(head, time.now)) return NEEDS_TIME;
      if (head === null || this.#rows.isDead(head)) {
        return { kind: 'reply', reply: answerAbsent(call) };
      }
      // Other types have no elements, so the regular handler can reply.
      if (head.type !== HASH) return { kind: 'reply', reply: handlerOf(call)(this.#rows, call) };
      const reading = readHash(this.#state, call, head, time);
      this.#release();
      const result = await reading;
      if (result !== null) return result;
    }
    throw new RkvError('OVERLOADED', 'the collection kept changing during the read; retry later');
  }

  /**
   * Returns null if a record is not in memory. Rechecks the range, which may change during a load.
   */
  #answer(call: Call, now: EpochMs, settled: boolean): ReadResult | null {
    const { range } = this.#state.descriptor;
    const alone = call.wants.length === 1;
    for (const want of call.wants) {
      if (!contains(range, want.bucket)) return MOVED;
      const header = this.#peek(want, alone);
      if (header === undefined) return null;
      if (header === null) continue;
      if (!settled && this.#needsTime(header, now)) return NEEDS_TIME;
      const late = this.#lateElement(want, header, settled ? null : now);
      if (late === undefined) return null;
      if (late) return NEEDS_TIME;
    }
    this.#rows.readAt(now);
    const reply = handlerOf(call)(this.#rows, call);
    this.#rows.offer(null, null);
    return { kind: 'reply', reply };
  }

  /** A single-key read does not need to keep its record in the cache. */
  #peek(want: PrefetchRequest, alone: boolean): KeyMeta | null | undefined {
    if (want.need === 'header') return this.#state.meta(want);
    const through = alone && want.elements === undefined;
    const head = through ? this.#state.readKeyRecord(want) : this.#state.keyRecord(want);
    if (head !== undefined) this.#rows.offer(want, head);
    return head;
  }

  /** Whether a requested field has expired ahead of log time; undefined if it is not in memory. */
  #lateElement(want: PrefetchRequest, header: KeyMeta, now: EpochMs | null): boolean | undefined {
    if (want.elements === undefined || header.type !== HASH) return false;
    let isLate = false;
    for (const name of want.elements) {
      const payload = this.#state.element(want, header.generation, name);
      if (payload === undefined) return undefined;
      if (payload === null || now === null) continue;
      const { deadline } = decodeField(payload);
      isLate ||= deadline !== null && deadline <= now && deadline > this.#rows.time;
    }
    return isLate;
  }

  #needsTime(header: KeyMeta, now: EpochMs): boolean {
    return header.expiresAt !== null && header.expiresAt <= now && !this.#rows.isDead(header);
  }
}
