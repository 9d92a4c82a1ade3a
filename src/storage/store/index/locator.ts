/** Finds the documents that the runs of one segment have for some keys. */

import type { ByteKey } from '../../../common/bytes.js';
import { NameMap } from '../../../common/map-key.js';
import type { DocumentKey } from './encoding.js';
import { hasBit } from './run/bitmap.js';
import { hashKey, mayContain } from './run/bloom-filter.js';
import type { Checkpoint } from './run/checkpoint.js';
import type { StoredRef } from './run/run.js';
import type { RunState } from './stored-run.js';

export interface Located extends StoredRef {
  readonly runId: number;
  readonly doc: number;
}

/** More than the keys that are normally pending. */
const MAX_HINTS = 8192;

export class Locator {
  /**
   * Where keys were found. Every query looks for the pending keys, and then the indexer does. A hint
   * holds for any view that has its run, unless its document is deleted there.
   */
  #hints = new NameMap<Located>();

  /** Leaves out deleted documents. The keys must be distinct. */
  async locate(
    runs: readonly RunState[],
    keys: readonly DocumentKey[],
    checkpoint: Checkpoint,
  ): Promise<Located[]> {
    const found: Located[] = [];
    if (keys.length === 0) return found;
    const deletions = new Map(runs.map(({ stored, deleted }) => [stored.id, deleted]));
    let missing: { readonly key: ByteKey; readonly hash: number; isFound: boolean }[] = [];
    for (const { key } of keys) {
      const hint = this.#hints.get(key);
      const deleted = hint && deletions.get(hint.runId);
      if (deleted && !hasBit(deleted, hint.doc)) found.push(hint);
      else missing.push({ key, hash: hashKey(key), isFound: false });
    }
    // The newest runs have the keys that change most often.
    for (const { stored, deleted } of runs.toReversed()) {
      const { keyFilter } = stored.run.header;
      const candidates = missing.filter(({ hash }) => mayContain(keyFilter, hash));
      candidates.sort((a, b) => (a.key < b.key ? -1 : 1));
      const onFound = (position: number, doc: number, ref: StoredRef): void => {
        if (hasBit(deleted, doc)) return;
        const candidate = candidates[position]!;
        const { bucket, revision, crc, status } = ref;
        const located = {
          key: candidate.key,
          bucket,
          revision,
          crc,
          status,
          runId: stored.id,
          doc,
        };
        candidate.isFound = true;
        found.push(located);
        if (this.#hints.size >= MAX_HINTS) this.#hints = new NameMap();
        this.#hints.set(located.key, located);
      };
      await stored.run.findAll(
        candidates.map(({ key }) => key),
        onFound,
        checkpoint,
      );
      missing = missing.filter(({ isFound }) => !isFound);
      await checkpoint();
    }
    return found;
  }

  /** Call for keys that are not pending any more. */
  forget(keys: readonly DocumentKey[]): void {
    if (this.#hints.size > 0) for (const { key } of keys) this.#hints.delete(key);
  }
}
