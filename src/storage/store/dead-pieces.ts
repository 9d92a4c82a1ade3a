/**
 * Deletes what no descriptor lists: spaces of dropped and replaced replicas and of snapshots that
 * were broken off. In slices, each a batch of the one writer, so that a flush never waits long
 * behind it.
 */
import { asBuffer } from '../../common/bytes.js';
import type { SpaceId } from '../../common/ids.js';
import { contains, type Piece } from '../../common/shard/descriptor.js';
import type { OrderedStore, StoreRange } from '../engine/ordered-store.js';
import type { BatchWriter } from './batch-writer.js';
import {
  ALL_SPACES,
  bucketOfKey,
  bucketStart,
  decodeNodeKey,
  NODE_ROWS,
  nodeKey,
  spaceOfKey,
} from './keys.js';

const SLICE_ROWS = 1000;
const READ_AHEAD_BYTES = 256 * 1024;

export interface DeadPiecesWiring {
  readonly store: OrderedStore;
  readonly writer: BatchWriter;
  /** What must not be deleted, as of now. */
  readonly listed: () => readonly Piece[];
  /** Descriptors are on the disk as they are now when it resolves. */
  readonly flush: () => Promise<void>;
  /** The node closes: what is left is found by the next sweep. */
  readonly stopped: () => boolean;
  /** So many bytes of this space were deleted. */
  readonly onRemoved: (space: SpaceId, bytes: number) => void;
}

export class DeadPieces {
  private readonly wiring: DeadPiecesWiring;

  constructor(wiring: DeadPiecesWiring) {
    this.wiring = wiring;
  }

  /**
   * Deletes the rows of these pieces but for what is listed by then. First goes every descriptor on
   * the disk that still lists them: a parent that has not written its split yet applies it again
   * after a crash, and the entries before it, on these rows.
   */
  async remove(pieces: readonly Piece[]): Promise<void> {
    await this.wiring.flush();
    for (const { space, range } of pieces) {
      const from = bucketStart(space, range.first);
      await this.removeBetween(from, bucketStart(space, range.last + 1));
    }
  }

  /** Looks through the whole store; once after the start. */
  async sweep(): Promise<void> {
    // What is listed now and given up later goes by `remove`.
    const spared = this.wiring.listed();
    await this.wiring.flush();
    await this.removeIncoming();
    if (this.wiring.stopped()) return;
    await this.removeBetween(ALL_SPACES.gte, ALL_SPACES.lt, spared);
  }

  /**
   * Received whole, and the process ended before the log had heard of it: nobody installs that any
   * more. This row goes before those of the space, which are not whole from then on.
   */
  private removeIncoming(): Promise<void> {
    const { store, writer, listed } = this.wiring;
    const range = { gte: nodeKey(NODE_ROWS.incoming, 0), lt: nodeKey(NODE_ROWS.incoming + 1, 0) };
    return writer.write(async (batch) => {
      const iterator = store.iterate(range);
      try {
        for (;;) {
          const pairs = await iterator.next(SLICE_ROWS);
          if (pairs.length === 0) return;
          const spaces = new Set<number>(listed().map(({ space }) => space));
          for (const [key] of pairs) {
            const found = decodeNodeKey(key);
            if (found !== null && !spaces.has(found.number)) batch.del(key);
          }
        }
      } finally {
        await iterator.close();
      }
    });
  }

  private async removeBetween(
    from: Buffer,
    to: Buffer,
    spared: readonly Piece[] = [],
  ): Promise<void> {
    const removed = new Map<SpaceId, number>();
    let at = from;
    for (;;) {
      const found = await this.firstAt(at, to);
      if (this.wiring.stopped()) return;
      if (found === null) break;
      const bytes = await this.removeBucket(found.space, found.bucket, spared);
      removed.set(found.space, (removed.get(found.space) ?? 0) + bytes);
      at = bucketStart(found.space, found.bucket + 1);
    }
    for (const [space, bytes] of removed) this.wiring.onRemoved(space, bytes);
  }

  /** Tells how many bytes went. */
  private async removeBucket(
    space: SpaceId,
    bucket: number,
    spared: readonly Piece[],
  ): Promise<number> {
    const range = { gte: bucketStart(space, bucket), lt: bucketStart(space, bucket + 1) };
    const lists = (piece: Piece): boolean => piece.space === space && contains(piece.range, bucket);
    let removed = 0;
    for (;;) {
      if (this.wiring.stopped()) return removed;
      if (spared.some(lists) || this.wiring.listed().some(lists)) return removed;
      const bytes = await this.removeSlice(range);
      if (bytes === 0) return removed;
      removed += bytes;
    }
  }

  /** Deletes one slice and tells its bytes; 0 when the range holds nothing more. */
  private async removeSlice(range: StoreRange): Promise<number> {
    const { store, writer } = this.wiring;
    let bytes = 0;
    await writer.write(async (batch) => {
      // Read in the writer's turn: a flush that still put rows here is behind us.
      const iterator = store.iterate({ ...range, readAheadBytes: READ_AHEAD_BYTES });
      try {
        const pairs = await iterator.next(SLICE_ROWS);
        for (const [key, value] of pairs) {
          batch.del(key);
          bytes += key.length + value.length;
        }
      } finally {
        await iterator.close();
      }
    });
    return bytes;
  }

  /** The first bucket at or after this place that has a row. */
  private async firstAt(from: Buffer, to: Buffer) {
    const iterator = this.wiring.store.iterate({ gte: from, lt: to });
    try {
      const [pair] = await iterator.next(1);
      if (pair === undefined) return null;
      const key = asBuffer(pair[0]);
      return { space: spaceOfKey(key) as SpaceId, bucket: bucketOfKey(key) };
    } finally {
      await iterator.close();
    }
  }
}
