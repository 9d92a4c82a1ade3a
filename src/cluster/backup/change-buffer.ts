/**
 * The change records of all of a node's replicas that the archive may still need.
 *
 * @see docs/internals/archive.md#the-change-feed
 */
import { asBuffer } from '../../common/bytes.js';
import type { MemoryBudget } from '../../memory/budget.js';
import type { BucketRange } from '../../shard/descriptor.js';
import { type ChangeRecord, type RecordHeader, readRecords } from './change-record.js';
import type { Position, RevisionSpan } from './position.js';

const MIB = 1024 * 1024;
const MAX_BYTES = 256 * MIB;
/** Kept under any memory pressure, which tends to reach all replicas at once. */
const MIN_BYTES = 16 * MIB;
/** A shard's blocks double in size, so that many quiet shards waste little. */
const MIN_BLOCK_BYTES = 4 * 1024;
const MAX_BLOCK_BYTES = 128 * 1024;

/** Consecutive records of one range. Packing them makes their memory independent of their number. */
interface Block extends RevisionSpan {
  to: number;
  /** Of its last record. */
  time: number;
  readonly data: Buffer;
  length: number;
  /** The buffer's count of appends when this block last grew. */
  lastAppend: number;
}

/** A block without its unused space. */
export type SavedBlock = Omit<Block, 'data' | 'length'> & { readonly records: Uint8Array };

function* recordsFrom({ data, length, from, to }: Block, revision: number) {
  if (revision < from || revision >= to) return;
  for (const record of readRecords(data.subarray(0, length)))
    if (record.from >= revision) yield record;
}

export class ChangeBuffer {
  /** The allocated memory. */
  bytes = 0;
  readonly #memory: MemoryBudget;
  /** In order of creation, which for each bucket is the order of its revisions. */
  readonly #blocks = new Set<Block>();
  /** The newest block that starts at each bucket. */
  readonly #tails = new Map<number, Block>();
  #appends = 0;
  #chargedBytes = 0;

  constructor(memory: MemoryBudget) {
    this.#memory = memory;
    memory.meter('changeBuffer', () => {
      this.#chargedBytes = Math.min(this.bytes, MIN_BYTES);
      return this.#chargedBytes;
    });
  }

  /** The part of `bytes` that the budget counts as free. */
  get borrowedBytes(): number {
    return Math.max(0, this.bytes - this.#chargedBytes);
  }

  /** The buffer borrows half of the memory that requests leave free. */
  get limitBytes(): number {
    const freeBytes = this.#memory.freeBytes + this.#chargedBytes;
    return Math.max(MIN_BYTES, Math.min(MAX_BYTES, freeBytes / 2));
  }

  /** Copies an encoded record, and evicts the oldest ones if that exceeds the limit. */
  append(header: RecordHeader, record: Uint8Array): void {
    const block = this.#blockFor(header, record.length);
    block.data.set(record, block.length);
    block.length += record.length;
    block.to = header.to;
    block.time = header.time;
    block.lastAppend = ++this.#appends;
    this.enforceLimit();
  }

  /** Yields the records that follow a position, and advances it past each before yielding it. */
  *read(position: Position, until: Position | null): Generator<ChangeRecord, void> {
    for (const block of this.#blocks) {
      const end = until?.revisionOf(block.first) ?? Infinity;
      for (const record of recordsFrom(block, position.revisionOf(block.first))) {
        if (record.to > end || !position.advance(record)) break;
        yield record;
      }
    }
  }

  /** Returns the buckets whose next record is here, even if it waits for the other side of a merge. */
  continuedBuckets(position: Position): BucketRange[] {
    const found: BucketRange[] = [];
    for (const range of position.toRanges()) {
      for (const block of this.#blocks) {
        const first = Math.max(range.first, block.first);
        const last = Math.min(range.last, block.last);
        if (first > last) continue;
        const [next] = recordsFrom(block, range.revision);
        if (next?.from === range.revision) found.push({ first, last });
      }
    }
    return found;
  }

  /** Whether a record starts before the position, but was written after the time. */
  contradicts(position: Position, time: number): boolean {
    for (const block of this.#blocks) {
      if (block.time <= time) continue;
      for (const record of recordsFrom(block, block.from)) {
        if (record.from >= position.revisionOf(block.first)) break;
        if (record.time > time) return true;
      }
    }
    return false;
  }

  /** Drops the blocks that have nothing beyond the position. */
  dropUpTo(position: Position): void {
    for (const block of this.#blocks)
      if (block.to <= position.revisionOf(block.first)) this.#drop(block);
  }

  /** Returns views of all blocks, in the order that `restore` needs. */
  savedBlocks(): SavedBlock[] {
    return Array.from(this.#blocks, ({ data, length, ...block }) => ({
      ...block,
      records: data.subarray(0, length),
    }));
  }

  /** Adopts a block of an earlier process without copying it. Call before any `append`. */
  restore({ records, ...block }: SavedBlock): void {
    this.#blocks.add({ ...block, data: asBuffer(records), length: records.length });
    this.#appends = Math.max(this.#appends, block.lastAppend);
    this.bytes += records.length;
    this.enforceLimit();
  }

  clear(): void {
    for (const block of this.#blocks) this.#drop(block);
  }

  /** Call when the free memory has changed. Keeps the newest record, whatever its size. */
  enforceLimit(): void {
    const { limitBytes } = this;
    if (this.bytes <= limitBytes) return;
    // An old block of a quiet shard can hold a new record, so the order of creation will not do.
    const oldestFirst = [...this.#blocks].sort((a, b) => a.lastAppend - b.lastAppend);
    for (const block of oldestFirst.slice(0, -1)) if (this.bytes > limitBytes) this.#drop(block);
  }

  #blockFor({ first, last, from }: RevisionSpan, bytes: number): Block {
    const tail = this.#tails.get(first);
    if (tail?.last === last && tail.to === from && tail.length + bytes <= tail.data.length)
      return tail;
    const shared = Math.min(MAX_BLOCK_BYTES, Math.max(MIN_BLOCK_BYTES, 2 * (tail?.length ?? 0)));
    // A large record gets a block of its own size, since the next one might not fit in the rest.
    const data = Buffer.allocUnsafeSlow(bytes > shared / 2 ? bytes : shared);
    const block = { first, last, from, to: from, time: 0, data, length: 0, lastAppend: 0 };
    this.#blocks.add(block);
    this.#tails.set(first, block);
    this.bytes += data.length;
    return block;
  }

  #drop(block: Block): void {
    this.#blocks.delete(block);
    if (this.#tails.get(block.first) === block) this.#tails.delete(block.first);
    this.bytes -= block.data.length;
  }
}
