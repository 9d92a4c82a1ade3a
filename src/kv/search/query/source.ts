/** What a query reads. `ShardIndexSource` is the implementation on a replica's store. */

import type { ByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type { Run } from '../../../storage/store/index/run/run.js';
import type { RunView } from '../../../storage/store/index/run/run-view.js';
import type { Bitmap, DocumentRef } from '../../../storage/store/index/run/types.js';
import type { DocumentContent, Field } from '../types.js';
import type { Budget } from './collector.js';

/** What a query reads of an index. The runs of pending keys may lack everything else. */
export interface Needs {
  readonly fields: ReadonlySet<Field>;
  /** See `Plan.wordPrefixes`. */
  readonly wordPrefixes: readonly ByteKey[];
}

/** One index in one shard, at one instant. */
export interface IndexSource {
  readonly budget: Budget;
  /** Each document that exists and has not expired is live in exactly one of the runs. */
  runs(needs: Needs): Promise<readonly RunView[]>;
  /** Throws if one of the matches may have expired, and the query must run again to find out. */
  checkExpiry(run: Run, matches: Bitmap): void;
  /** See `Matches.read`. */
  read(
    documents: readonly DocumentRef[],
    hashFields: readonly ByteKey[] | null,
    visit: (content: DocumentContent, position: number) => Steps | undefined,
  ): Promise<void>;
}
