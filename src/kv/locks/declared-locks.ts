/**
 * Predicts from a request's arguments which keys it only reads. This is a hint: the prepare refuses a
 * write to a key that was locked in shared mode.
 *
 * @see docs/internals/transactions.md, "Shared locks"
 */

import { type KeyId, toKeyId } from '../entry/intent.js';
import {
  type CommandRequest,
  isImportBatch,
  type NamedKey,
  namedKeys,
  type Request,
  toKeyRef,
} from '../request.js';

/** One use of a key. The key is locked in shared mode only if all of its uses are shared. */
export interface KeyLock {
  readonly id: KeyId;
  readonly bucket: number;
  readonly isShared: boolean;
}

function toKeyLock(key: NamedKey, isShared: boolean): KeyLock {
  const ref = toKeyRef(key);
  return { id: toKeyId(ref), bucket: ref.bucket, isShared };
}

/** Returns a test for the indexes in `args` of the keys that a command only reads. */
function readOnlyKeys({
  isWrite,
  spec,
  args,
  keyIndexes,
}: CommandRequest): (index: number) => boolean {
  if (!isWrite) return () => true;
  const written = spec.writtenKeys?.(args);
  if (written) return (index) => !written.has(index);
  const { flags = [], otherKeyFlags } = spec.keys ?? {};
  // If a write treats all keys alike, it writes them all, although Redis flags those of XREADGROUP as RO.
  if (otherKeyFlags === undefined) return () => false;
  return (index) => (index === keyIndexes[0] ? flags : otherKeyFlags).includes('RO');
}

/** Lazily lists a lock for each of the request's `namedKeys`. */
export function* declaredLocks(request: Request): Generator<KeyLock, void, undefined> {
  if (request.kind === 'command') {
    const { database, args } = request;
    const isReadOnly = readOnlyKeys(request);
    for (const i of request.keyIndexes)
      yield toKeyLock({ database, key: args[i] as Uint8Array }, isReadOnly(i));
  } else if (request.kind === 'once' || isImportBatch(request)) {
    for (const key of namedKeys(request)) yield toKeyLock(key, false);
  } else {
    if (request.kind === 'batch') for (const key of request.watched) yield toKeyLock(key, true);
    for (const member of request.members) yield* declaredLocks(member);
  }
}

/** Whether the request has a script that may write. Its writes are not limited to the keys it declares. */
export function hasWritingScript(request: Request): boolean {
  if ('members' in request) return request.members.some(hasWritingScript);
  return request.kind === 'command' && request.isWrite && request.spec.group === 'scripting';
}
