/**
 * Decides which writes a nearly full disk rejects. Most are judged by their command, before they run.
 * A script is judged by its evaluated writes, so that it can still release a lock or drain a queue.
 *
 * @see docs/internals/storage.md#low-disk-space
 */

import { must } from '../common/assert.js';
import { insertedBytes } from '../storage/tree/tree.js';
import { patchBytes } from './entry/edits.js';
import type { Mutation, TxnSource } from './handler/source.js';
import { isRequest, type ShardWork } from './operation.js';
import { commandsOf, type Request } from './request.js';
import { isScriptStore } from './scripting/script-store.js';
import { treeBytes } from './tree-write.js';

/** Approximate size of a key's record, without its name and value. */
const RECORD_OVERHEAD_BYTES = 32;
/** Replaced data stays on disk until a compaction, so writing more than this to a key counts as growth. */
const FREE_REWRITE_BYTES = 1024;
/** The script store may grow to this size, because clients such as redis-py load a script to run it. */
const FREE_SCRIPT_STORE_BYTES = 4 * 1024 * 1024;

/** The change in stored bytes of each written bucket. Negative if space is freed. */
export type Growth = readonly (readonly [bucket: number, bytes: number])[];

/**
 * Whether the request may grow the data, but only through scripting commands. False for a group, whose
 * sender retries the members one by one, so that one member's deletes cannot offset another's growth.
 */
export function isJudgedByWrites(request: Request): boolean {
  if (!request.growsData || request.kind === 'group') return false;
  for (const { growsData, spec } of commandsOf(request))
    if (growsData && spec.group !== 'scripting') return false;
  return true;
}

/** Whether a nearly full disk rejects the work without evaluating it. */
export function needsDiskSpace(work: ShardWork): boolean {
  if (isRequest(work)) return work.growsData && !isJudgedByWrites(work);
  if (work.kind === 'lock') return work.growsData;
  return work.kind === 'restore-start' || work.kind === 'restore-load';
}

/**
 * Compares the sizes of the written keys before and after one request.
 *
 * @param source - The state on which the request has just produced `mutations`.
 * @returns An entry for every written bucket, even if its size is unchanged.
 */
export function measureGrowth(source: TxnSource, mutations: readonly Mutation[] = []): Growth {
  const growth = new Map<number, number>();
  for (const mutation of mutations) {
    const { ref } = mutation;
    const keyBytes = RECORD_OVERHEAD_BYTES + ref.key.length;
    const old = source.meta(ref);
    const before = old === null ? 0 : keyBytes + (old.tree?.bytes ?? old.size);
    const after = mutation.kind === 'delete' ? 0 : keyBytes + chargedBytes(mutation);
    const isExempt = isScriptStore(ref) && after <= FREE_SCRIPT_STORE_BYTES;
    growth.set(ref.bucket, (growth.get(ref.bucket) ?? 0) + (isExempt ? 0 : after - before));
  }
  return [...growth];
}

export const isNetGrowth = (growth: Growth): boolean =>
  growth.reduce((sum, [, bytes]) => sum + bytes, 0) > 0;

/** The size of the new value, plus what was written beyond `FREE_REWRITE_BYTES`. */
function chargedBytes(mutation: Exclude<Mutation, { kind: 'delete' }>): number {
  const excess = (writtenBytes: number): number => Math.max(0, writtenBytes - FREE_REWRITE_BYTES);
  if (mutation.kind === 'string') {
    const { value, patches } = mutation;
    return value.length + excess(patches === null ? value.length : patchBytes(patches));
  }
  const { header, change, edits } = mutation;
  const writtenBytes = edits.reduce((sum, edit) => sum + insertedBytes(edit), 0);
  return treeBytes(header, must(change, 'the outcome of the edits')) + excess(writtenBytes);
}
