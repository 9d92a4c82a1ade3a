/** Maps Redis commands and connection state to the accesses that a caller must be allowed. */

import { RkvError } from '../../common/errors.js';
import { bulk } from '../../common/reply.js';
import { type Access, SCAN_ALL, scanPrefix } from '../../kv/access/access.js';
import type { Args } from '../../kv/commands/spec.js';
import type { NotReplayableError, Request } from '../../kv/request.js';
import type { Caller } from '../auth/caller.js';
import { ADMIN_COMMANDS } from '../auth/rules.js';
import type { Client } from './client.js';
import type { RegisteredCommand, RespContext } from './registry.js';

/** Local commands that reveal no keys and affect no other client. */
const FOR_ANY_USER: ReadonlySet<string> = new Set(
  Object.entries({
    '': 'ping echo select info time wait waitaof command readonly readwrite asking multi exec discard unwatch unsubscribe punsubscribe sunsubscribe',
    'acl|': 'whoami cat genpass',
    'client|':
      'id info setname getname setinfo reply no-evict no-touch tracking trackinginfo getredir caching',
    'cluster|': 'slots shards nodes info myid myshardid links keyslot',
    'command|': 'count info docs list getkeys getkeysandflags',
    'pubsub|': 'numpat',
  }).flatMap(([container, names]) => names.split(' ').map((name) => container + name)),
);

type Accesses = (args: Args) => readonly Access[];

const each =
  (kind: 'read' | 'subscribe' | 'subscribe-pattern'): Accesses =>
  (names) =>
    names.map((name) => ({ kind, name }));
const listChannels: Accesses = ([name = bulk('*')]) => [{ kind: 'subscribe-pattern', name }];
const allKeys: Accesses = () => [SCAN_ALL];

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
    'script|kill': (): Access[] => [{ kind: 'script' }],
  }),
);

/** A local command needs the admin right unless this file says otherwise. */
export function needsAdmin({ spec, fullName }: RegisteredCommand): boolean {
  if (spec.kind === 'data') return ADMIN_COMMANDS.has(fullName);
  if (spec.kind === 'local' && spec.dataSpec !== undefined) return false;
  const isListed = FOR_ANY_USER.has(fullName) || LOCAL_ACCESSES.has(fullName);
  return !isListed && spec.name !== 'help' && !spec.flags.includes('no_auth');
}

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
  if (needsAdmin(entry)) return caller.check([{ kind: 'admin', action: fullName }]);
  const accesses =
    (spec.kind === 'local' && spec.dataSpec?.accesses) || LOCAL_ACCESSES.get(fullName);
  return caller.check(accesses?.(args) ?? []);
}

/** Logs a command's use of the admin right, if any. */
export function audit(
  { auth }: RespContext,
  { caller, address }: Client,
  entry: RegisteredCommand,
  request: Request | RkvError | null,
  denial: RkvError | null,
): void {
  if (request !== null && !(request instanceof RkvError)) {
    auth.auditRequest(caller, address, request, denial);
    return;
  }
  const { command: wrapped = '' } = (request ?? {}) as Partial<NotReplayableError>;
  if (ADMIN_COMMANDS.has(wrapped)) auth.audit(caller, address, wrapped, denial);
  else if (needsAdmin(entry)) auth.audit(caller, address, entry.fullName, denial);
}

/** Whether the client may still receive what it has subscribed to or is monitoring. */
export function mayKeepListening({ caller, isMonitor, subscriber, tracker }: Client): boolean {
  const { channel = [], shard = [], pattern = [] } = subscriber?.names ?? {};
  const accesses = [
    ...each('subscribe')([...channel, ...shard].map(bulk)),
    ...each('subscribe-pattern')([...pattern].map(bulk)),
    ...Array.from(tracker?.prefixes ?? [], (prefix) => scanPrefix(bulk(prefix))),
  ];
  if (isMonitor) accesses.push({ kind: 'admin', action: 'monitor' });
  return accesses.length === 0 || caller.check(accesses) === null;
}
