/**
 * Rows of one replica: the `ShardState` that apply and reads work on. Memory (dirty rows, pinned
 * rows, cached headers) first, the store behind it. All changes are synchronous; what they came to
 * is written by the node's next flush, together with the descriptor as it stands at that moment.
 */
import { assert, must } from '../../common/assert.js';
import type { ByteKey } from '../../common/bytes.js';
import type { EpochMs, GroupId, Revision, SpaceId } from '../../common/ids.js';
import { META_GROUP } from '../../common/ids.js';
import { type BucketRange, contains, type Descriptor } from '../../common/shard/descriptor.js';
import type { StoreContext } from './context.js';
import type { Counts } from './counts.js';
import { Deadlines } from './deadlines.js';
import { digestText } from './digest-text.js';
import { readCurrent } from './element-pages.js';
import { Elements } from './elements.js';
import { Freshness } from './freshness.js';
import { handOver } from './handover.js';
import { HeadMap } from './head-map.js';
import { Loader } from './loader.js';
import { spacesOf } from './pieces.js';
import { Pins } from './pins.js';
import { PlainRows } from './plain-rows.js';
import { assertHead, bytesOf, digestOf, dueOf, encodeHead } from './row-codec.js';
import { HeadRow } from './rows.js';
import { scanShard } from './scan.js';
import { streamTable, type TableRow } from './table-stream.js';
import type {
  DueRow,
  ElementPage,
  ElementRange,
  Head,
  Header,
  NewHead,
  Place,
  ScanPage,
  ScanRange,
  ShardState,
  Table,
  Want,
} from './types.js';

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

const ROW_BYTES = 200;
const DESCRIPTOR_BYTES = 512;

export class ShardRows implements ShardState {
  readonly context: StoreContext;
  readonly counted: Counts;
  readonly plain: PlainRows;
  readonly deadlines: Deadlines;
  readonly elementRows: Elements;
  readonly loader: Loader;
  readonly pins = new Pins(this);
  readonly freshness = new Freshness();
  /** For the next flush, and of the one under way. */
  dirtyHeads: HeadRow[] = [];
  flushingHeads: HeadRow[] = [];
  /** It has something for the next flush. */
  changed = false;
  /** Replaced by a snapshot or dropped: nothing of it may be written any more. */
  dead = false;
  /** Set until the first flush has written this replica's rows of the node. */
  unwritten: boolean;
  private readonly record: Mutable<Descriptor>;
  readonly collectors: (() => void)[] = [];
  readonly heads = new HeadMap();
  /** By bucket; 0: not this replica's. Never changed in place. */
  spaces: Uint32Array;
  /** Tells these rows' entries in the header table from those of all rows before them. */
  private salt: number;
  /** Replicas taken over since the last seal: their rows of the node go when this is written. */
  swallowed: GroupId[] = [];

  /** `salt`: that of the rows it was split from, whose headers of its buckets are its own now. */
  constructor(
    context: StoreContext,
    descriptor: Descriptor,
    counts: Counts,
    unwritten: boolean,
    salt = context.table.newSalt(),
  ) {
    this.context = context;
    this.record = { ...descriptor };
    this.counted = counts;
    this.salt = salt;
    this.unwritten = unwritten;
    this.plain = new PlainRows(context.overlay, counts);
    this.deadlines = new Deadlines(this);
    this.elementRows = new Elements(this);
    this.loader = new Loader(this);
    this.spaces = spacesOf(this.record.pieces);
  }

  get descriptor(): Descriptor {
    return this.record;
  }

  update(change: Partial<Descriptor>): void {
    this.assertAlive();
    this.elementRows.assertSettled();
    Object.assign(this.record, change);
    if (change.pieces !== undefined) {
      this.spaces = spacesOf(this.record.pieces);
      // Buckets may leave, change elsewhere, and come back.
      this.salt = this.context.table.newSalt();
      this.freshness.onMoved();
      this.context.onPieces(this);
    }
    this.markChanged(0);
  }

  split(parent: Partial<Descriptor>, child: Descriptor): ShardRows | null {
    this.assertAlive();
    this.elementRows.assertSettled();
    const heir = this.context.bear(child, this.salt);
    handOver(this, heir, child.range.first);
    // Headers in the table stay known: bucket and salt together name their owner still.
    Object.assign(this.record, parent);
    this.spaces = spacesOf(this.record.pieces);
    this.markChanged(0);
    this.context.onSplit(heir, child.pieces);
    return heir;
  }

  merge(source: GroupId, change: Partial<Descriptor>): void {
    this.assertAlive();
    this.elementRows.assertSettled();
    const from = must(this.context.take(source), `a replica of shard ${source} to take over`);
    from.elementRows.assertSettled();
    handOver(from, this, 0);
    from.spaces = spacesOf([]);
    this.swallowed.push(source, ...from.swallowed);
    // With the same salt ever since a split, all that the table says of both is true still.
    if (from.salt !== this.salt) this.salt = this.context.table.newSalt();
    Object.assign(this.record, change);
    this.spaces = spacesOf(this.record.pieces);
    this.markChanged(0);
    this.context.onPieces(this);
    this.context.onWiped(this);
  }

  header(place: Place): Header | null | undefined {
    const row = this.row(place);
    return row === undefined ? undefined : row.header;
  }

  head(place: Place): Head | null | undefined {
    return this.row(place)?.head();
  }

  readHead(place: Place): Head | null | undefined {
    const row = this.rowInMemory(place);
    return row === undefined ? this.loader.read(place, this.salt) : row.head();
  }

  load(wants: readonly Want[], room?: number): Promise<void> | undefined {
    return this.loader.load(wants, room);
  }

  readValue(place: Place): Head | null | undefined {
    const row = this.rowInMemory(place);
    return row === undefined ? undefined : this.loader.readValue(row);
  }

  endRun(after?: 'read'): void {
    this.pins.endRun(after);
  }

  putHead(place: Place, head: NewHead): Header {
    assertHead(head);
    const row = this.changeable(place);
    const facts = this.elementRows.factsFor(row, head);
    const { header, record } = encodeHead(this.spaceOf(place.bucket), place, head, facts);
    const before = this.beginHeadChange(row);
    this.elementRows.settle(row, header.generation);
    const { bucket, database, key } = row;
    const bytes = key.length + bytesOf(header);
    this.counted.add(bucket, database, bytes, digestOf(header), header.deadline !== null);
    row.header = header;
    row.record = record;
    row.value = null;
    this.deadlines.onPut(row, dueOf(header));
    this.markChanged(record.length - before);
    return header;
  }

  deleteHead(place: Place, revision: Revision): void {
    const row = this.changeable(place);
    if (row.header === null) return;
    const before = this.beginHeadChange(row);
    this.counted.markRemoved(row.bucket, row.database, revision);
    this.elementRows.settle(row, 0);
    row.header = null;
    row.record = null;
    row.value = null;
    this.deadlines.onPut(row, null);
    this.markChanged(-before);
  }

  wipe(database: number | null, revision: Revision, buckets = this.record.range): void {
    this.assertAlive();
    // What memory knows is deleted row by row, so that it is never older than the store.
    for (const row of this.heads.in(database)) {
      if (row.header !== null && contains(buckets, row.bucket)) this.deleteHead(row, revision);
    }
    this.counted.wipe(database, revision, buckets);
    this.salt = this.context.table.newSalt();
    this.markChanged(0);
    this.context.onWiped(this);
  }

  /**
   * A row that came from the store, though it was wiped: it is deleted like any other, but for the
   * counts, which forgot it already.
   */
  deleteWiped(row: HeadRow): void {
    if (row.beginChange(this.context.overlay.nextFlush)) this.dirtyHeads.push(row);
    this.elementRows.settle(row, 0);
    row.header = null;
    row.record = null;
    row.value = null;
    this.deadlines.onPut(row, null);
    this.markChanged(ROW_BYTES + row.key.length);
  }

  element(place: Place, generation: number, name: ByteKey, part?: 'start') {
    return this.elementRows.get(place, generation, name, part);
  }

  readElement(place: Place, generation: number, name: ByteKey): Uint8Array | null {
    return this.elementRows.read(place, generation, name);
  }

  knowElement(place: Place, generation: number, name: ByteKey, value: Uint8Array | null): void {
    this.elementRows.know(place, generation, name, value);
  }

  putElement(place: Place, generation: number, name: ByteKey, payload: Uint8Array): void {
    this.assertAlive();
    this.elementRows.put(place, generation, name, payload);
  }

  deleteElement(place: Place, generation: number, name: ByteKey): void {
    this.assertAlive();
    this.elementRows.delete(place, generation, name);
  }

  wholeElements(place: Place, generation: number): ElementPage['items'] | null {
    return this.elementRows.whole(place, generation);
  }

  elements(place: Place, generation: number, range: ElementRange): Promise<ElementPage | null> {
    const read = () => readCurrent(this, place, generation, range);
    return this.context.scans.run(range.deadline ?? null, read);
  }

  putRow(table: Table, bucket: number, key: ByteKey, value: Uint8Array, fresh: boolean): void {
    assert(table !== 'm' || this.record.shard === META_GROUP, 'meta rows are the meta group’s');
    assert(this.spaceOf(bucket) !== 0, 'the bucket is this shard’s');
    this.plain.put(table, bucket, key, value, fresh);
    this.markChanged(0);
  }

  deleteRow(table: Table, bucket: number, key: ByteKey): void {
    this.plain.delete(table, bucket, key);
    this.markChanged(0);
  }

  beforeSeal(collect: () => void): void {
    this.collectors.push(collect);
  }

  rows(table: Table): AsyncIterable<TableRow> {
    return streamTable(this, table);
  }

  scan(range: ScanRange): Promise<ScanPage> {
    return scanShard(this, range);
  }

  due(until: EpochMs, count: number): Promise<readonly DueRow[]> {
    return this.deadlines.due(until, count);
  }

  nextDeadline(): EpochMs | null {
    return this.deadlines.next();
  }

  counts(database?: number, buckets?: BucketRange): { keys: number; bytes: number } {
    return this.counted.total(database, buckets);
  }

  removedAt(place: Pick<Place, 'bucket' | 'database'>): number {
    return this.counted.removedAt(place.bucket, place.database);
  }

  expiring(database: number): number {
    return this.counted.expiring(database);
  }

  keysIn(bucket: number, database: number): number {
    return this.counted.keysIn(bucket, database);
  }

  digest(): string {
    return digestText(this.record, this.counted.digest());
  }

  // What the rest of the store half needs.

  get rowsInMemory(): number {
    return this.heads.size;
  }

  row(place: Place): HeadRow | undefined {
    return this.rowInMemory(place) ?? this.rowOfTable(place);
  }

  /** The same, but what only the header table knows stays there. */
  rowInMemory(place: Place): HeadRow | undefined {
    return this.heads.get(place);
  }

  /** A clean row comes into memory. */
  adopt(row: HeadRow): void {
    this.heads.set(row);
  }

  /** A clean row leaves memory; its header goes to the table. */
  forget(row: HeadRow): void {
    if (!this.heads.delete(row)) return;
    assert(row.dirtyIn === 0, 'a dirty row stays in memory');
    if (this.dead || row.header?.facts) return;
    this.context.table.put(this.salt, row, row.header);
  }

  /** The space of a bucket; 0 when it is not this replica's. */
  spaceOf(bucket: number): SpaceId {
    return this.spaces[bucket] as SpaceId;
  }

  /** The flush is durable: what was not changed since is clean. */
  releaseHead(row: HeadRow, flush: number): void {
    if (row.dirtyIn !== flush) return;
    row.dirtyIn = 0;
    this.deadlines.onClean(row);
    if (!this.pins.isPinned(row)) {
      this.forget(row);
      return;
    }
    row.readValue();
    row.record = null;
  }

  markChanged(bytes: number): void {
    const { overlay } = this.context;
    overlay.activeBytes += bytes;
    if (!this.changed) {
      this.changed = true;
      overlay.activeBytes += DESCRIPTOR_BYTES;
    }
    this.context.onDirty();
  }

  private assertAlive(): void {
    assert(!this.dead, 'no change to a replica that was replaced or dropped');
  }

  private changeable(place: Place): HeadRow {
    this.assertAlive();
    return must(this.row(place), 'the old header of a key that is written');
  }

  private rowOfTable(place: Place): HeadRow | undefined {
    if (this.spaceOf(place.bucket) === 0) return undefined;
    const header = this.context.table.take(this.salt, place);
    if (header === undefined) return undefined;
    const row = new HeadRow(place);
    row.becomeStored(header);
    this.adopt(row);
    this.pins.pin(row);
    return row;
  }

  /** Takes the old state out of the counts; returns the overlay's bytes that it frees. */
  private beginHeadChange(row: HeadRow): number {
    const old = row.header;
    if (old !== null) {
      const { bucket, database, key } = row;
      const bytes = key.length + bytesOf(old);
      this.counted.remove(bucket, database, bytes, digestOf(old), old.deadline !== null);
    }
    const before = row.record?.length ?? 0;
    if (!row.beginChange(this.context.overlay.nextFlush)) return before;
    this.dirtyHeads.push(row);
    return -(ROW_BYTES + row.key.length);
  }
}
