/** One client's workload state: chooses its next operation and remembers what it has observed. */
import type { BucketRange } from '../../../src/common/shard/descriptor.js';
import type { HistoryOut } from '../../../src/tools/verify/history.js';
import type { Focus } from '../plan.js';
import type { Chance } from '../world/chance.js';
import { everyPair } from './conditions.js';
import { everyHash } from './hashes.js';
import { MIX_OF_READERS, type Mix, mixOf } from './mixes.js';
import { everyMoved } from './moves.js';
import type { Operation } from './operation.js';
import { everyString, get, KEYS, writeToEach } from './strings.js';
import { everyTagged } from './transactions.js';

export type Draft = (client: Load) => Operation;

/** A key and the time at which its writer expects it to expire. */
interface Due {
  readonly key: string;
  readonly at: number;
}

const DUES = 8;
/** Percentage of read-only clients in read-focused seeds. */
const READERS = 40;
/** Percentage of operations on the hot key in read-focused seeds, by client type. */
const HOT = { reader: 90, other: 80 };
/** Maximum value padding in bytes. Large values trigger WAL compaction and store flushes. */
const PADDING = 1200;
/**
 * All clients read back the string keys; one in this many also writes to each shard and reads the
 * other keys.
 */
const LAST_READERS = 4;

export class Load {
  readonly reads: boolean;
  readonly #chance: Chance;
  readonly #mix: Mix;
  readonly #hot: number;
  readonly #dues: Due[] = [];
  /** Keys and fields that this client knows to exist and that are never deleted. */
  readonly kept = new Set<string>();
  #now = 0;
  readonly #client: number;
  #made = 0;
  /** Last observed value per register, so that compare-and-set sometimes succeeds. */
  readonly #seen = new Map<string, string>();
  /** A follow-up operation that depends on the previous reply. */
  #planned: Draft | null = null;

  constructor(client: number, chance: Chance, focus: Focus | null) {
    this.#client = client;
    this.#chance = chance;
    this.reads = focus === 'reads' && chance.below(100) < READERS;
    this.#mix = this.reads ? MIX_OF_READERS : mixOf(focus);
    this.#hot = focus === 'reads' ? (this.reads ? HOT.reader : HOT.other) : 0;
  }

  next(now: number): Operation {
    this.#now = now;
    const planned = this.#planned;
    this.#planned = null;
    return planned === null ? this.from(this.#mix) : planned(this);
  }

  /** Generates a random operation from the mix. */
  from(mix: Mix): Operation {
    const draw = this.#chance.below(100);
    for (const [until, draft] of mix) if (draw < until) return draft(this);
    return get(this);
  }

  /** Overrides the next operation. */
  plan(draft: Draft): void {
    this.#planned = draft;
  }

  last(shards: readonly BucketRange[]): Operation[] {
    const strings = everyString();
    if (this.#client % LAST_READERS !== 0) return strings;
    const others = [...everyHash(), ...everyTagged(), ...everyMoved(), ...everyPair()];
    return [writeToEach(this, shards), ...strings, ...others];
  }

  key(family: string): string {
    const hot = this.#hot > 0 && this.#chance.below(100) < this.#hot;
    return family + (hot ? 0 : this.#chance.below(KEYS));
  }

  /** Returns a random TTL in milliseconds. */
  ttl(): number {
    return 300 + this.below(9000);
  }

  expires(key: string, ttlMs: number): void {
    this.#dues.push({ key, at: this.#now + ttlMs });
    if (this.#dues.length > DUES) this.#dues.shift();
  }

  /** Returns the key or field whose expiry, past or future, is closest to now. */
  nearlyDue(family: string): string | null {
    const distance = ({ at }: Due): number => Math.abs(at - this.#now);
    const nearest = this.#dues
      .filter(({ key }) => key.startsWith(family))
      .reduce<Due | null>(
        (best, due) => (best === null || distance(due) < distance(best) ? due : best),
        null,
      );
    return nearest?.key ?? null;
  }

  name(): string {
    return `v${this.#client}.${this.#made++}`;
  }

  /** Returns a unique value, occasionally padded. */
  fresh(): string {
    const name = this.name();
    const padding = this.#chance.below(4) === 0 ? this.#chance.below(PADDING) : 0;
    return padding === 0 ? name : name + '.'.repeat(padding);
  }

  below(bound: number): number {
    return this.#chance.below(bound);
  }

  pick<T>(list: readonly T[]): T {
    return this.#chance.pick(list);
  }

  expected(key: string): string {
    return this.#seen.get(key) ?? 'nothing';
  }

  remember(key: string, out: HistoryOut | null): void {
    if (typeof out?.value === 'string') this.#seen.set(key, out.value);
  }
}
