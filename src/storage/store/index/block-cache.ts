/** The decoded blocks of all stored runs. Blocks never change, so nothing is ever invalidated. */

import { LRUCache } from 'lru-cache';
import { blockMemory, type DecodedBlock } from './run/block-codec.js';
import type { BlockInfo } from './run/header.js';
import type { DecodedBlocks } from './run/run.js';

const DEFAULT_BYTES = 16 * 1024 * 1024;
/** The heap of an entry, and of a block's objects. */
const ENTRY_BYTES = 512;
/** A block may take at most this share of the cache. */
const MAX_BLOCK_SHARE = 1 / 8;

export class BlockCache implements DecodedBlocks {
  /** Its own limit cannot be changed, so `#evict` enforces ours. */
  readonly #blocks = new LRUCache<BlockInfo, DecodedBlock>({ maxSize: Number.MAX_SAFE_INTEGER });
  #limitBytes = DEFAULT_BYTES;

  get cachedBytes(): number {
    return this.#blocks.calculatedSize;
  }

  get(info: BlockInfo): DecodedBlock | undefined {
    return this.#blocks.get(info);
  }

  set(info: BlockInfo, block: DecodedBlock): void {
    const size = ENTRY_BYTES + blockMemory(block);
    if (size > MAX_BLOCK_SHARE * this.#limitBytes) return;
    this.#blocks.set(info, block, { size });
    this.#evict();
  }

  delete(info: BlockInfo): void {
    this.#blocks.delete(info);
  }

  resize(limitBytes: number): void {
    this.#limitBytes = Math.max(0, limitBytes);
    this.#evict();
  }

  #evict(): void {
    while (this.cachedBytes > this.#limitBytes) this.#blocks.pop();
  }
}
