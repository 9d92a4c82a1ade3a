/** Reads documents from a query's view, in batches that count against its memory. */

import { MAX_VALUE_BYTES } from '../../../api/limits.js';
import type { Steps } from '../../../common/steps.js';
import { settleAll } from '../../../storage/store/index/documents.js';
import type { IndexView } from '../../../storage/store/index/index-view.js';
import type { StoredDocument } from '../../../storage/store/index/types.js';
import type { Budget } from './collector.js';

/** The records of this many documents are read together, and their pages up to this size. */
const DOCUMENTS_PER_BATCH = 256;
const BATCH_BYTES = 2 * 1024 * 1024;

export type DocumentKeys = Parameters<IndexView['readDocuments']>[0];

/**
 * Loads the documents, and visits them in order. Skips pending keys that are no documents.
 *
 * @param visit - Also receives the document's position in `keys`.
 */
export async function forEachDocument<T>(
  view: IndexView,
  budget: Budget,
  keys: DocumentKeys,
  load: (document: StoredDocument) => Promise<T>,
  visit: (loaded: T, document: StoredDocument, position: number) => Steps,
): Promise<void> {
  for (let start = 0; start < keys.length; start += DOCUMENTS_PER_BATCH) {
    const documents = await view.readDocuments(keys.slice(start, start + DOCUMENTS_PER_BATCH));
    for (let next = 0; next < documents.length;) {
      const batch: { readonly document: StoredDocument; readonly position: number }[] = [];
      let bytes = 0;
      for (; next < documents.length && bytes < BATCH_BYTES; next++) {
        const document = documents[next];
        if (!document) continue;
        batch.push({ document, position: start + next });
        // Of a larger hash, only some fields can be read.
        bytes += Math.min(document.root.bytes, MAX_VALUE_BYTES);
      }
      budget.charge(bytes);
      const loaded = await settleAll(batch.map(({ document }) => load(document)));
      function* visitAll(): Steps {
        for (const [i, { document, position }] of batch.entries()) {
          yield* visit(loaded[i] as T, document, position);
          yield;
        }
      }
      await budget.run(visitAll());
      budget.charge(-bytes);
    }
  }
}
