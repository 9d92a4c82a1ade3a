/** What a transaction changes, before its shard turns that into a write batch. Intents log this form. */

import type { Patch } from '../../common/bytes.js';
import type { EpochMs } from '../../common/time.js';
import type { Revision } from '../../shard/ids.js';
import { matchesDatabase } from '../../storage/store/counters.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { TreeChange, TreeEdit } from '../../storage/tree/tree.js';
import { editBytes, patchBytes } from './edits.js';

/** The database that a flush empties, or null for all user databases. */
export type FlushTarget = number | null;

export const isFlushed = (flushes: readonly FlushTarget[] | undefined, database: number): boolean =>
  flushes?.some((target) => matchesDatabase(target, database)) ?? false;

/** The net change to one key. The shard that owns the key gives a new tree its ID. */
export type Mutation =
  | {
      readonly kind: 'delete';
      readonly ref: KeyRef;
      /** See `KeyWrite.expiredRevision`. Dropping it can only make WATCH abort needlessly. */
      readonly expiredRevision?: Revision | undefined;
    }
  | {
      readonly kind: 'string';
      readonly ref: KeyRef;
      readonly expiresAt: EpochMs | null;
      readonly value: Uint8Array;
      /** If set, applying these to the previous string also yields `value`. */
      readonly patches: readonly Patch[] | null;
    }
  | {
      readonly kind: 'tree';
      readonly ref: KeyRef;
      readonly expiresAt: EpochMs | null;
      readonly type: number;
      readonly header: Uint8Array;
      readonly nextElementExpiry: EpochMs | null;
      readonly stringLength: number | null;
      /**
       * The key whose tree, as of before the transaction, `edits` apply to: `ref` itself, a renamed
       * key of the same bucket, or null for a new tree.
       */
      readonly base: KeyRef | null;
      readonly edits: readonly TreeEdit[];
      /** Set if a later chunk of the same long command has more edits. */
      readonly isPartial?: boolean | undefined;
      /** The outcome of the edits. Not sent to other nodes, which repeat the edits instead. */
      readonly change?: TreeChange;
    };

const KEY_OVERHEAD_BYTES = 32;
const TREE_OVERHEAD_BYTES = 64;

/** Returns an upper bound on a mutation's size in an intent or a write batch. */
export function mutationBytes(mutation: Mutation): number {
  const bytes = KEY_OVERHEAD_BYTES + mutation.ref.key.length;
  if (mutation.kind === 'delete') return bytes;
  // A forwarded prepare carries both, and the patches can add up to much more than the string.
  if (mutation.kind === 'string')
    return bytes + mutation.value.length + patchBytes(mutation.patches);
  const { header, base, edits } = mutation;
  return bytes + TREE_OVERHEAD_BYTES + header.length + (base?.key.length ?? 0) + editBytes(edits);
}
