import { must } from './assert.js';

const BLOCK_LENGTH = 512;
/** The approximate heap size of a block with its map entry, and of a typed array without its elements. */
const BLOCK_BYTES = 96;
const TYPED_ARRAY_BYTES = 200;

interface Block {
  readonly base: number;
  /** Each element minus `base`. Null while all elements equal it. */
  deltas: Int8Array | Int16Array | Int32Array | Float64Array | null;
  /** The largest magnitude that `deltas` can hold. */
  maxDelta: number;
}

const WIDTHS = [
  { maxDelta: 2 ** 7 - 1, Deltas: Int8Array },
  { maxDelta: 2 ** 15 - 1, Deltas: Int16Array },
  { maxDelta: 2 ** 31 - 1, Deltas: Int32Array },
  { maxDelta: Infinity, Deltas: Float64Array },
];

const blockNumber = (index: number): number => Math.floor(index / BLOCK_LENGTH);
const deltaBytes = ({ deltas }: Block): number =>
  deltas === null ? 0 : TYPED_ARRAY_BYTES + deltas.byteLength;

/**
 * A sparse array of non-negative safe integers in frame-of-reference encoding: each block stores its
 * elements' differences from one base, in the narrowest type that fits. Similar neighbors take 0 to 4
 * bytes each, outside the JavaScript heap.
 */
export class PackedArray {
  /** Approximate memory use. */
  bytes = 0;
  readonly #blocks = new Map<number, Block>();
  readonly #base: number | undefined;
  /** No block has a number outside these bounds. */
  #minBlock = Infinity;
  #maxBlock = -Infinity;

  /** @param base - The value of elements that were never set. Without it, their value is arbitrary. */
  constructor(base?: number) {
    this.#base = base;
  }

  get(index: number): number {
    const block = this.#blocks.get(blockNumber(index));
    if (block === undefined) return this.#base ?? 0;
    return block.deltas === null ? block.base : block.base + block.deltas[index % BLOCK_LENGTH]!;
  }

  set(index: number, value: number): void {
    const number = blockNumber(index);
    let block = this.#blocks.get(number);
    if (block === undefined) {
      block = { base: this.#base ?? value, deltas: null, maxDelta: 0 };
      this.#blocks.set(number, block);
      this.#minBlock = Math.min(this.#minBlock, number);
      this.#maxBlock = Math.max(this.#maxBlock, number);
      this.bytes += BLOCK_BYTES;
    }
    const delta = value - block.base;
    if (Math.abs(delta) > block.maxDelta) this.#widen(block, Math.abs(delta));
    if (block.deltas !== null) block.deltas[index % BLOCK_LENGTH] = delta;
  }

  /** Frees the blocks that have no element from `from` to `to`, inclusive. */
  retain(from: number, to: number): void {
    const [first, last] = from <= to ? [blockNumber(from), blockNumber(to)] : [Infinity, -Infinity];
    const free = (number: number): void => {
      this.bytes -= BLOCK_BYTES + deltaBytes(this.#blocks.get(number)!);
      this.#blocks.delete(number);
    };
    this.#forEachBlock(0, first - 1, free);
    this.#forEachBlock(last + 1, Infinity, free);
    this.#minBlock = Math.max(this.#minBlock, first);
    this.#maxBlock = Math.min(this.#maxBlock, last);
  }

  /** Visits, in no particular order, the indexes from `from` to `to` inclusive that may have been set. */
  forEachIndex(from: number, to: number, visit: (index: number) => void): void {
    this.#forEachBlock(blockNumber(from), blockNumber(to), (number) => {
      const start = number * BLOCK_LENGTH;
      const end = Math.min(to, start + BLOCK_LENGTH - 1);
      for (let index = Math.max(from, start); index <= end; index++) visit(index);
    });
  }

  /** Iterates over the range or over the map, whichever is smaller. */
  #forEachBlock(from: number, to: number, visit: (number: number) => void): void {
    const first = Math.max(from, this.#minBlock);
    const last = Math.min(to, this.#maxBlock);
    if (last - first < this.#blocks.size) {
      for (let number = first; number <= last; number++)
        if (this.#blocks.has(number)) visit(number);
    } else {
      for (const number of this.#blocks.keys())
        if (number >= first && number <= last) visit(number);
    }
  }

  #widen(block: Block, magnitude: number): void {
    const width = WIDTHS.find(({ maxDelta }) => magnitude <= maxDelta);
    const { maxDelta, Deltas } = must(width, 'a width for the value');
    const deltas = new Deltas(BLOCK_LENGTH);
    if (block.deltas !== null) deltas.set(block.deltas);
    this.bytes -= deltaBytes(block);
    block.deltas = deltas;
    block.maxDelta = maxDelta;
    this.bytes += deltaBytes(block);
  }
}
