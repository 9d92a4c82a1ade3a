/** Treats a script as a read if its user has no permission to write. */

import { TXN } from '../../api/conditional-txn.js';
import { asBuffer } from '../../common/bytes.js';
import { aclCommands } from '../../kv/access/command-accesses.js';
import { Permissions } from '../../kv/access/permissions.js';
import { COMMAND_TABLE } from '../../kv/commands/table.js';
import type { SingleRequest } from '../../kv/request.js';
import { isWrite } from '../../kv/spec/spec.js';

/** The writes that a script can call. Each operation of RKV.TXN is checked as one of the others. */
const WRITES = COMMAND_TABLE.filter(
  (spec) => isWrite(spec) && !spec.flags.includes('noscript') && spec.name !== TXN,
);
const verdicts = new WeakMap<Uint8Array, boolean>();

/** @param encoded - See `Permissions.encoded`. */
function mayWriteInScripts(encoded: Uint8Array): boolean {
  let verdict = verdicts.get(encoded);
  if (verdict === undefined) {
    const permissions = new Permissions(JSON.parse(asBuffer(encoded).toString()));
    verdict = WRITES.some((spec) => permissions.mayWriteWith(aclCommands(spec, [])));
    verdicts.set(encoded, verdict);
  }
  return verdict;
}

function writesOnlyInScripts(request: SingleRequest): boolean {
  if (request.kind === 'once') return false;
  if (request.kind === 'batch')
    return request.watched.length === 0 && request.members.every(writesOnlyInScripts);
  const { group, hasUndeclaredKeys } = request.spec;
  return !request.isWrite || (group === 'scripting' && hasUndeclaredKeys === true);
}

/**
 * Marks the request as a read if its `scriptIdentity` keeps it from writing. It then needs neither
 * exclusive locks nor a log entry.
 */
export function asReadIfPossible(request: SingleRequest): SingleRequest {
  const permissions = request.scriptIdentity?.permissions;
  return permissions && !mayWriteInScripts(permissions) && writesOnlyInScripts(request)
    ? { ...request, isWrite: false, growsData: false }
    : request;
}
