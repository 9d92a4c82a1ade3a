/**
 * Collection elements for `FakeState`, stored by key and generation. Stats are recomputed on
 * demand.
 */
import { assert } from '../../src/common/assert.js';
import type { ByteKey } from '../../src/common/bytes.js';
import { crc32 } from '../../src/common/checksum.js';
import type { EpochMs } from '../../src/common/ids.js';
import type {
  CollectionStats,
  ElementPage,
  ElementRange,
  KeyRef,
} from '../../src/storage/store/types.js';

type Generations = Map<string, Map<ByteKey, Uint8Array>>;

const collectionId = ({ bucket, database, key }: KeyRef, generation: number): string =>
  `${bucket}/${database}/${generation}/${key}`;

export class FakeElements {
  readonly #all: Generations;
  /** Elements pinned by `load`. Only relevant for a cold state. */
  readonly #pinned = new Set<string>();
  syncReads = 0;

  constructor(from?: ReadonlyMap<string, ReadonlyMap<ByteKey, Uint8Array>>) {
    this.#all = new Map([...(from ?? [])].map(([name, records]) => [name, new Map(records)]));
  }

  copy(): Generations {
    return new FakeElements(this.#all).#all;
  }

  records(keyRef: KeyRef, generation: number): Map<ByteKey, Uint8Array> {
    const name = collectionId(keyRef, generation);
    const records = this.#all.get(name) ?? new Map<ByteKey, Uint8Array>();
    this.#all.set(name, records);
    return records;
  }

  pin(keyRef: KeyRef, generation: number, name: ByteKey): void {
    this.#pinned.add(`${collectionId(keyRef, generation)}/${name}`);
  }

  pinned(keyRef: KeyRef, generation: number, name: ByteKey): boolean {
    return this.#pinned.has(`${collectionId(keyRef, generation)}/${name}`);
  }

  unpinAll(): void {
    this.#pinned.clear();
  }

  drop(keyRef: KeyRef, generation: number): void {
    this.#all.delete(collectionId(keyRef, generation));
  }

  /** Pinned elements stay pinned under the new key. */
  move(from: KeyRef, to: KeyRef, generation: number): void {
    this.#all.set(collectionId(to, generation), this.records(from, generation));
    this.#all.delete(collectionId(from, generation));
    const before = `${collectionId(from, generation)}/`;
    for (const pinned of [...this.#pinned]) {
      if (pinned.startsWith(before)) this.pin(to, generation, pinned.slice(before.length));
    }
  }

  stats(
    keyRef: KeyRef,
    generation: number,
    nextElementExpiry: CollectionStats['nextElementExpiry'],
  ): CollectionStats {
    let bytes = 0;
    let digest = 0;
    const records = this.records(keyRef, generation);
    for (const [name, value] of records) {
      bytes += name.length + value.length;
      digest += crc32(value, crc32(Buffer.from(name, 'latin1')));
    }
    return { records: records.size, bytes, digest, nextElementExpiry };
  }

  sorted(keyRef: KeyRef, generation: number): ElementPage['items'] {
    const names = [...this.records(keyRef, generation)].map(([name, value]) => ({ name, value }));
    return names.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  page(keyRef: KeyRef, generation: number, range: ElementRange, time: EpochMs): ElementPage {
    const { from, to, count } = range;
    const all = this.sorted(keyRef, generation).filter(
      ({ name }) => name >= from && (to === null || name < to),
    );
    let bytes = 0;
    const items = all.slice(0, count).filter(({ name, value }, i) => {
      bytes += name.length + value.length;
      return i === 0 || bytes <= range.bytes;
    });
    assert(items.length > 0 || all.length === 0, 'a page has an element');
    return { items, done: items.length === all.length, time };
  }
}
