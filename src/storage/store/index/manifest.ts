/** The record that says what a segment consists of. Every batch of the indexer replaces it. */

import type { ByteKey } from '../../../common/bytes.js';
import { digestMinus, digestPlus } from '../../../common/integers.js';
import { decode, encode, list, nullable, oneOf, struct, text, uint } from '../../layout.js';
import { openRecord, type SegmentKeys, sealRecord } from './encoding.js';
import { DOCUMENT_STATUS } from './run/header.js';
import type { StoredRef } from './run/run.js';

/** The state of one index in one bucket. */
export interface Progress {
  /** `clearing` deletes the markers and documents of a bucket that has left the node. */
  readonly phase: 'filling' | 'ready' | 'clearing';
  /** While `filling`: the keys from this one on may be missing from the runs without having a marker. */
  readonly cursor: ByteKey;
  /**
   * Where the backfill stops, once it has begun the bucket. Later keys have been marked. Without this, a
   * client that appends keys with one hash tag could stay ahead of the cursor forever.
   */
  readonly end: ByteKey | null;
  /** Of the documents that are not deleted: those that queries find, and those that have failed. */
  readonly documents: number;
  readonly failures: number;
  /** The sum of their keys' checksums, modulo 2^52. It includes the keys that a FILTER excludes. */
  readonly digest: number;
}

export const NEW_PROGRESS: Progress = {
  phase: 'filling',
  cursor: '',
  end: null,
  documents: 0,
  failures: 0,
  digest: 0,
};

/** Whether the backfill has passed a key, which must then be correctly indexed or have a marker. */
export const hasReached = ({ phase, cursor }: Progress, key: ByteKey): boolean =>
  phase === 'ready' || (phase === 'filling' && key < cursor);

export type Totals = { -readonly [K in 'documents' | 'failures' | 'digest']: number };

export function countDocument(
  totals: Totals,
  { status, crc }: Pick<StoredRef, 'status' | 'crc'>,
  sign: 1 | -1,
): void {
  if (status === DOCUMENT_STATUS.indexed) totals.documents += sign;
  else if (status === DOCUMENT_STATUS.failed) totals.failures += sign;
  totals.digest = (sign === 1 ? digestPlus : digestMinus)(totals.digest, crc);
}

export interface RunEntry {
  readonly id: number;
  readonly headerCrc: number;
  /** A run's deletions only grow, so their number reveals a block of them that is lost or stale. */
  readonly deletions: number;
}

export interface Manifest {
  readonly nextRunId: number;
  readonly runs: readonly RunEntry[];
  /** The runs that may have blocks in the store, although they are unfinished or have been replaced. */
  readonly garbage: readonly number[];
  /** By bucket. Null means that the index has not been started there, and never that it is empty. */
  readonly progress: readonly (Progress | null)[];
}

const MANIFEST = struct<Manifest>({
  nextRunId: uint(),
  runs: list(struct<RunEntry>({ id: uint(), headerCrc: uint(), deletions: uint() })),
  garbage: list(uint()),
  progress: list(
    nullable(
      struct<Progress>({
        phase: oneOf('index phase', ['filling', 'ready', 'clearing']),
        cursor: text,
        end: nullable(text),
        documents: uint(),
        failures: uint(),
        digest: uint(),
      }),
    ),
  ),
});

export const sealManifest = (keys: SegmentKeys, manifest: Manifest): Buffer =>
  sealRecord(keys.manifest, encode(MANIFEST, manifest));

/** Returns null if the record is damaged. */
export function openManifest(keys: SegmentKeys, stored: Uint8Array): Manifest | null {
  const payload = openRecord(keys.manifest, stored);
  return payload && decode(MANIFEST, payload);
}
