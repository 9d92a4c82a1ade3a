/**
 * Serves read-only commands that access many fields of a hash. Reads the store asynchronously,
 * without caching, up to the reply size limit. Every result is a point-in-time view, except for
 * random samples of a large hash.
 */
import { must } from '../common/assert.js';
import { MAX_REPLY_BYTES, MAX_REPLY_ELEMENTS } from '../common/limits.js';
import type { Prng } from '../common/prng.js';
import type { Reply } from '../common/reply.js';
import type { ElementRange, KeyRecord, KeyRef, ShardState } from '../storage/store/types.js';
import { fitsInMemory } from '../storage/store/whole.js';
import type { Call } from './apply/call.js';
import { decodeHashHead } from './collections/field-codec.js';
import { hashOf, MEMBERS_FROM, MEMBERS_TO, memberPosition } from './collections/names.js';
import { prngOf, Reservoir } from './collections/sample.js';
import {
  answerAll,
  answerDump,
  answerRandom,
  answerScan,
  drawFrom,
  type NamedField,
  namedFields,
  scanCount,
  scanFrom,
  type Wish,
  wishOf,
} from './commands/hash-reads.js';
import { failed } from './commands/replies.js';
import type { ReadTime } from './read-time.js';
import type { ReadResult } from './types.js';

const TWO_32 = 2 ** 32;
const PAGE_BYTES = 1024 * 1024;
const TOO_LARGE = failed('REPLY_TOO_LARGE');

/** Hashes up to this size are read in full for sampling. */
const WHOLE_FIELDS = 2_000;
/** Each sample picks among this many adjacent fields, to even out gaps between their hash codes. */
const NEIGHBOURS = 16;
/** Larger samples read the whole hash instead of seeking. */
const MAX_SEEKS = 200;

interface Fields {
  readonly fields: readonly NamedField[];
  /** Includes expired fields. */
  readonly all: readonly NamedField[];
  readonly done: boolean;
}

/** A field has expired by the cluster clock but not yet in log time. */
class NeedsTime extends Error {}
/** The key metadata was evicted or replaced during the read. */
class HeadGone extends Error {}

/** Returns null if the key metadata was evicted or replaced; the caller reloads it and retries. */
export async function readHash(
  state: ShardState,
  call: Call,
  head: KeyRecord,
  time: ReadTime,
): Promise<ReadResult | null> {
  const reading = new HashReading(state, call.wants[0] as KeyRef, head, time);
  try {
    return { kind: 'reply', reply: await reading.answer(call) };
  } catch (error) {
    if (error instanceof NeedsTime) return { kind: 'needs-time' };
    if (error instanceof HeadGone) return null;
    throw error;
  }
}

class HashReading {
  readonly #state: ShardState;
  readonly #place: KeyRef;
  readonly #head: KeyRecord;
  readonly #time: ReadTime;

  constructor(state: ShardState, place: KeyRef, head: KeyRecord, time: ReadTime) {
    this.#state = state;
    this.#place = place;
    this.#head = head;
    this.#time = time;
  }

  answer(call: Call): Promise<Reply> {
    if (call.row.name === 'hscan') return this.#scan(call);
    if (call.row.name === 'hrandfield') return this.#random(wishOf(call));
    if (call.row.name === 'dump') return this.#dump();
    return this.#all(call);
  }

  async #all(call: Call): Promise<Reply> {
    const fields = await this.#whole();
    return fields === null ? TOO_LARGE : answerAll(call, fields);
  }

  /** Refuses to dump a hash that is too large for RESTORE to apply in one entry. */
  async #dump(): Promise<Reply> {
    if (this.#head.stats === null || !fitsInMemory(this.#head.stats)) return TOO_LARGE;
    const fields = await this.#whole();
    return fields === null ? TOO_LARGE : answerDump(fields);
  }

  async #scan(call: Call): Promise<Reply> {
    const from = memberPosition(scanFrom(call));
    const page = await this.#read({ from, count: scanCount(call) + 1, bytes: PAGE_BYTES });
    if (page.done) return answerScan(call, page.fields, null);
    // More fields with the last hash code may follow this page.
    const last = hashOf((page.all.at(-1) as NamedField).name);
    if (hashOf((page.all[0] as NamedField).name) < last) {
      const whole = page.fields.filter(({ name }) => hashOf(name) < last);
      return answerScan(call, whole, last);
    }
    const range = { from: memberPosition(last), to: memberPosition(last + 1) };
    const group = await this.#read({ ...range, count: MAX_REPLY_ELEMENTS, bytes: MAX_REPLY_BYTES });
    if (!group.done) return TOO_LARGE;
    return answerScan(call, group.fields, last + 1 < TWO_32 ? last + 1 : null);
  }

  async #random(wish: Wish): Promise<Reply> {
    if (wish.repeats && wish.count > MAX_REPLY_ELEMENTS) return TOO_LARGE;
    const { count } = decodeHashHead(this.#head.value);
    const few = wish.count <= MAX_SEEKS && wish.count * NEIGHBOURS <= count;
    if (count > WHOLE_FIELDS && few) return this.#drawBySeeking(wish);
    const fields = await this.#whole();
    if (fields === null) return TOO_LARGE;
    if (wish.repeats || wish.count >= count || count <= WHOLE_FIELDS) return drawFrom(wish, fields);
    const reservoir = new Reservoir<NamedField>(wish.count, prngOf(wish.seed));
    for (const field of fields) reservoir.add(field);
    return answerRandom(wish, reservoir.items);
  }

  async #drawBySeeking(wish: Wish): Promise<Reply> {
    const prng = prngOf(wish.seed);
    const drawn: NamedField[] = [];
    const names = new Set<string>();
    for (let tries = 0; drawn.length < wish.count && tries < 4 * MAX_SEEKS; tries++) {
      const field = await this.#drawOne(prng);
      if (field === null || (!wish.repeats && names.has(field.name))) continue;
      names.add(field.name);
      drawn.push(field);
    }
    return answerRandom(wish, drawn);
  }

  async #drawOne(prng: Prng): Promise<NamedField | null> {
    const range = { count: NEIGHBOURS, bytes: MAX_REPLY_BYTES };
    const from = memberPosition(prng.below(TWO_32));
    let { fields } = await this.#read({ ...range, from });
    if (fields.length === 0) ({ fields } = await this.#read({ ...range, from: MEMBERS_FROM }));
    return fields.length === 0 ? null : (fields[prng.below(fields.length)] as NamedField);
  }

  /** Returns null if the fields do not fit in a reply. */
  async #whole(): Promise<readonly NamedField[] | null> {
    if (isSurelyTooLarge(this.#head)) return null;
    const limits = { count: MAX_REPLY_ELEMENTS, bytes: MAX_REPLY_BYTES };
    const { fields, done } = await this.#read({ from: MEMBERS_FROM, ...limits });
    return done ? fields : null;
  }

  async #read(
    part: Pick<ElementRange, 'from' | 'count' | 'bytes'> & { to?: string },
  ): Promise<Fields> {
    const { now, settled, deadline } = this.#time;
    const range = { to: MEMBERS_TO, ...part, ...(deadline === undefined ? {} : { deadline }) };
    const page = await this.#state.elements(this.#place, this.#head.generation, range);
    if (page === null) throw new HeadGone();
    const all = namedFields(page.items);
    const fields = all.filter((field) => field.deadline === null || field.deadline > page.time);
    const isLate = ({ deadline: at }: NamedField): boolean => at !== null && at <= now;
    if (!settled && fields.some(isLate)) throw new NeedsTime();
    return { fields, all, done: page.done };
  }
}

/**
 * Rejects oversized hashes from their metadata alone. The stored size includes expiry index
 * records: at most one per field, and never larger than the field's own record.
 */
function isSurelyTooLarge({ value, stats }: KeyRecord): boolean {
  const { count } = decodeHashHead(value);
  const { records, bytes } = must(stats, 'collection stats');
  const least = records === count ? bytes : bytes / 2;
  return count > MAX_REPLY_ELEMENTS || least > MAX_REPLY_BYTES;
}
