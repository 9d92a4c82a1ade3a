/** The access level of each HTTP route and RPC. Access is denied by default. */

import { adminCommand, BACKUP, CLUSTER_ADMIN } from '../../api/acl-rules.js';
import type { RkvError } from '../../common/errors.js';
import { FETCH_FUNCTIONS } from '../../kv/commands/functions.js';
import { FETCH_SCRIPTS } from '../../kv/commands/scripting.js';
import { DROP_INDEX, EDIT_INDEX, FINISH_ALTER, SET_INDEX } from '../../kv/commands/search.js';
import { CATALOG_EDITS } from '../../kv/commands/search-edits.js';
import { type CommandRequest, commandsOf, type Request } from '../../kv/request.js';
import { run } from '../../kv/spec/access.js';
import { METHODS } from '../../rpc/codec/generated/admin-schema.js';
import type { Caller } from './caller.js';

/** With `user`, any login is enough to reach the handler, which then checks the keys. */
export type Rule = 'public' | 'user' | 'backup' | 'admin';

const rules = (rule: Rule, prefix: string, names: readonly string[]) =>
  names.map((name): [string, Rule] => [prefix + name, rule]);

export const GRPC_RULES: ReadonlyMap<string, Rule> = new Map([
  ...rules('public', '/grpc.health.v1.Health/', ['Check', 'List', 'Watch']),
  ...rules('user', '/grpc.reflection.', [
    'v1.ServerReflection/ServerReflectionInfo',
    'v1alpha.ServerReflection/ServerReflectionInfo',
  ]),
  ...rules('user', '/rkv.v1.Kv/', [
    'Session',
    'Get',
    'Put',
    'Delete',
    'BatchGet',
    'BatchPut',
    'Increment',
    'Txn',
    'Scan',
    'Wait',
    'Watch',
  ]),
  // Every Admin RPC needs the admin right, unless a later entry lowers its rule.
  ...rules('admin', '/rkv.v1.Admin/', Object.keys(METHODS)),
  ...rules('user', '/rkv.v1.Admin/', [
    'Status',
    'WatchTopology',
    'Probe',
    'WatchJob',
    'ListJobs',
    'ListLongCommands',
  ]),
  ...rules('backup', '/rkv.v1.Admin/', [
    'OpenBackup',
    'ReadBackup',
    'ReleaseBackup',
    'RecordBackup',
    'RenewArchive',
    'ForgetArchive',
    'MarkArchive',
    'ReadChanges',
  ]),
]);

/** A HEAD request has the rule of its GET route. */
export const HTTP_RULES: ReadonlyMap<string, Rule> = new Map([
  ...rules('public', 'GET /', ['', 'assets/:name', 'livez', 'readyz', 'openapi.json']),
  ...rules('user', 'GET /v1/', [
    'kv',
    'kv/:key',
    'browse',
    'inspect',
    'usage',
    'denials',
    'index',
    'index/failure',
    'index/search',
    'history',
    'watch',
    'status',
    'shards',
    'nodes',
    'jobs',
    'jobs/:id',
    'commands',
  ]),
  // The RESP server authorizes each command.
  ...rules('user', '', ['GET /upstash', 'POST /upstash', 'PUT /upstash']),
  ...rules('user', 'POST /v1/', [
    'increment/:key',
    'batch/get',
    'batch/put',
    'batch/delete',
    'txn',
  ]),
  ...rules('user', '', ['PUT /v1/kv/:key', 'DELETE /v1/kv/:key', 'GET /metrics']),
  ...rules('admin', 'GET /v1/', ['slowlog', 'clients']),
  ...rules('admin', '', ['DELETE /v1/slowlog', 'POST /v1/clients/kill']),
  ...rules('backup', 'POST /v1/', ['backup', 'backup/record']),
  ...rules('admin', 'POST /v1/shards', [
    '',
    '/split',
    '/:id/split',
    '/:id/merge',
    '/:id/move',
    '/:id/transfer',
    '/:id/unpin',
  ]),
  ...rules('admin', 'POST /v1/', ['nodes/:id/drain', 'jobs/:id/cancel', 'commands/:id/cancel']),
  ...rules('admin', '', ['POST /v1/nodes/resize', 'GET /v1/settings', 'POST /v1/settings']),
  ...rules('admin', 'DELETE /v1/', ['nodes/:id', 'nodes/:id/drain']),
  ...rules('admin', '', ['POST /v1/nodes/:id/cordon', 'DELETE /v1/nodes/:id/cordon']),
]);

/** What an operator needs to inspect a cluster without a quorum. Every login may make these calls. */
export const INSPECTION_CALLS: ReadonlySet<string> = new Set([
  ...['Status', 'WatchTopology', 'Probe', 'ListJobs'].map((name) => `/rkv.v1.Admin/${name}`),
  ...['status', 'shards', 'nodes', 'jobs'].map((name) => `GET /v1/${name}`),
  'GET /metrics',
  // The client is not connected until this stream has opened. Each request in it is checked.
  '/rkv.v1.Kv/Session',
]);

/** The data commands that appear in the audit log, like those in the category `@admin`. */
export const ADMIN_COMMANDS: ReadonlySet<string> = new Set([
  'flushdb',
  'flushall',
  'script|flush',
  // Not FT.CREATE, which some clients repeat before every write.
  'ft.dropindex',
  ...CATALOG_EDITS.keys(),
  DROP_INDEX,
  EDIT_INDEX,
  FINISH_ALTER,
  SET_INDEX,
  FETCH_SCRIPTS,
  FETCH_FUNCTIONS,
]);

/**
 * The admin commands that a request would run, each once per database. Those that its scripts call
 * arrive through `onAudit`.
 */
export function adminCommandsIn(request: Request): Iterable<CommandRequest> {
  const found = new Map<string, CommandRequest>();
  for (const command of commandsOf(request))
    if (ADMIN_COMMANDS.has(command.name)) found.set(`${command.name} ${command.database}`, command);
  return found.values();
}

/** The admin RPCs and routes that also need the Redis command with the same effect. */
const EQUIVALENTS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    'acl|setuser': ['AddUser', 'UpdateUser', 'ImportUsers', 'StartRestore', 'FinishRestore'],
    'slowlog|get': ['GetSlowlog', 'GET /v1/slowlog'],
    'slowlog|reset': ['ResetSlowlog', 'DELETE /v1/slowlog'],
    'client|list': ['ListClients', 'GET /v1/clients'],
    'client|kill': ['KillClients', 'POST /v1/clients/kill'],
    'acl|deluser': ['RemoveUser'],
    'acl|list': ['ListUsers', 'ExportUsers'],
    'config|get': ['Options', 'ListSettings', 'GET /v1/settings'],
    'config|set': ['ChangeSettings', 'POST /v1/settings'],
  }).flatMap(([command, names]) =>
    names.map((name) => [name.includes(' ') ? name : `/rkv.v1.Admin/${name}`, command]),
  ),
);

/** @param action - The path of an RPC, or the key of an HTTP route in `HTTP_RULES`. */
export function checkRule(
  caller: Caller,
  rule: Exclude<Rule, 'public'>,
  action: string,
): RkvError | null {
  if (rule === 'user') return caller.check([]);
  if (rule === 'backup') {
    // Either right is enough. The denial names the lesser one.
    const isAdmin = caller.check([run(CLUSTER_ADMIN, adminCommand('acl|list'))]) === null;
    return isAdmin ? null : caller.check([run(BACKUP)]);
  }
  const name = EQUIVALENTS.get(action);
  return caller.check([run(CLUSTER_ADMIN, ...(name === undefined ? [] : [adminCommand(name)]))]);
}
