/**
 * A minimal Map-based `ShardState`. `reopen` returns the state as of the last flush. In `cold`
 * mode, unpinned records are invisible, which exposes missing prefetches.
 */
import { assert } from '../../src/common/assert.js';
import { asBuffer, type ByteKey, fromByteKey } from '../../src/common/bytes.js';
import { crc32 } from '../../src/common/checksum.js';
import type { EpochMs, Revision } from '../../src/common/ids.js';
import type { BucketRange, Descriptor } from '../../src/common/shard/descriptor.js';
import { STATS_BYTES } from '../../src/storage/store/encoding/records.js';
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
const name = (keyRef: KeyRef): string => `${keyRef.bucket}/${keyRef.database}/${keyRef.key}`;

function checksum(keyRef: KeyRef, keyRecord: NewKeyRecord): number {
  const { value, ...rest } = keyRecord;
  return crc32(value, crc32(Buffer.from(name(keyRef) + JSON.stringify(rest), 'latin1')));
}

interface Stored {
  readonly keyRef: KeyRef;
  readonly keyRecord: KeyRecord;
}

interface TableRecord {
  readonly table: Table;
  readonly bucket: number;
  readonly key: ByteKey;
  readonly value: Uint8Array;
}

interface Durable {
  readonly descriptor: Descriptor;
  readonly keyRecords: ReadonlyMap<string, Stored>;
  readonly removed: ReadonlyMap<string, number>;
  readonly records: ReadonlyMap<string, TableRecord>;
  readonly elements: ReadonlyMap<string, ReadonlyMap<ByteKey, Uint8Array>>;
}

const earliestExpiry = ({ expiresAt, stats }: KeyRecord): EpochMs | null => {
  const fieldExpiry = stats?.nextElementExpiry ?? null;
  if (fieldExpiry === null || expiresAt === null) return fieldExpiry ?? expiresAt;
  return fieldExpiry < expiresAt ? fieldExpiry : expiresAt;
};

export class FakeState implements ShardState {
  #descriptor: Descriptor;
  readonly #keyRecords: Map<string, Stored>;
  readonly #removed: Map<string, number>;
  readonly #records: Map<string, TableRecord>;
  readonly #elements: FakeElements;
  readonly #cold: boolean;
  readonly #pinned = new Map<string, PrefetchRequest['need']>();
  #collect: () => void = () => {};
  #durable: Durable;
  /** Number of `putRecord` calls. */
  recordPuts = 0;
  /** The child of the last split. */
  splitChild: FakeState | null = null;
  /** Makes `load` asynchronous. */
  slow = false;
  /** Truncates the next scan after this many keys. */
  nextScanLimit: number | null = null;

  constructor(descriptor: Descriptor, cold = false, from?: Durable) {
    this.#descriptor = descriptor;
    this.#cold = cold;
    this.#keyRecords = new Map(from?.keyRecords);
    this.#removed = new Map(from?.removed);
    this.#records = new Map(from?.records);
    this.#elements = new FakeElements(from?.elements);
    this.#durable = from ?? {
      descriptor,
      keyRecords: new Map(),
      removed: new Map(),
      records: new Map(),
      elements: new Map(),
    };
  }

  flush(): void {
    this.#collect();
    this.#durable = {
      descriptor: this.#descriptor,
      keyRecords: new Map(this.#keyRecords),
      removed: new Map(this.#removed),
      records: new Map(this.#records),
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
    const keyMoves = ([key]: readonly [string, unknown]): boolean => Number.parseInt(key, 10) >= at;
    const recordMoves = ([, { bucket }]: readonly [string, TableRecord]): boolean => bucket >= at;
    this.splitChild = new FakeState(child, this.#cold, {
      descriptor: child,
      keyRecords: new Map([...this.#keyRecords].filter(keyMoves)),
      removed: new Map([...this.#removed].filter(keyMoves)),
      records: new Map([...this.#records].filter(recordMoves)),
      elements: this.#elements.copy(),
    });
    for (const key of [...this.#keyRecords].filter(keyMoves)) this.#keyRecords.delete(key[0]);
    for (const key of [...this.#removed].filter(keyMoves)) this.#removed.delete(key[0]);
    for (const key of [...this.#records].filter(recordMoves)) this.#records.delete(key[0]);
    this.update(parent);
    return this.splitChild;
  }

  merge(): never {
    throw new Error('merges are tested on the real store');
  }

  meta(keyRef: KeyRef): KeyMeta | null | undefined {
    if (this.#cold && !this.#pinned.has(name(keyRef))) return undefined;
    const stored = this.#keyRecords.get(name(keyRef));
    if (stored === undefined) return null;
    const { value: _, ...header } = stored.keyRecord;
    return header;
  }

  keyRecord(keyRef: KeyRef): KeyRecord | null | undefined {
    if (this.#cold && this.#pinned.get(name(keyRef)) !== 'value') return undefined;
    return this.#keyRecords.get(name(keyRef))?.keyRecord ?? null;
  }

  readKeyRecord(keyRef: KeyRef): KeyRecord | null | undefined {
    return this.slow
      ? this.keyRecord(keyRef)
      : (this.#keyRecords.get(name(keyRef))?.keyRecord ?? null);
  }

  readValue(): undefined {}

  load(requests: readonly PrefetchRequest[]): Promise<void> | undefined {
    const pin = (): void => {
      for (const request of requests) {
        if (this.#pinned.get(name(request)) !== 'value')
          this.#pinned.set(name(request), request.need);
        const generation = this.#keyRecords.get(name(request))?.keyRecord.generation ?? 0;
        for (const element of request.elements ?? [])
          this.#elements.pin(request, generation, element);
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
    this.#elements.unpinAll();
  }

  element(keyRef: KeyRef, generation: number, element: ByteKey): Uint8Array | null | undefined {
    if (this.#cold && !this.#elements.pinned(keyRef, generation, element)) return undefined;
    return this.#elements.records(keyRef, generation).get(element) ?? null;
  }

  readElement(keyRef: KeyRef, generation: number, element: ByteKey): Uint8Array | null {
    this.#elements.pin(keyRef, generation, element);
    return this.#elements.records(keyRef, generation).get(element) ?? null;
  }

  cacheElement(keyRef: KeyRef, generation: number, element: ByteKey, payload: Uint8Array | null) {
    const known = this.#elements.records(keyRef, generation).get(element) ?? null;
    const same =
      known === null || payload === null ? known === payload : asBuffer(known).equals(payload);
    assert(same, 'a cached element must match the stored one');
  }

  putElement(keyRef: KeyRef, generation: number, element: ByteKey, payload: Uint8Array): void {
    this.#elements.records(keyRef, generation).set(element, Buffer.from(payload));
  }

  deleteElement(keyRef: KeyRef, generation: number, element: ByteKey): void {
    this.#elements.records(keyRef, generation).delete(element);
  }

  allElements(keyRef: KeyRef, generation: number): ElementPage['items'] | null {
    return this.#elements.sorted(keyRef, generation);
  }

  async elements(
    keyRef: KeyRef,
    generation: number,
    range: ElementRange,
  ): Promise<ElementPage | null> {
    return this.#elements.page(keyRef, generation, range, this.#descriptor.clusterTime);
  }

  beforeSeal(collect: () => void): void {
    this.#collect = collect;
  }

  putKey(keyRef: KeyRef, keyRecord: NewKeyRecord): KeyMeta {
    assert(this.meta(keyRef) !== undefined, 'the old header is in memory');
    const { nextElementExpiry, moveElementsFrom, ...plain } = keyRecord;
    if (moveElementsFrom !== undefined)
      this.#elements.move(moveElementsFrom, keyRef, keyRecord.generation);
    const old = this.#keyRecords.get(name(keyRef))?.keyRecord ?? null;
    const same = old !== null && old.generation === keyRecord.generation;
    if (old !== null && !same) this.#elements.drop(keyRef, old.generation);
    const before = same ? (old.stats?.nextElementExpiry ?? null) : null;
    const stats =
      keyRecord.generation === 0
        ? null
        : this.#elements.stats(
            keyRef,
            keyRecord.generation,
            nextElementExpiry === undefined ? before : nextElementExpiry,
          );
    const whole: KeyRecord = {
      ...plain,
      value: Buffer.from(keyRecord.value),
      size: keyRecord.value.length + (stats === null ? 0 : STATS_BYTES),
      crc: checksum(keyRef, { ...plain, ...stats }),
      stats,
    };
    const { bucket, database, key } = keyRef;
    this.#keyRecords.set(name(keyRef), { keyRef: { bucket, database, key }, keyRecord: whole });
    return whole;
  }

  clearDatabase(database: number | null, revision: Revision, buckets?: BucketRange): void {
    for (const [name, { keyRef }] of [...this.#keyRecords]) {
      const isWanted = database === null ? keyRef.database !== 255 : keyRef.database === database;
      if (!isWanted || !isIn(keyRef.bucket, buckets)) continue;
      this.#pinned.set(name, 'value');
      this.deleteKey(keyRef, revision);
    }
  }

  lastRemovalRevision({ bucket, database }: Pick<KeyRef, 'bucket' | 'database'>): number {
    return this.#removed.get(`${bucket}/${database}`) ?? 0;
  }

  deleteKey(keyRef: KeyRef, revision: Revision): void {
    this.#removed.set(`${keyRef.bucket}/${keyRef.database}`, revision);
    assert(this.meta(keyRef) !== undefined, 'the old header is in memory');
    this.#elements.drop(keyRef, this.#keyRecords.get(name(keyRef))?.keyRecord.generation ?? 0);
    assert(this.#keyRecords.delete(name(keyRef)), 'the deleted key must exist');
  }

  putRecord(table: Table, bucket: number, key: ByteKey, value: Uint8Array): void {
    this.recordPuts++;
    this.#records.set(`${table}${bucket}/${key}`, {
      table,
      bucket,
      key,
      value: Buffer.from(value),
    });
  }

  deleteRecord(table: Table, bucket: number, key: ByteKey): void {
    this.#records.delete(`${table}${bucket}/${key}`);
  }

  async *records(table: Table): AsyncGenerator<TableRecord> {
    const records = [...this.#records.values()].filter((record) => record.table === table);
    yield* records.sort((a, b) => a.bucket - b.bucket || (a.key < b.key ? -1 : 1));
  }

  async scan(range: ScanRange): Promise<ScanPage> {
    const matches = [...this.#keyRecords.values()]
      .map(({ keyRef, keyRecord }) => ({
        keyRef,
        key: fromByteKey(keyRef.key),
        keyRecord,
      }))
      .filter(({ keyRef }) => keyRef.database === range.database)
      .filter(({ keyRef }) => isIn(keyRef.bucket, range.buckets))
      .filter(({ key }) => key.compare(asBuffer(range.from)) >= 0)
      .filter(({ key }) => range.to === null || key.compare(asBuffer(range.to)) < 0)
      .sort((a, b) => (range.reverse ? -1 : 1) * a.key.compare(b.key));
    const stop = this.nextScanLimit ?? matches.length;
    this.nextScanLimit = null;
    const seen = matches.slice(0, Math.min(range.count, stop));
    const items = seen.map(({ key, keyRecord }) => ({
      key,
      meta: keyRecord as KeyMeta,
      value: range.keysOnly ? null : keyRecord.value,
    }));
    return { items, done: seen.length === matches.length };
  }

  async findExpired(until: EpochMs, count: number) {
    return [...this.#keyRecords.values()]
      .map(({ keyRef, keyRecord }) => ({ ref: keyRef, expiresAt: earliestExpiry(keyRecord) }))
      .filter((item): item is ExpiredKey => item.expiresAt !== null)
      .filter(({ expiresAt }) => expiresAt <= until)
      .sort((a, b) => a.expiresAt - b.expiresAt)
      .slice(0, count);
  }

  nextExpiry(): EpochMs | null {
    let next: EpochMs | null = null;
    for (const { keyRecord } of this.#keyRecords.values()) {
      const expiry = earliestExpiry(keyRecord);
      if (expiry !== null && (next === null || expiry < next)) next = expiry;
    }
    return next;
  }

  keyCount(bucket: number, database: number): number {
    const keyRecords = [...this.#keyRecords.values()];
    return keyRecords.filter(
      ({ keyRef }) => keyRef.bucket === bucket && keyRef.database === database,
    ).length;
  }

  expiringKeyCount(database: number): number {
    const keyRecords = [...this.#keyRecords.values()].filter(
      ({ keyRef }) => keyRef.database === database,
    );
    return keyRecords.filter(({ keyRecord }) => keyRecord.expiresAt !== null).length;
  }

  counts(database?: number, buckets?: BucketRange): { keys: number; bytes: number } {
    const keyRecords = [...this.#keyRecords.values()]
      .filter(({ keyRef }) => isIn(keyRef.bucket, buckets))
      .filter(({ keyRef: { database: of } }) =>
        database === undefined ? of < 255 : of === database,
      );
    return {
      keys: keyRecords.length,
      bytes: keyRecords.reduce((sum, { keyRecord }) => sum + keyRecord.size, 0),
    };
  }

  digest(): string {
    let sum = 0;
    for (const { keyRecord } of this.#keyRecords.values()) sum = (sum + keyRecord.crc) % 2 ** 52;
    return sum.toString(16);
  }

  /** Session records as text, for comparing replicas. */
  sessionRecords(): readonly string[] {
    return [...this.#records.values()]
      .filter((record) => record.table === 's')
      .map(
        (record) => `${record.bucket} ${record.key} ${Buffer.from(record.value).toString('hex')}`,
      )
      .sort();
  }
}
