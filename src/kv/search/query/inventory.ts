/** Counts and lists the documents of one shard's index, for FT.INFO and FT.DROPINDEX. */

import type { ByteKey } from '../../../common/bytes.js';
import { bitsOf, countBits } from '../../../storage/store/index/run/bitmap.js';
import type { RunView } from '../../../storage/store/index/run/run-view.js';
import type { DocumentRef } from '../../../storage/store/index/run/types.js';
import { type Task, wait } from './task.js';

/** The size of one page of keys for FT.DROPINDEX with DD. */
const MAX_LISTED_BYTES = 1024 * 1024;

export interface DocumentCounts {
  readonly documents: number;
  readonly failures: number;
  /** One of the documents that fail now. */
  readonly lastFailure: { readonly key: ByteKey; readonly reason: string } | null;
}

export function* countDocuments(views: readonly RunView[]): Task<DocumentCounts> {
  let [documents, failures] = [0, 0];
  let lastFailure: DocumentCounts['lastFailure'] = null;
  for (const view of views) {
    documents += view.liveCount;
    failures += countBits(view.failed);
    if (failures > 0) lastFailure ??= yield* wait(view.firstFailure());
    yield;
  }
  return { documents, failures, lastFailure };
}

/** Lists up to `limit` documents, in any order. */
export function* listDocuments(views: readonly RunView[], limit: number) {
  const keys: Pick<DocumentRef, 'key' | 'revision'>[] = [];
  let bytes = 0;
  for (const { run, live } of views) {
    for (const doc of bitsOf(live)) {
      if (keys.length >= limit || bytes >= MAX_LISTED_BYTES) return { keys, isComplete: false };
      const { key, revision } = yield* wait(run.document(doc));
      keys.push({ key, revision });
      bytes += key.length;
      yield;
    }
  }
  return { keys, isComplete: true };
}
