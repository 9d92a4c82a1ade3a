/**
 * Decides which members of a group run together with its first member, if that is a long command.
 *
 * Applications often compute a temporary key, read it and delete it, in one pipeline:
 *
 * 1. `ZINTERSTORE tmp 2 a b`
 * 2. `ZRANGE tmp 0 19`
 * 3. `DEL tmp`
 *
 * If command 1 committed alone, all of `tmp` would be replicated only to be deleted, and another client
 * could overwrite it before command 2. Commands 2 and 3 are therefore **companions** of command 1. They
 * run in its transaction, under the locks that it already holds.
 *
 * @see docs/internals/long-commands.md#companions
 */

import { NameSet } from '../common/map-key.js';
import { toKeyId } from './entry/intent.js';
import { type CommandRequest, declaredKeys, type Request } from './request.js';

/** Bounds the work that a long command does for others while it holds its locks. */
export const MAX_COMPANIONS = 16;

/**
 * Whether a request can run in one transaction with others, without its client noticing. Two kinds cannot:
 *
 * - An `rkv` command can report its revision, also from a script or a batch. If `RKV.SET k` returned r,
 *   and `APPEND k` got r too, a later compare-and-set on r would overwrite the APPEND.
 * - A key report (CLIENT TRACKING) lists the writes of a whole transaction, and not of one command.
 */
const mayShareTransaction = (request: Request): request is CommandRequest =>
  request.kind === 'command' &&
  request.spec.group !== 'rkv' &&
  request.spec.group !== 'scripting' &&
  !request.reportsKeys;

const keyIds = (request: Request) => declaredKeys(request).map(toKeyId);

/**
 * Returns the companions of a request. They are a prefix of `later`, so the order of the requests holds.
 *
 * @param later - The requests after `first`. It is read only as far as needed.
 */
export function companionsOf(first: Request, later: Iterable<Request>): CommandRequest[] {
  const companions: CommandRequest[] = [];
  // A long read takes shared locks and stages no writes.
  if (!first.isWrite || !mayShareTransaction(first)) return companions;
  const locked = new NameSet(keyIds(first));
  for (const request of later) {
    if (!mayShareTransaction(request) || request.spec.hasUndeclaredKeys) break;
    // The same command is probably long too, as in a bulk load. Finding that out would waste a run.
    if (request.name === first.name) break;
    // Any command that asks for the time is left out when it runs (`BufferedTxn.now`). These two are
    // common enough to spare the long command a second run.
    if (request.name === 'expire' || request.name === 'pexpire') break;
    const keys = keyIds(request);
    if (keys.length === 0 || !keys.every((key) => locked.has(key))) break;
    if (companions.push(request) === MAX_COMPANIONS) break;
  }
  return companions;
}

/** The companions of a group's first member. Any other request has none. */
export function companionsIn(request: Request): CommandRequest[] {
  if (request.kind !== 'group' || request.members.length < 2) return [];
  return companionsOf(request.members[0] as Request, request.members.slice(1));
}
