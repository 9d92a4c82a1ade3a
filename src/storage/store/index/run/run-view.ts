/** The documents of a run that one reader may see. */

import type { ByteKey } from '../../../../common/bytes.js';
import { type BucketRange, contains } from '../../../../shard/descriptor.js';
import {
  bitsOf,
  countBits,
  difference,
  fullBitmap,
  hasBit,
  newBitmap,
  setBit,
  unite,
} from './bitmap.js';
import type { Checkpoint } from './checkpoint.js';
import type { Run } from './run.js';
import { type Bitmap, type NumberBlock, SYSTEM_COLUMNS } from './types.js';

/** Returns the documents in some buckets, including deleted ones. */
export async function documentsIn(
  run: Run,
  buckets: BucketRange,
  checkpoint: Checkpoint,
): Promise<Bitmap> {
  const blocks = run.blocks(SYSTEM_COLUMNS.bucket);
  if (blocks.every(({ min, max }) => contains(buckets, min) && contains(buckets, max)))
    return fullBitmap(run.size);
  const docs = newBitmap(run.size);
  for (const { start } of blocks) {
    const { values } = await run.numbers(SYSTEM_COLUMNS.bucket, start);
    for (let i = 0; i < values.length; i++)
      if (contains(buckets, values[i]!)) setBit(docs, start + i);
    await checkpoint();
  }
  return docs;
}

/** Adds the present documents that have a length to `live`, and returns the sum of their lengths. */
function addLive({ start, values }: NumberBlock, present: Bitmap, live: Bitmap): number {
  let sum = 0;
  for (let i = 0; i < values.length; i++) {
    if (!(values[i]! >= 0 && hasBit(present, start + i))) continue;
    setBit(live, start + i);
    sum += values[i]!;
  }
  return sum;
}

/** Immutable, like its bitmaps. */
export class RunView {
  readonly run: Run;
  /** The visible documents. Each is live, has failed, or is excluded by the index's FILTER. */
  readonly present: Bitmap;
  /** The documents that a query can find. */
  readonly live: Bitmap;
  readonly failed: Bitmap;
  readonly liveCount: number;
  /** A view with more documents, whose total length may be known already. */
  readonly #parent: RunView | null;
  #totalLength: number | null = null;

  constructor(
    run: Run,
    present: Bitmap,
    live: Bitmap,
    failed: Bitmap,
    parent: RunView | null = null,
  ) {
    this.run = run;
    this.present = present;
    this.live = live;
    this.failed = failed;
    this.liveCount = countBits(live);
    this.#parent = parent;
  }

  /** Reads which documents of a run lie in some buckets. */
  static async of(run: Run, buckets: BucketRange, checkpoint: Checkpoint): Promise<RunView> {
    const present = await documentsIn(run, buckets, checkpoint);
    const live = newBitmap(run.size);
    const failed = newBitmap(run.size);
    let totalLength = 0;
    for (const { start } of run.blocks(SYSTEM_COLUMNS.length)) {
      totalLength += addLive(await run.numbers(SYSTEM_COLUMNS.length, start), present, live);
      await checkpoint();
    }
    for (const { start } of run.blocks(SYSTEM_COLUMNS.failure)) {
      const { ordinals } = await run.strings(SYSTEM_COLUMNS.failure, start);
      for (let i = 0; i < ordinals.length; i++)
        if (ordinals[i]! >= 0 && hasBit(present, start + i)) setBit(failed, start + i);
      await checkpoint();
    }
    const view = new RunView(run, present, live, failed);
    view.#totalLength = totalLength;
    return view;
  }

  without(docs: Iterable<number>): RunView {
    let removed: Bitmap | undefined;
    for (const doc of docs) {
      removed ??= newBitmap(this.run.size);
      setBit(removed, doc);
    }
    return removed === undefined ? this : this.withoutBits(removed);
  }

  withoutBits(removed: Bitmap): RunView {
    const [present, live, failed] = [this.present, this.live, this.failed].map((bitmap) =>
      difference(bitmap, removed),
    );
    return new RunView(this.run, present!, live!, failed!, this);
  }

  /** @param other - A view of the same run. */
  unitedWith(other: RunView): RunView {
    const union = (name: 'present' | 'live' | 'failed'): Bitmap =>
      unite(this[name].slice(), other[name]);
    return new RunView(this.run, union('present'), union('live'), union('failed'));
  }

  /** The sum of the live documents' lengths. */
  async totalLength(): Promise<number> {
    const parent = this.#parent;
    this.#totalLength ??=
      parent === null
        ? await this.#sumLengths(this.live)
        : (await parent.totalLength()) -
          (await this.#sumLengths(difference(parent.live, this.live)));
    return this.#totalLength;
  }

  async #sumLengths(bitmap: Bitmap): Promise<number> {
    const docs = bitsOf(bitmap);
    let sum = 0;
    for (let i = 0; i < docs.length;) {
      const block: NumberBlock = await this.run.numbers(SYSTEM_COLUMNS.length, docs[i]!);
      for (; i < docs.length && docs[i]! < block.end; i++)
        sum += block.values[docs[i]! - block.start]!;
    }
    return sum;
  }

  /** The failed document with the smallest key, if any. */
  async firstFailure(): Promise<{ key: ByteKey; reason: string } | null> {
    const word = this.failed.findIndex((bits) => bits !== 0);
    if (word < 0) return null;
    const doc = 32 * word + bitsOf(this.failed.subarray(word, word + 1))[0]!;
    const { key } = await this.run.document(doc);
    const { dictionary, ordinals, start } = await this.run.strings(SYSTEM_COLUMNS.failure, doc);
    return { key, reason: dictionary[ordinals[doc - start]!]! };
  }
}
