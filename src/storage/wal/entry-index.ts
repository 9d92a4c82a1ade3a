/**
 * The locations of a group's entries in the WAL. Under light load every write has an entry and a frame
 * of its own, and the WAL retains about a million of them, so the index keeps no object for either.
 */
import { must } from '../../common/assert.js';
import { PackedArray } from '../../common/packed-array.js';
import type { EntryKind, EntryMeta } from '../../raft/types.js';
import type { LogIndex, Term } from '../../shard/ids.js';
import type { SegmentKey } from './format.js';

export interface SegmentRef {
  readonly number: number;
  readonly path: string;
  readonly key: SegmentKey;
  /** The payloads that a `FrameCache` holds, by the offset of their frame. */
  readonly payloads: Map<number, Buffer>;
}

export interface FrameRef {
  readonly segment: SegmentRef;
  /** Offset of the frame header in the segment. */
  readonly offset: number;
  /** Payload length, set once the frame is built. */
  length: number;
  readonly sequence: number;
}

export interface EntryRef extends EntryMeta {
  /** Null until the entry was put into a frame. */
  frame: FrameRef | null;
  /** Offset of the entry's bytes in the frame payload. */
  position: number;
  /** The caller's bytes until the entry is in a frame. */
  bytes: Uint8Array | null;
}

const ABSENT = 0;
const KINDS: readonly (EntryKind | undefined)[] = [undefined, 'noop', 'normal', 'config'];

/** A map from log index to `EntryRef`, with one packed column per field. */
export class EntryIndex {
  count = 0;
  /** The entries that are not in a frame yet. Of the columns, only `kind` and `size` describe them. */
  readonly #pending = new Map<number, EntryRef>();
  readonly #segments: Map<number, SegmentRef>;
  readonly #columns = {
    kind: new PackedArray(ABSENT),
    size: new PackedArray(),
    term: new PackedArray(),
    position: new PackedArray(),
    segment: new PackedArray(),
    frameOffset: new PackedArray(),
    frameLength: new PackedArray(),
    frameSequence: new PackedArray(),
  };
  readonly #allColumns = Object.values(this.#columns);

  /** @param segments - By number, and shared by all groups. The index adds those that it refers to. */
  constructor(segments: Map<number, SegmentRef>) {
    this.#segments = segments;
  }

  /** Approximate memory use, without the entries that await a frame. */
  get bytes(): number {
    return this.#allColumns.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  has(index: number): boolean {
    return this.#columns.kind.get(index) !== ABSENT;
  }

  /** The entry's size in bytes, or 0 if it is absent. */
  sizeAt(index: number): number {
    return this.has(index) ? this.#columns.size.get(index) : 0;
  }

  isInSegment(index: number, { number }: SegmentRef): boolean {
    return (
      this.#columns.segment.get(index) === number && this.has(index) && !this.#pending.has(index)
    );
  }

  /** Returns a new object, unless the entry awaits a frame. */
  get(index: number): EntryRef | undefined {
    const columns = this.#columns;
    const kind = KINDS[columns.kind.get(index)];
    if (kind === undefined) return undefined;
    return (
      this.#pending.get(index) ?? {
        index: index as LogIndex,
        term: columns.term.get(index) as Term,
        kind,
        size: columns.size.get(index),
        frame: {
          segment: must(this.#segments.get(columns.segment.get(index)), 'the segment of an entry'),
          offset: columns.frameOffset.get(index),
          length: columns.frameLength.get(index),
          sequence: columns.frameSequence.get(index),
        },
        position: columns.position.get(index),
        bytes: null,
      }
    );
  }

  /** Adds or replaces an entry. If it has no frame, call `onPlaced` once it does. */
  set(ref: EntryRef): void {
    const { index, frame } = ref;
    if (!this.has(index)) this.count += 1;
    this.#columns.kind.set(index, KINDS.indexOf(ref.kind));
    this.#columns.size.set(index, ref.size);
    if (frame === null) this.#pending.set(index, ref);
    else this.#pack(ref, frame);
  }

  /** Packs an entry whose frame has been built, unless it was replaced or deleted meanwhile. */
  onPlaced(ref: EntryRef): void {
    if (this.#pending.get(ref.index) === ref) this.#pack(ref, must(ref.frame, 'a frame'));
  }

  /** Deletes the entries outside `from` to `to` inclusive, and reports each with its size in bytes. */
  retain(from: number, to: number, onDeleted: (index: number, size: number) => void): void {
    const { kind, size } = this.#columns;
    const remove = (index: number): void => {
      if (!this.has(index)) return;
      onDeleted(index, size.get(index));
      kind.set(index, ABSENT);
      this.#pending.delete(index);
      this.count -= 1;
    };
    kind.forEachIndex(0, from - 1, remove);
    kind.forEachIndex(to + 1, Infinity, remove);
    for (const column of this.#allColumns) column.retain(from, to);
  }

  #pack({ index, term, position }: EntryRef, frame: FrameRef): void {
    const columns = this.#columns;
    this.#pending.delete(index);
    this.#segments.set(frame.segment.number, frame.segment);
    columns.term.set(index, term);
    columns.position.set(index, position);
    columns.segment.set(index, frame.segment.number);
    columns.frameOffset.set(index, frame.offset);
    columns.frameLength.set(index, frame.length);
    columns.frameSequence.set(index, frame.sequence);
  }
}
