/**
 * Packs a command's reply in parts, either from the cells of a range of one tree, or from a list.
 *
 * @see docs/internals/collections.md#range-reads
 */
import { ReplyPacker, unpackChunk } from '../../api/packed-reply.js';
import { type PackedReply, type PackedShape, type Reply, replyBytes } from '../../api/reply.js';
import { ElementView } from '../../storage/tree/element-view.js';
import type { Tree } from '../../storage/tree/tree.js';
import { BYTES_PER_STEP, sortSteps } from './budget.js';

/** What a `Key` and a `Tree` have in common. */
export type ElementSource = Pick<Tree, 'forEach'>;

type SortKey = number | bigint | string;

/** Describes a reply that is made of the elements with `start <= rank < end`. */
export interface RangeReply {
  readonly start: number;
  readonly end: number;
  readonly reverse?: boolean | undefined;
  readonly shape: PackedShape;
  /** Sorts the reply by this key instead, keeping ties in rank order. For a few hundred elements. */
  readonly orderBy?: ((element: ElementView) => SortKey) | undefined;
  /**
   * Adds an element's items, if any. It may run after the handler has returned, and may then use
   * nothing of the `Txn` but `isExpired`.
   */
  write(element: ElementView, out: ReplyPacker): void;
}

/** The part of `Txn` that a copy is charged to. */
interface Meter {
  charge(steps: number): void;
  checkSize(bytes: number): void;
}

/** The cost of visiting an element, of packing a value, and of making an object of it. */
const ELEMENT_STEPS = 4;
const PACK_STEPS = 4;
const UNPACK_STEPS = 8;
/** About 2 ms. */
const PART_STEPS = 200_000;
const PART_BYTES = 512 * 1024;

/** Estimates the cost of copying a range of a tree, in the steps of the budget. */
export function estimateSteps(
  { start, end }: RangeReply,
  { elementCount, elementBytes }: { readonly elementCount: number; readonly elementBytes: number },
): number {
  if (start >= end) return 0;
  const averageBytes = elementBytes / elementCount;
  return (end - start) * (ELEMENT_STEPS + 2 * PACK_STEPS + averageBytes / BYTES_PER_STEP);
}

/** Copies a range in parts. */
export class RangeCopier {
  /** The ranks that remain: `start <= rank < end`. */
  start: number;
  end: number;
  /** The cost of the last part. */
  steps = 0;
  readonly #range: RangeReply;
  #out: ReplyPacker | null = null;

  constructor(range: RangeReply) {
    this.#range = range;
    this.start = range.start;
    this.end = range.end;
  }

  get isDone(): boolean {
    return this.start >= this.end;
  }

  /** Copies the next part, for `take`. If reading a page throws, the part ends before that element. */
  copy(source: ElementSource, maxSteps = PART_STEPS): void {
    const { write, reverse = false } = this.#range;
    const out = new ReplyPacker();
    this.#out = out;
    this.steps = 0;
    let visitSteps = 0;
    let isFull = false;
    const visit = (element: ElementView): boolean => {
      write(element, out);
      if (reverse) this.end--;
      else this.start++;
      // An element costs its size even if the reply leaves most of it out.
      visitSteps += ELEMENT_STEPS + (element.name.length + element.value.length) / BYTES_PER_STEP;
      this.steps = visitSteps + PACK_STEPS * out.valueCount;
      isFull = this.steps >= maxSteps || out.bytes >= PART_BYTES;
      return !isFull;
    };
    source.forEach(this.start, this.end, visit, reverse);
    // A page that a coordinator has yet to fetch appears empty, so the ranks need not have met.
    if (!isFull) this.start = this.end;
  }

  take(): PackedReply {
    return (this.#out as ReplyPacker).take(this.#range.shape);
  }
}

/** Reads a whole range, and returns a source that has its elements at the same ranks, but sorted. */
export function sorted(
  meter: Meter,
  source: ElementSource,
  { start, end }: Pick<RangeReply, 'start' | 'end'>,
  orderBy: NonNullable<RangeReply['orderBy']>,
): ElementSource {
  const elements: { readonly order: SortKey; readonly view: ElementView }[] = [];
  let bytes = 0;
  meter.charge(sortSteps(end - start) / 2);
  source.forEach(start, end, (element) => {
    const { name, value } = element;
    bytes += name.length + value.length;
    meter.checkSize(bytes);
    const view = new ElementView();
    view.name.set(name.bytes, name.start, name.end);
    view.value.set(value.bytes, value.start, value.end);
    elements.push({ order: orderBy(element), view });
  });
  elements.sort((a, b) => (a.order < b.order ? -1 : a.order > b.order ? 1 : 0));
  return {
    forEach: (from, to, visit) =>
      void elements.slice(from - start, to - start).every(({ view }) => visit(view) !== false),
  };
}

/** Yields at least one part, and charges for each. */
export function* rangeParts(
  meter: Meter,
  source: ElementSource,
  range: RangeReply,
): Generator<PackedReply, void> {
  const copier = new RangeCopier(range);
  const ordered = range.orderBy ? sorted(meter, source, range, range.orderBy) : source;
  do {
    copier.copy(ordered);
    const part = copier.take();
    meter.charge(copier.steps);
    yield part;
  } while (!copier.isDone);
}

/** Returns all parts, unless they are too large together. */
export function collectParts(meter: Meter, parts: Iterable<PackedReply>): PackedReply[] {
  let bytes = 0;
  return Array.from(parts, (part) => {
    bytes += replyBytes(part);
    meter.checkSize(bytes);
    return part;
  });
}

/** Like `rangeParts`, for items that a handler has computed. */
export function* itemParts<T>(
  meter: Meter,
  shape: PackedShape,
  items: readonly T[],
  write: (item: T, out: ReplyPacker) => void,
): Generator<PackedReply, void> {
  let next = 0;
  do {
    const out = new ReplyPacker();
    while (next < items.length && out.bytes < PART_BYTES) write(items[next++] as T, out);
    const part = out.take(shape);
    meter.charge(PACK_STEPS * part.valueCount + part.bytes / BYTES_PER_STEP);
    yield part;
  } while (next < items.length);
}

/** Returns the items of some parts as ordinary replies. */
export function unpackParts(meter: Meter, parts: readonly PackedReply[]): Reply[] {
  const items: Reply[] = [];
  for (const { shape, chunks, valueCount } of parts) {
    meter.charge(valueCount * UNPACK_STEPS);
    for (const chunk of chunks) unpackChunk(shape, chunk, items);
  }
  return items;
}

/** Returns a range's items as ordinary replies. */
export const rangeItems = (meter: Meter, source: ElementSource, range: RangeReply): Reply[] =>
  unpackParts(meter, collectParts(meter, rangeParts(meter, source, range)));
