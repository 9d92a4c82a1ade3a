/**
 * Decides which requests may open the keys of a bucket during a restore or an import.
 *
 * @see docs/internals/migration.md
 */
import { PROBE_DATABASE } from '../../api/limits.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { RestoreMarker } from '../entry/types.js';
import { IMPORT_ENDED, IMPORTING, RESTORING, type TxnAbortedError } from '../handler/errors.js';
import type { ImportId, RestoreRole } from '../operation.js';
import type { Request } from '../request.js';
import { isFunctionStore } from '../scripting/function-store.js';
import { isCatalog } from '../search/catalog.js';
import { mayWrite } from '../sessions/stored-result.js';

export function restoreRole(request: Request): RestoreRole {
  if (request.kind === 'batch' && request.importHeader !== null) return request.importHeader.id;
  return request.isWrite && mayWrite(request) ? 'writer' : 'reader';
}

/** Whether the request is a batch of an import. Its role is then the import's ID. */
export const isImportRole = (role: RestoreRole): role is ImportId => typeof role === 'number';

/**
 * Returns the error for a request that may not access `target`, or null.
 *
 * @param marker - The latest restore or import that has reached the bucket of `target`.
 */
export function checkRestoreAccess(
  marker: RestoreMarker | undefined,
  role: RestoreRole,
  target: KeyRef | 'all-keys' | 'no-key',
): TxnAbortedError | null {
  const isOpen = marker?.hasEnded === false;
  if (isImportRole(role))
    return isOpen && marker.importPhase && marker.id === role ? null : IMPORT_ENDED;
  if (!isOpen || target === 'no-key') return null;
  // Readiness probes must pass so that the cluster can restart. A restore loads scripts and functions
  // as a client.
  const isUserData = target === 'all-keys' || target.database !== PROBE_DATABASE;
  if (!marker.importPhase) return isUserData ? RESTORING : null;
  const isImported = isUserData || isFunctionStore(target) || isCatalog(target);
  if (role === 'writer') return isImported ? IMPORTING : null;
  // A key that has not been copied yet would appear to be missing.
  return marker.importPhase === 'copying' && isUserData ? RESTORING : null;
}
