/**
 * A minimal Map-based `ShardState`. `reopen` returns the state as of the last flush. In `cold`
 * mode, unpinned records are invisible, which exposes missing prefetches.
 */
import { assert } from '../../src/common/assert.js';
import { asBuffer, type ByteKey, fromByteKey } from '../../src/common/bytes.js';
import { crc32 } from '../../src/common/checksum.js';
import type { EpochMs, Revision } from '../../src/common/ids.js';
import type { BucketRange, Descriptor } from '../../src/common/shard/descriptor.js';
import { STATS_BYTES } from '../../src/storage/store/row-codec.js';
import type {
  ElementPage,
  ElementRange,
  ExpiredKey,
  KeyMeta,
  KeyRecord,
  KeyRef,
  NewKeyRecord,
  PrefetchRequest,
  ScanPage,
  ScanRange,
  ShardState,
  Table,
} from '../../src/storage/store/types.js';
import { FakeElements } from './fake-elements.js';

const isIn = (bucket: number, of?: BucketRange): boolean =>
  of === undefined || (of.first <= bucket && bucket <= of.last);
const name = (place: KeyRef): string => `${place.bucket}/${place.database}/${place.key}`;

function crcOf(place: KeyRef, head: NewKeyRecord): number {
  const { value, ...rest } = head;
  return crc32(value, crc32(Buffer.from(name(place) + JSON.stringify(rest), 'latin1')));
}

interface Stored {
  readonly place: KeyRef;
  readonly head: KeyRecord;
}

interface Row {
  readonly table: Table;
  readonly bucket: number;
  readonly key: ByteKey;
  readonly value: Uint8Array;
}

interface Durable {
  readonly descriptor: Descriptor;
  readonly heads: ReadonlyMap<string, Stored>;
  readonly removed: ReadonlyMap<string, number>;
  readonly rows: ReadonlyMap<string, Row>;
  readonly elements: ReadonlyMap<string, ReadonlyMap<ByteKey, Uint8Array>>;
}

const dueOf = ({ expiresAt, stats }: KeyRecord): EpochMs | null => {
  const wake = stats?.nextElementExpiry ?? null;
  if (wake === null || expiresAt === null) return wake ?? expiresAt;
  return wake < expiresAt ? wake : expiresAt;
};

export class FakeState implements ShardState {
  #descriptor: Descriptor;
  readonly #heads: Map<string, Stored>;
  readonly #removed: Map<string, number>;
  readonly #rows: Map<string, Row>;
  readonly #elements: FakeElements;
  readonly #cold: boolean;
  readonly #pinned = new Map<string, PrefetchRequest['need']>();
  #collect: () => void = () => {};
  #durable: Durable;
  /** Number of `putRecord` calls. */
  rowPuts = 0;
  /** The child of the last split. */
  heir: FakeState | null = null;
  /** Makes `load` asynchronous. */
  slow = false;
  /** Truncates the next scan after this many keys. */
  scanStops: number | null = null;

  constructor(descriptor: Descriptor, cold = false, from?: Durable) {
    this.#descriptor = descriptor;
    this.#cold = cold;
    this.#heads = new Map(from?.heads);
    this.#removed = new Map(from?.removed);
    this.#rows = new Map(from?.rows);
    this.#elements = new FakeElements(from?.elements);
    this.#durable = from ?? {
      descriptor,
      heads: new Map(),
      removed: new Map(),
      rows: new Map(),
      elements: new Map(),
    };
  }

  flush(): void {
    this.#collect();
    this.#durable = {
      descriptor: this.#descriptor,
      heads: new Map(this.#heads),
      removed: new Map(this.#removed),
      rows: new Map(this.#rows),
      elements: this.#elements.copy(),
    };
  }

  /** Simulates a restart from the last flush. */
  reopen(change: Partial<Descriptor> = {}): FakeState {
    const { descriptor } = this.#durable;
    const state = new FakeState({ ...descriptor, ...change }, this.#cold, this.#durable);
    state.slow = this.slow;
    return state;
  }

  get descriptor(): Descriptor {
    return this.#descriptor;
  }

  update(change: Partial<Descriptor>): void {
    this.#descriptor = { ...this.#descriptor, ...change };
  }

  split(parent: Partial<Descriptor>, child: Descriptor): FakeState {
    const at = child.range.first;
    const leaves = ([key]: readonly [string, unknown]): boolean => Number.parseInt(key, 10) >= at;
    const rowLeaves = ([, { bucket }]: readonly [string, Row]): boolean => bucket >= at;
    this.heir = new FakeState(child, this.#cold, {
      descriptor: child,
      heads: new Map([...this.#heads].filter(leaves)),
      removed: new Map([...this.#removed].filter(leaves)),
      rows: new Map([...this.#rows].filter(rowLeaves)),
      elements: this.#elements.copy(),
    });
    for (const key of [...this.#heads].filter(leaves)) this.#heads.delete(key[0]);
    for (const key of [...this.#removed].filter(leaves)) this.#removed.delete(key[0]);
    for (const key of [...this.#rows].filter(rowLeaves)) this.#rows.delete(key[0]);
    this.update(parent);
    return this.heir;
  }

  merge(): never {
    throw new Error('merges are tested on the real store');
  }

  meta(place: KeyRef): KeyMeta | null | undefined {
    if (this.#cold && !this.#pinned.has(name(place))) return undefined;
    const stored = this.#heads.get(name(place));
    if (stored === undefined) return null;
    const { value: _, ...header } = stored.head;
    return header;
  }

  keyRecord(place: KeyRef): KeyRecord | null | undefined {
    if (this.#cold && this.#pinned.get(name(place)) !== 'value') return undefined;
    return this.#heads.get(name(place))?.head ?? null;
  }

  readKeyRecord(place: KeyRef): KeyRecord | null | undefined {
    return this.slow ? this.keyRecord(place) : (this.#heads.get(name(place))?.head ?? null);
  }

  readValue(): undefined {}

  load(wants: readonly PrefetchRequest[]): Promise<void> | undefined {
    const pin = (): void => {
      for (const want of wants) {
        if (this.#pinned.get(name(want)) !== 'value') this.#pinned.set(name(want), want.need);
        const generation = this.#heads.get(name(want))?.head.generation ?? 0;
        for (const element of want.elements ?? []) this.#elements.pin(want, generation, element);
      }
    };
    if (this.slow) return Promise.resolve().then(pin);
    pin();
    return undefined;
  }

  get pins(): number {
    return this.#pinned.size;
  }

  advancePinEpoch(): void {
    this.#pinned.clear();
    this.#elements.endRun();
  }

  element(place: KeyRef, generation: number, element: ByteKey): Uint8Array | null | undefined {
    if (this.#cold && !this.#elements.pinned(place, generation, element)) return undefined;
    return this.#elements.rowsOf(place, generation).get(element) ?? null;
  }

  readElement(place: KeyRef, generation: number, element: ByteKey): Uint8Array | null {
    this.#elements.pin(place, generation, element);
    return this.#elements.rowsOf(place, generation).get(element) ?? null;
  }

  cacheElement(place: KeyRef, generation: number, element: ByteKey, payload: Uint8Array | null) {
    const known = this.#elements.rowsOf(place, generation).get(element) ?? null;
    const same =
      known === null || payload === null ? known === payload : asBuffer(known).equals(payload);
    assert(same, 'a cached element must match the stored one');
  }

  putElement(place: KeyRef, generation: number, element: ByteKey, payload: Uint8Array): void {
    this.#elements.rowsOf(place, generation).set(element, Buffer.from(payload));
  }

  deleteElement(place: KeyRef, generation: number, element: ByteKey): void {
    this.#elements.rowsOf(place, generation).delete(element);
  }

  allElements(place: KeyRef, generation: number): ElementPage['items'] | null {
    return this.#elements.whole(place, generation);
  }

  async elements(
    place: KeyRef,
    generation: number,
    range: ElementRange,
  ): Promise<ElementPage | null> {
    return this.#elements.page(place, generation, range, this.#descriptor.clusterTime);
  }

  beforeSeal(collect: () => void): void {
    this.#collect = collect;
  }

  putKey(place: KeyRef, head: NewKeyRecord): KeyMeta {
    assert(this.meta(place) !== undefined, 'the old header is in memory');
    const { nextElementExpiry, moveElementsFrom, ...plain } = head;
    if (moveElementsFrom !== undefined)
      this.#elements.move(moveElementsFrom, place, head.generation);
    const old = this.#heads.get(name(place))?.head ?? null;
    const same = old !== null && old.generation === head.generation;
    if (old !== null && !same) this.#elements.bury(place, old.generation);
    const before = same ? (old.stats?.nextElementExpiry ?? null) : null;
    const stats =
      head.generation === 0
        ? null
        : this.#elements.facts(
            place,
            head.generation,
            nextElementExpiry === undefined ? before : nextElementExpiry,
          );
    const whole: KeyRecord = {
      ...plain,
      value: Buffer.from(head.value),
      size: head.value.length + (stats === null ? 0 : STATS_BYTES),
      crc: crcOf(place, { ...plain, ...stats }),
      stats,
    };
    const { bucket, database, key } = place;
    this.#heads.set(name(place), { place: { bucket, database, key }, head: whole });
    return whole;
  }

  clearDatabase(database: number | null, revision: Revision, buckets?: BucketRange): void {
    for (const [name, { place }] of [...this.#heads]) {
      const isWanted = database === null ? place.database !== 255 : place.database === database;
      if (!isWanted || !isIn(place.bucket, buckets)) continue;
      this.#pinned.set(name, 'value');
      this.deleteKey(place, revision);
    }
  }

  lastRemovalRevision({ bucket, database }: Pick<KeyRef, 'bucket' | 'database'>): number {
    return this.#removed.get(`${bucket}/${database}`) ?? 0;
  }

  deleteKey(place: KeyRef, revision: Revision): void {
    this.#removed.set(`${place.bucket}/${place.database}`, revision);
    assert(this.meta(place) !== undefined, 'the old header is in memory');
    this.#elements.bury(place, this.#heads.get(name(place))?.head.generation ?? 0);
    assert(this.#heads.delete(name(place)), 'the deleted key must exist');
  }

  putRecord(table: Table, bucket: number, key: ByteKey, value: Uint8Array): void {
    this.rowPuts++;
    this.#rows.set(`${table}${bucket}/${key}`, { table, bucket, key, value: Buffer.from(value) });
  }

  deleteRecord(table: Table, bucket: number, key: ByteKey): void {
    this.#rows.delete(`${table}${bucket}/${key}`);
  }

  async *records(table: Table): AsyncGenerator<Row> {
    const rows = [...this.#rows.values()].filter((row) => row.table === table);
    yield* rows.sort((a, b) => a.bucket - b.bucket || (a.key < b.key ? -1 : 1));
  }

  async scan(range: ScanRange): Promise<ScanPage> {
    const matches = [...this.#heads.values()]
      .map(({ place, head }) => ({ place, key: fromByteKey(place.key), head }))
      .filter(({ place }) => place.database === range.database)
      .filter(({ place }) => isIn(place.bucket, range.buckets))
      .filter(({ key }) => key.compare(asBuffer(range.from)) >= 0)
      .filter(({ key }) => range.to === null || key.compare(asBuffer(range.to)) < 0)
      .sort((a, b) => (range.reverse ? -1 : 1) * a.key.compare(b.key));
    const stop = this.scanStops ?? matches.length;
    this.scanStops = null;
    const seen = matches.slice(0, Math.min(range.count, stop));
    const items = seen.map(({ key, head }) => ({
      key,
      header: head as KeyMeta,
      value: range.keysOnly ? null : head.value,
    }));
    return { items, done: seen.length === matches.length };
  }

  async findExpired(until: EpochMs, count: number) {
    return [...this.#heads.values()]
      .map(({ place, head }) => ({ place, deadline: dueOf(head) }))
      .filter((one): one is ExpiredKey => one.deadline !== null)
      .filter(({ expiresAt }) => expiresAt <= until)
      .sort((a, b) => a.expiresAt - b.expiresAt)
      .slice(0, count);
  }

  nextExpiry(): EpochMs | null {
    let next: EpochMs | null = null;
    for (const { head } of this.#heads.values()) {
      const due = dueOf(head);
      if (due !== null && (next === null || due < next)) next = due;
    }
    return next;
  }

  keyCount(bucket: number, database: number): number {
    const heads = [...this.#heads.values()];
    return heads.filter(({ place }) => place.bucket === bucket && place.database === database)
      .length;
  }

  expiringKeyCount(database: number): number {
    const heads = [...this.#heads.values()].filter(({ place }) => place.database === database);
    return heads.filter(({ head }) => head.expiresAt !== null).length;
  }

  counts(database?: number, buckets?: BucketRange): { keys: number; bytes: number } {
    const heads = [...this.#heads.values()]
      .filter(({ place }) => isIn(place.bucket, buckets))
      .filter(({ place: { database: of } }) =>
        database === undefined ? of < 255 : of === database,
      );
    return { keys: heads.length, bytes: heads.reduce((sum, { head }) => sum + head.size, 0) };
  }

  digest(): string {
    let sum = 0;
    for (const { head } of this.#heads.values()) sum = (sum + head.crc) % 2 ** 52;
    return sum.toString(16);
  }

  /** Session records as text, for comparing replicas. */
  sessionRows(): readonly string[] {
    return [...this.#rows.values()]
      .filter((row) => row.table === 's')
      .map((row) => `${row.bucket} ${row.key} ${Buffer.from(row.value).toString('hex')}`)
      .sort();
  }
}
