/** Numbers a chain's items and finds its points, in the same way for the archiver and for a restore. */

import { type ChangeRecord, decodeSummaries } from '../../cluster/backup/change-record.js';
import { Position } from '../../cluster/backup/position.js';
import { RkvError } from '../../common/errors.js';
import type {
  ChainState,
  FlushPart,
  Point,
  PointStep,
  SegmentItem,
  StoredMark,
} from './segment.js';

interface ChainObserver {
  /** Called for each point. */
  onStep?(step: PointStep): void;
  onFlush?(part: FlushPart): void;
  /** Called for each batch of a record, in order, with the last point before it. */
  onBatch?(before: Point): void;
}

export class ChainCursor {
  readonly position: Position;
  #index: number;
  #lastPoint: Point;
  #wallOffsetMs: number;
  #peakKeys: number;
  #clusterTime: number;
  #hasWritesAfterPoint: boolean;
  readonly #observer: ChainObserver;

  constructor(state: ChainState, observer: ChainObserver = {}) {
    this.position = new Position(state.position);
    this.#index = state.index;
    this.#lastPoint = state.lastPoint;
    this.#wallOffsetMs = state.wallOffsetMs;
    this.#peakKeys = state.peakKeys;
    this.#clusterTime = state.clusterTime;
    this.#hasWritesAfterPoint = state.index > state.lastPoint.index;
    this.#observer = observer;
  }

  get index(): number {
    return this.#index;
  }

  /** False if it is certain that only flushes have followed the last point. */
  get hasWritesAfterPoint(): boolean {
    return this.#hasWritesAfterPoint;
  }

  get state(): ChainState {
    return {
      position: this.position.toRanges(),
      index: this.#index,
      lastPoint: this.#lastPoint,
      clusterTime: this.#clusterTime,
      wallOffsetMs: this.#wallOffsetMs,
      peakKeys: this.#peakKeys,
    };
  }

  /** @throws {RkvError} `CORRUPT` if a record does not follow the position. */
  advance(item: SegmentItem): void {
    if (item.kind === 'mark') this.#passMark(item.mark);
    else this.#passRecord(item.record);
  }

  #passMark({ createdAt, wallOffsetMs, keys }: StoredMark): void {
    this.#index++;
    const jumpMs = wallOffsetMs - this.#wallOffsetMs;
    this.#wallOffsetMs = wallOffsetMs;
    this.#peakKeys = Math.max(this.#peakKeys, keys);
    this.#clusterTime = Math.max(this.#clusterTime, createdAt - wallOffsetMs);
    this.#addPoint(jumpMs);
  }

  #passRecord(record: ChangeRecord): void {
    if (!this.position.advance(record)) {
      const change = `the change to buckets ${record.first} to ${record.last} at revision ${record.from}`;
      throw new RkvError('CORRUPT', `${change} is out of order in chain ${this.#lastPoint.chain}`);
    }
    this.#clusterTime = Math.max(this.#clusterTime, record.time);
    const time = record.time + this.#wallOffsetMs;
    for (const { endsAtPoint, flushId: id, clears } of decodeSummaries(record)) {
      this.#index++;
      this.#observer.onBatch?.(this.#lastPoint);
      if (id === null) this.#hasWritesAfterPoint = true;
      else {
        const buckets = clears.map(({ first, last }) => ({ first, last }));
        const database = clears[0]?.database ?? null;
        this.#observer.onFlush?.({ id, time, database, buckets, before: this.#lastPoint });
      }
      if (endsAtPoint) this.#addPoint();
    }
  }

  #addPoint(jumpMs = 0): void {
    const from = this.#lastPoint;
    const wallOffsetMs = this.#wallOffsetMs;
    const time = this.#clusterTime + wallOffsetMs;
    this.#lastPoint = { chain: from.chain, index: this.#index, time };
    this.#hasWritesAfterPoint = false;
    this.#observer.onStep?.({ from, to: this.#lastPoint, wallOffsetMs, jumpMs });
  }
}
