/** Collects the changes to rows, postings and totals that one step of the indexer writes atomically. */

import type { ByteKey } from '../../../common/bytes.js';
import { digestMinus, digestPlus } from '../../../common/integers.js';
import type { Steps } from '../../../common/steps.js';
import type { BatchBuilder } from '../../engine/ordered-store.js';
import { crcOfStored } from '../encoding/records.js';
import {
  type DocumentKey,
  encodeRow,
  isExpiring,
  type Progress,
  type Row,
  sealRecord,
} from './encoding.js';
import { type OldRow, putProgress, type ReplacedRow, type Segment } from './segment.js';

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

const RECORDS_PER_STEP = 128;
/** Of a failed document's key and the reason, the progress record keeps this much. */
const MAX_FAILURE_BYTES = 256;
const TOTALS = ['documents', 'failures', 'expiring', 'length', 'postings', 'bytes'] as const;
const NO_TERMS: readonly ByteKey[] = [];

export class RowBatch {
  /** The size of the keys and values so far. */
  bytes = 0;
  readonly replaced: ReplacedRow[] = [];
  readonly #segment: Segment;
  readonly #keys: Uint8Array[] = [];
  /** Null deletes the key. */
  readonly #values: (Uint8Array | null)[] = [];
  readonly #progress = new Map<number, Mutable<Progress>>();

  constructor(segment: Segment) {
    this.#segment = segment;
  }

  /** The bucket's progress after this batch, which the caller may change. */
  progress(bucket: number): Mutable<Progress> {
    let progress = this.#progress.get(bucket);
    if (progress === undefined) {
      progress = { ...(this.#segment.progress[bucket] as Progress) };
      this.#progress.set(bucket, progress);
    }
    return progress;
  }

  /** Replaces a key's row, and writes only the postings that differ. Null stands for no row. */
  *replace(document: DocumentKey, old: OldRow | null, row: Row | null): Steps {
    if (old === null && row === null) return;
    const progress = this.progress(document.bucket);
    const storeKey = this.#segment.keys.record('rows', document.bucket, document.key);
    const stored = row && sealRecord(storeKey, encodeRow(row));
    this.#add(storeKey, stored);
    this.replaced.push({ key: document.key, old });
    if (old !== null) count(progress, old.row, old.bytes, -1);
    if (row !== null) {
      const bytes = storeKey.length + (stored as Buffer).length;
      count(progress, row, bytes, 1);
      progress.maxRowBytes = Math.max(progress.maxRowBytes, bytes);
    }
    if (row?.failure) {
      const key = document.key.slice(0, MAX_FAILURE_BYTES);
      progress.lastFailure = { key, reason: row.failure.slice(0, MAX_FAILURE_BYTES) };
    } else if (progress.failures === 0) progress.lastFailure = null;

    const before = old?.row.terms ?? NO_TERMS;
    const after = row?.terms ?? NO_TERMS;
    for (let i = 0, j = 0, visited = 1; i < before.length || j < after.length; visited++) {
      const removed = before[i];
      const added = after[j];
      if (removed === added) {
        i++;
        j++;
      } else if (added === undefined || (removed !== undefined && removed < added))
        this.#changePosting(progress, document, before[i++] as ByteKey, -1);
      else this.#changePosting(progress, document, after[j++] as ByteKey, 1);
      if (visited % RECORDS_PER_STEP === 0) yield;
    }
  }

  *writeTo(batch: BatchBuilder): Steps {
    for (let i = 0; i < this.#keys.length; i++) {
      const value = this.#values[i];
      if (value) batch.put(this.#keys[i] as Uint8Array, value);
      else batch.del(this.#keys[i] as Uint8Array);
      if ((i + 1) % RECORDS_PER_STEP === 0) yield;
    }
    for (const [bucket, progress] of this.#progress) {
      for (const total of TOTALS) {
        if (progress[total] >= 0) continue;
        // The store had a row that was never counted. A negative total could not be encoded.
        progress[total] = 0;
        this.#segment.damaged.add(bucket);
      }
      putProgress(batch, this.#segment.keys, bucket, progress);
    }
  }

  /** Call once the batch is in the store. */
  onWritten(): void {
    for (const [bucket, progress] of this.#progress) this.#segment.progress[bucket] = progress;
    this.#segment.updateAverages();
  }

  #changePosting(
    progress: Mutable<Progress>,
    { bucket, key }: DocumentKey,
    term: ByteKey,
    sign: 1 | -1,
  ): void {
    const storeKey = this.#segment.keys.posting(term, bucket, key);
    const stored = sealRecord(storeKey);
    const change = sign === 1 ? digestPlus : digestMinus;
    progress.postingSum = change(progress.postingSum, crcOfStored(stored));
    progress.postings += sign;
    progress.bytes += sign * (storeKey.length + stored.length);
    this.#add(storeKey, sign === 1 ? stored : null);
  }

  #add(storeKey: Uint8Array, value: Uint8Array | null): void {
    this.#keys.push(storeKey);
    this.#values.push(value);
    this.bytes += storeKey.length + (value?.length ?? 0);
  }
}

function count(progress: Mutable<Progress>, row: Row, bytes: number, sign: 1 | -1): void {
  if (row.failure === null) progress.documents += sign;
  else progress.failures += sign;
  if (isExpiring(row)) progress.expiring += sign;
  progress.length += sign * row.length;
  progress.bytes += sign * bytes;
}
