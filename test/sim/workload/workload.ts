/** One client's workload state: chooses its next operation and remembers what it has observed. */
import type { HistoryOut } from '../../../src/test-tools/verify/history.js';
import type { Focus } from '../plan.js';
import type { Rng } from '../world/rng.js';
import type { Operation } from './operation.js';

export type OperationGenerator = (workload: Workload) => Operation;

/** Operation generators with cumulative percentages, ending at 100. */
export type Mix = readonly (readonly [number, OperationGenerator])[];

/** Number of keys in each family. */
export const KEYS = 12;

/** A key and the time at which its writer expects it to expire. */
interface TrackedExpiry {
  readonly key: string;
  readonly expiresAt: number;
}

const MAX_TRACKED_EXPIRIES = 8;
/** Percentage of read-only clients in read-focused seeds. */
const READER_PERCENT = 40;
/** Percentage of operations on the hot key in read-focused seeds, by client type. */
const HOT_KEY_PERCENT = { reader: 90, other: 80 };
/** Maximum value padding in bytes. Large values trigger WAL compaction and store flushes. */
const MAX_PADDING = 1200;

export class Workload {
  readonly readOnly: boolean;
  readonly #rng: Rng;
  readonly #hot: number;
  readonly #expiries: TrackedExpiry[] = [];
  /** Keys and fields that this client knows to exist and that are never deleted. */
  readonly permanentKeys = new Set<string>();
  #now = 0;
  readonly #client: number;
  #valueCount = 0;
  /** Last observed value per register, so that compare-and-set sometimes succeeds. */
  readonly #seen = new Map<string, string>();
  /** A follow-up operation that depends on the previous reply. */
  #followUp: OperationGenerator | null = null;

  constructor(client: number, rng: Rng, focus: Focus | null) {
    this.#client = client;
    this.#rng = rng;
    this.readOnly = focus === 'reads' && rng.below(100) < READER_PERCENT;
    this.#hot =
      focus === 'reads' ? (this.readOnly ? HOT_KEY_PERCENT.reader : HOT_KEY_PERCENT.other) : 0;
  }

  next(mix: Mix, now: number): Operation {
    this.#now = now;
    const followUp = this.#followUp;
    this.#followUp = null;
    return followUp === null ? this.sample(mix) : followUp(this);
  }

  /** Generates a random operation from the mix. */
  sample(mix: Mix): Operation {
    const roll = this.#rng.below(100);
    for (const [threshold, generate] of mix) if (roll < threshold) return generate(this);
    throw new RangeError('the percentages of a mix must end at 100');
  }

  /** Overrides the next operation. */
  setFollowUp(generate: OperationGenerator): void {
    this.#followUp = generate;
  }

  key(family: string): string {
    const hot = this.#hot > 0 && this.#rng.below(100) < this.#hot;
    return family + (hot ? 0 : this.#rng.below(KEYS));
  }

  /** Returns a random TTL in milliseconds. */
  ttl(): number {
    return 300 + this.below(9000);
  }

  trackExpiry(key: string, ttlMs: number): void {
    this.#expiries.push({ key, expiresAt: this.#now + ttlMs });
    if (this.#expiries.length > MAX_TRACKED_EXPIRIES) this.#expiries.shift();
  }

  /** Returns the key or field whose expiry, past or future, is closest to now. */
  nearestExpiry(family: string): string | null {
    const distance = ({ expiresAt: index }: TrackedExpiry): number => Math.abs(index - this.#now);
    const nearest = this.#expiries
      .filter(({ key }) => key.startsWith(family))
      .reduce<TrackedExpiry | null>(
        (best, expiry) => (best === null || distance(expiry) < distance(best) ? expiry : best),
        null,
      );
    return nearest?.key ?? null;
  }

  uniqueValue(): string {
    return `v${this.#client}.${this.#valueCount++}`;
  }

  /** Returns a unique value, occasionally padded. */
  paddedValue(): string {
    const value = this.uniqueValue();
    const padding = this.#rng.below(4) === 0 ? this.#rng.below(MAX_PADDING) : 0;
    return padding === 0 ? value : value + '.'.repeat(padding);
  }

  below(bound: number): number {
    return this.#rng.below(bound);
  }

  pick<T>(list: readonly T[]): T {
    return this.#rng.pick(list);
  }

  lastSeen(key: string): string {
    return this.#seen.get(key) ?? 'nothing';
  }

  remember(key: string, out: HistoryOut | null): void {
    if (typeof out?.value === 'string') this.#seen.set(key, out.value);
  }
}
