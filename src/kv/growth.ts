/**
 * Decides which writes a nearly full disk rejects. There are two rules:
 *
 * 1. Below the reserve, a write must not add data. Most writes are judged by their command, before
 *    they run. A script is judged by its evaluated writes, so that it can still release a lock or
 *    drain a queue.
 * 2. A write must fit in the spare disk space, even if it needs that only until the next compaction.
 *    This covers the commands that the first rule lets through, such as EXPIRE and RENAME. A write
 *    that only removes data needs no space by this measure, and is always accepted.
 *
 * @see docs/internals/storage.md#low-disk-space
 */

import { PROBE_DATABASE } from '../api/limits.js';
import { must } from '../common/assert.js';
import { insertedBytes } from '../storage/tree/tree.js';
import type { Mutation } from './entry/mutation.js';
import type { TxnSource } from './handler/source.js';
import { treeBytes } from './handler/tree-write.js';
import { isRequest, type ShardWork } from './operation.js';
import { commandsOf, type Request } from './request.js';
import { isScriptStore } from './scripting/script-store.js';

/** Approximate size of a key's record, without its name and value. */
const RECORD_OVERHEAD_BYTES = 32;
/** Rewriting this much of a key needs no spare space, so that a lock can always be extended. */
const FREE_REWRITE_BYTES = 1024;
/** The script store may grow to this size, because clients such as redis-py load a script to run it. */
const FREE_SCRIPT_STORE_BYTES = 4 * 1024 * 1024;
/** A large write is on disk twice for a while: in the WAL or in staged chunks, and under its key. */
const TEMPORARY_COPIES = 2;

/** How a request changes the bytes that one bucket stores. */
export interface BucketGrowth {
  readonly bucket: number;
  /** The change in the size of the keys and their values. Negative if space is freed. */
  bytes: number;
  /** The change in the size of the expiry index. */
  indexBytes: number;
  /** What is written to keys that do not shrink, beyond `FREE_REWRITE_BYTES` for each. */
  rewrittenBytes: number;
}

export type Growth = readonly BucketGrowth[];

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
  const growth = new Map<number, BucketGrowth>();
  for (const mutation of mutations) {
    const { ref } = mutation;
    const { bucket } = ref;
    const total = growth.get(bucket) ?? { bucket, bytes: 0, indexBytes: 0, rewrittenBytes: 0 };
    growth.set(bucket, total);
    const written = mutation.kind === 'delete' ? null : mutation;
    const keyBytes = RECORD_OVERHEAD_BYTES + ref.key.length;
    const old = source.meta(ref);
    const before = old === null ? 0 : keyBytes + (old.tree?.bytes ?? old.size);
    const after = written === null ? 0 : keyBytes + valueBytes(written);
    if (isExempt(ref, after)) continue;
    total.bytes += after - before;
    total.indexBytes += keyBytes * (Number(hasExpiry(written)) - Number(hasExpiry(old)));
    if (written !== null && after >= before)
      total.rewrittenBytes += Math.max(0, writtenBytes(written) - FREE_REWRITE_BYTES);
  }
  return [...growth.values()];
}

/** The first rule, for a script: whether it adds more than it frees. */
export const isNetGrowth = (growth: Growth): boolean =>
  growth.reduce((sum, { bytes }) => sum + bytes, 0) > 0;

/**
 * The second rule: the disk space that the writes need, in bytes. For example, RENAME of a value of
 * 100 MB to another bucket adds nothing in the end, but needs 200 MB until the old copies are gone.
 */
export function neededDiskBytes(growth: Growth): number {
  let addedBytes = 0;
  let rewrittenBytes = 0;
  for (const each of growth) {
    addedBytes += each.bytes + each.indexBytes;
    rewrittenBytes += each.rewrittenBytes;
  }
  return TEMPORARY_COPIES * Math.max(addedBytes, rewrittenBytes);
}

type Write = Exclude<Mutation, { kind: 'delete' }>;

/** Readiness probes must succeed, so that a cluster can start on a full disk. Scripts share their database. */
const isExempt = (ref: Mutation['ref'], bytes: number): boolean =>
  isScriptStore(ref) ? bytes <= FREE_SCRIPT_STORE_BYTES : ref.database === PROBE_DATABASE;

const hasExpiry = (key: Pick<Write, 'expiresAt'> | null): boolean =>
  key !== null && key.expiresAt !== null;

const valueBytes = (write: Write): number =>
  write.kind === 'string'
    ? write.value.length
    : treeBytes(write.header, must(write.change, 'the outcome of the edits'));

/** A string's record is written whole, even if only its expiry changes. */
const writtenBytes = (write: Write): number =>
  write.kind === 'string'
    ? write.value.length
    : write.edits.reduce((sum, edit) => sum + insertedBytes(edit), 0);
