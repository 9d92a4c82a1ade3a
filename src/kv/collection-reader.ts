/**
 * Serves read-only commands that access many fields of a hash. Reads the store asynchronously,
 * without caching, up to the reply size limit. Every result is a point-in-time view, except for
 * random samples of a large hash.
 */
import { must } from '../common/assert.js';
import { MAX_REPLY_BYTES, MAX_REPLY_ELEMENTS } from '../common/limits.js';
import type { Prng } from '../common/prng.js';
import type { Reply } from '../common/reply.js';
import { fitsInMemory } from '../storage/store/encoding/records.js';
import type { ElementRange, KeyRecord, KeyRef, ShardState } from '../storage/store/types.js';
import type { Call } from './apply/call.js';
import {
  decodeHashCode,
  MEMBERS_FROM,
  MEMBERS_TO,
  memberPosition,
} from './collections/element-names.js';
import { decodeHashMeta } from './collections/field-codec.js';
import { Reservoir, seededPrng } from './collections/sample.js';
import {
  allFieldsReply,
  dumpReply,
  type NamedField,
  namedFields,
  parseSampleRequest,
  type SampleRequest,
  sampleFields,
  sampleReply,
  scanCount,
  scanFrom,
  scanReply,
} from './commands/hash-reads.js';
import { failed } from './commands/replies.js';
import type { ReadResult, ReadTime } from './state-machine-types.js';

const TWO_32 = 2 ** 32;
const PAGE_BYTES = 1024 * 1024;
const TOO_LARGE = failed('REPLY_TOO_LARGE');

/** Hashes up to this size are read in full for sampling. */
const MAX_FIELDS_TO_LOAD = 2_000;
/** Each sample picks among this many adjacent fields, to even out gaps between their hash codes. */
const SAMPLE_WINDOW = 16;
/** Larger samples read the whole hash instead of seeking. */
const MAX_SEEKS = 200;

interface FieldPage {
  readonly fields: readonly NamedField[];
  /** Includes expired fields. */
  readonly all: readonly NamedField[];
  readonly done: boolean;
}

/** A field has expired by the cluster clock but not yet in log time. */
class LogTimeBehindError extends Error {}
/** The key metadata was evicted or replaced during the read. */
class StaleKeyMetaError extends Error {}

/** Returns null if the key metadata was evicted or replaced; the caller reloads it and retries. */
export async function readHash(
  state: ShardState,
  call: Call,
  keyRecord: KeyRecord,
  time: ReadTime,
): Promise<ReadResult | null> {
  const reader = new HashReader(state, call.prefetches[0] as KeyRef, keyRecord, time);
  try {
    return { kind: 'reply', reply: await reader.execute(call) };
  } catch (error) {
    if (error instanceof LogTimeBehindError) return { kind: 'needs-time' };
    if (error instanceof StaleKeyMetaError) return null;
    throw error;
  }
}

class HashReader {
  readonly #state: ShardState;
  readonly #keyRef: KeyRef;
  readonly #keyRecord: KeyRecord;
  readonly #time: ReadTime;

  constructor(state: ShardState, keyRef: KeyRef, keyRecord: KeyRecord, time: ReadTime) {
    this.#state = state;
    this.#keyRef = keyRef;
    this.#keyRecord = keyRecord;
    this.#time = time;
  }

  execute(call: Call): Promise<Reply> {
    if (call.spec.name === 'hscan') return this.#scan(call);
    if (call.spec.name === 'hrandfield') return this.#random(parseSampleRequest(call));
    if (call.spec.name === 'dump') return this.#dump();
    return this.#all(call);
  }

  async #all(call: Call): Promise<Reply> {
    const fields = await this.#readAllFields();
    return fields === null ? TOO_LARGE : allFieldsReply(call, fields);
  }

  /** Refuses to dump a hash that is too large for RESTORE to apply in one entry. */
  async #dump(): Promise<Reply> {
    if (this.#keyRecord.stats === null || !fitsInMemory(this.#keyRecord.stats)) return TOO_LARGE;
    const fields = await this.#readAllFields();
    return fields === null ? TOO_LARGE : dumpReply(fields);
  }

  async #scan(call: Call): Promise<Reply> {
    const from = memberPosition(scanFrom(call));
    const page = await this.#read({ from, count: scanCount(call) + 1, bytes: PAGE_BYTES });
    if (page.done) return scanReply(call, page.fields, null);
    // More fields with the last hash code may follow this page.
    const last = decodeHashCode((page.all.at(-1) as NamedField).name);
    if (decodeHashCode((page.all[0] as NamedField).name) < last) {
      const whole = page.fields.filter(({ name }) => decodeHashCode(name) < last);
      return scanReply(call, whole, last);
    }
    const range = { from: memberPosition(last), to: memberPosition(last + 1) };
    const group = await this.#read({ ...range, count: MAX_REPLY_ELEMENTS, bytes: MAX_REPLY_BYTES });
    if (!group.done) return TOO_LARGE;
    return scanReply(call, group.fields, last + 1 < TWO_32 ? last + 1 : null);
  }

  async #random(request: SampleRequest): Promise<Reply> {
    if (request.repeats && request.count > MAX_REPLY_ELEMENTS) return TOO_LARGE;
    const { count } = decodeHashMeta(this.#keyRecord.value);
    const isSmallSample = request.count <= MAX_SEEKS && request.count * SAMPLE_WINDOW <= count;
    if (count > MAX_FIELDS_TO_LOAD && isSmallSample) return this.#sampleBySeeking(request);
    const fields = await this.#readAllFields();
    if (fields === null) return TOO_LARGE;
    if (request.repeats || request.count >= count || count <= MAX_FIELDS_TO_LOAD)
      return sampleFields(request, fields);
    const reservoir = new Reservoir<NamedField>(request.count, seededPrng(request.seed));
    for (const field of fields) reservoir.add(field);
    return sampleReply(request, reservoir.items);
  }

  async #sampleBySeeking(request: SampleRequest): Promise<Reply> {
    const prng = seededPrng(request.seed);
    const sampled: NamedField[] = [];
    const names = new Set<string>();
    for (let tries = 0; sampled.length < request.count && tries < 4 * MAX_SEEKS; tries++) {
      const field = await this.#sampleOne(prng);
      if (field === null || (!request.repeats && names.has(field.name))) continue;
      names.add(field.name);
      sampled.push(field);
    }
    return sampleReply(request, sampled);
  }

  async #sampleOne(prng: Prng): Promise<NamedField | null> {
    const range = { count: SAMPLE_WINDOW, bytes: MAX_REPLY_BYTES };
    const from = memberPosition(prng.below(TWO_32));
    let { fields } = await this.#read({ ...range, from });
    if (fields.length === 0) ({ fields } = await this.#read({ ...range, from: MEMBERS_FROM }));
    return fields.length === 0 ? null : (fields[prng.below(fields.length)] as NamedField);
  }

  /** Returns null if the fields do not fit in a reply. */
  async #readAllFields(): Promise<readonly NamedField[] | null> {
    if (exceedsReplyLimit(this.#keyRecord)) return null;
    const limits = { count: MAX_REPLY_ELEMENTS, bytes: MAX_REPLY_BYTES };
    const { fields, done } = await this.#read({ from: MEMBERS_FROM, ...limits });
    return done ? fields : null;
  }

  async #read(
    bounds: Pick<ElementRange, 'from' | 'count' | 'bytes'> & { to?: string },
  ): Promise<FieldPage> {
    const { now, logTimeSynced, deadline } = this.#time;
    const range = { to: MEMBERS_TO, ...bounds, ...(deadline === undefined ? {} : { deadline }) };
    const page = await this.#state.elements(this.#keyRef, this.#keyRecord.generation, range);
    if (page === null) throw new StaleKeyMetaError();
    const all = namedFields(page.items);
    const fields = all.filter((field) => field.expiresAt === null || field.expiresAt > page.time);
    const isExpiryPending = ({ expiresAt: at }: NamedField): boolean => at !== null && at <= now;
    if (!logTimeSynced && fields.some(isExpiryPending)) throw new LogTimeBehindError();
    return { fields, all, done: page.done };
  }
}

/**
 * Rejects oversized hashes from their metadata alone. The stored size includes expiry index
 * records: at most one per field, and never larger than the field's own record.
 */
function exceedsReplyLimit({ value, stats }: KeyRecord): boolean {
  const { count } = decodeHashMeta(value);
  const { records, bytes } = must(stats, 'collection stats');
  const minBytes = records === count ? bytes : bytes / 2;
  return count > MAX_REPLY_ELEMENTS || minBytes > MAX_REPLY_BYTES;
}
