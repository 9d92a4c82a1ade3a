/** Maps Redis commands and connection state to the accesses that a caller must be allowed. */

import type { AclCommand } from '../api/acl-rules.js';
import { bulk } from '../api/reply.js';
import { RkvError } from '../common/errors.js';
import { REDIS } from '../kv/access/categories.js';
import type { NotReplayableError, Request } from '../kv/request.js';
import { type Access, run, SCAN_ALL, scanPrefix } from '../kv/spec/access.js';
import type { Args } from '../kv/spec/spec.js';
import { commandTarget } from '../server/auth/audit-target.js';
import { type Caller, isPermissionError } from '../server/auth/caller.js';
import { ADMIN_COMMANDS } from '../server/auth/rules.js';
import { redactSecrets } from './admin/slowlog.js';
import type { Client } from './connection/client.js';
import type { RegisteredCommand, RespContext } from './registry.js';

type Accesses = (args: Args) => readonly Access[];

const each =
  (kind: 'read' | 'subscribe' | 'subscribe-pattern'): Accesses =>
  (names) =>
    names.map((name) => ({ kind, name }));
const listChannels: Accesses = ([name = bulk('*')]) => [{ kind: 'subscribe-pattern', name }];
const allKeys: Accesses = () => [SCAN_ALL];

/** The keys and channels that local commands reveal. */
const LOCAL_ACCESSES: ReadonlyMap<string, Accesses> = new Map(
  Object.entries({
    watch: each('read'),
    'cluster|countkeysinslot': allKeys,
    'cluster|getkeysinslot': allKeys,
    subscribe: each('subscribe'),
    ssubscribe: each('subscribe'),
    psubscribe: each('subscribe-pattern'),
    'pubsub|numsub': each('subscribe'),
    'pubsub|shardnumsub': each('subscribe'),
    'pubsub|channels': listChannels,
    'pubsub|shardchannels': listChannels,
  }),
);

/**
 * Returns null if the client may run the command.
 *
 * @param request - What a data command was parsed into, or null for a local command.
 */
export function authorize(
  caller: Caller,
  entry: RegisteredCommand,
  args: Args,
  request: Request | RkvError | null,
): RkvError | null {
  const { spec, fullName } = entry;
  if (caller.isUnrestricted || spec.flags.includes('no_auth')) return null;
  if (!caller.isAuthenticated) return caller.check([]);
  if (request !== null) return request instanceof RkvError ? request : caller.checkRequest(request);
  const isPublic = spec.kind === 'local' && spec.hasPublicChannels;
  const accesses =
    (spec.kind === 'local' && spec.dataSpec?.accesses) || LOCAL_ACCESSES.get(fullName);
  return caller.check([
    { kind: 'run', commands: [entry.acl], firstArg: args[0] },
    ...(accesses && !isPublic ? accesses(args) : []),
  ]);
}

/** Adds a denial to ACL LOG, and an administrative command to the audit log. */
export function audit(
  { auth, aclLog }: RespContext,
  client: Client,
  entry: RegisteredCommand,
  args: Args,
  request: Request | RkvError | null,
  denial: RkvError | null,
): void {
  const { caller, address } = client;
  if (denial !== null && isPermissionError(denial)) aclLog.add(client, denial.user, denial.denial);
  if (request !== null && !(request instanceof RkvError)) {
    auth.auditRequest(caller, address, request, denial);
    return;
  }
  const { command: wrapped = '' } = (request ?? {}) as Partial<NotReplayableError>;
  const name = ADMIN_COMMANDS.has(wrapped) ? wrapped : entry.fullName;
  if (!ADMIN_COMMANDS.has(name) && !entry.acl.categories.includes('admin')) return;
  const { database } = client.transaction ?? client;
  // The arguments of a wrapper can include the values of other commands.
  const shown = name === entry.fullName ? redactSecrets(entry, args) : [];
  auth.audit(caller, address, name, denial, commandTarget(name, database, shown));
}

const listening = (
  command: AclCommand,
  kind: 'subscribe' | 'subscribe-pattern',
  names: Iterable<string>,
): Access[] => [...names].flatMap((name) => [run(command), { kind, name: bulk(name) }]);

/** Whether the client may still receive what it has subscribed to or is monitoring. */
export function mayKeepListening({
  caller,
  mode,
  isMonitor,
  subscriber,
  tracker,
}: Client): boolean {
  const { channel = [], shard = [], pattern = [] } = subscriber?.names ?? {};
  const accesses = [
    ...Array.from(tracker?.prefixes ?? [], (prefix) => scanPrefix(bulk(prefix))),
    ...listening(REDIS.subscribe, 'subscribe', channel),
    ...listening(REDIS.ssubscribe, 'subscribe', shard),
    ...listening(REDIS.psubscribe, 'subscribe-pattern', pattern),
  ].filter(({ kind }) => mode !== 'sentinel' || kind === 'run');
  if (tracker !== null) accesses.push(run(REDIS.tracking));
  if (isMonitor) accesses.push(run(REDIS.monitor));
  return accesses.length === 0 || caller.check(accesses) === null;
}
