/** Implements the RPCs of proto/admin.proto. */
import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { parseBalanceAction } from '../../api/balance.js';
import { parseStartJobRequest } from '../../api/jobs.js';
import { MAX_KEY_BYTES, MAX_USER_DATABASE } from '../../api/limits.js';
import type { Topology } from '../../api/status.js';
import { EMPTY_BYTES } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { ADMIN_METHODS, adminMethod, type UnaryMethod } from '../../rpc/codec/client/admin.js';
import { type Admin, commandOwner, visibleStatus } from '../admin.js';
import type { Caller } from '../auth/caller.js';
import { type UserService, withoutSecrets } from '../auth/user-service.js';
import type { MethodRegistry } from './methods.js';

type Methods = typeof ADMIN_METHODS;

/** `timeoutMs` is the request's own, if it has one, limited by the call's deadline. */
type Handler<Method> =
  Method extends UnaryMethod<infer Request, infer Response>
    ? (request: Request, timeoutMs: number, caller: Caller) => Promise<Response>
    : never;

export function addAdminMethods(methods: MethodRegistry, admin: Admin, users: UserService): void {
  for (const [name, handler] of Object.entries(unaryHandlers(admin, users))) {
    const method = ADMIN_METHODS[name as keyof Methods] as UnaryMethod<
      { timeoutMs?: number },
      unknown
    >;
    methods.unary(method, (request, timeout, caller) =>
      handler(request as never, timeout(request.timeoutMs), caller),
    );
  }
  methods.serverStream(
    adminMethod<object, Topology>('WatchTopology'),
    (_request, _timeout, ended) => topologyUpdates(admin, ended),
  );
}

function unaryHandlers(
  admin: Admin,
  users: UserService,
): { [Name in keyof Methods]: Handler<Methods[Name]> } {
  const { settings, longCommands, diagnostics, jobs, archiverLease, changeFeed, backup, restore } =
    admin;
  return {
    status: async (_, timeoutMs, caller) =>
      visibleStatus(caller, await admin.status(timeoutMs), admin),
    transferLeader: ({ shard, toNode }, timeoutMs) =>
      admin.transferLeader(shard, toNode, timeoutMs),
    unpinLeader: ({ shard }, timeoutMs) => admin.unpinLeader(shard, timeoutMs),
    probe: async (_, timeoutMs) => (await admin.probe(timeoutMs)).shards,
    options: async () => admin.options(),
    listSettings: (_, timeoutMs) => settings.list(timeoutMs),
    changeSettings: (change, timeoutMs, { user }) => settings.change(user, change, timeoutMs),
    balance: ({ verb }, timeoutMs) => admin.balance(parseBalanceAction(verb), timeoutMs),
    undrainNode: ({ node }, timeoutMs) => admin.undrainNode(node, timeoutMs),
    cordonNode: ({ node }, timeoutMs) => admin.cordonNode(node, timeoutMs),
    uncordonNode: ({ node }, timeoutMs) => admin.uncordonNode(node, timeoutMs),
    removeNode: ({ node }, timeoutMs) => admin.removeNode(node, timeoutMs),
    async localRead({ database, key }, _timeoutMs, caller) {
      // The hidden databases hold the stored replies of all users.
      caller.requireRead(database > MAX_USER_DATABASE ? { prefix: Buffer.alloc(0) } : { key });
      if (database <= 255 && key.length <= MAX_KEY_BYTES) {
        return { value: await admin.localRead(database, key) };
      }
      throw new RkvError(
        'LIMIT',
        `the database must be at most 255 and the key at most ${MAX_KEY_BYTES} bytes`,
      );
    },

    listLongCommands: (_, timeoutMs, caller) => longCommands.list(commandOwner(caller), timeoutMs),
    cancelLongCommand: ({ id }, timeoutMs) => longCommands.cancel(id, timeoutMs),
    getSlowlog: (query, timeoutMs) => diagnostics.slowlog(query, timeoutMs),
    resetSlowlog: (filter, timeoutMs) => diagnostics.resetSlowlog(filter, timeoutMs),
    listClients: (query, timeoutMs) => diagnostics.clients(query, timeoutMs),
    killClients: (filter, timeoutMs, { user }) => diagnostics.killClients(filter, user, timeoutMs),

    startJob(call, timeoutMs) {
      const keyed = { ...call, request: call.request || randomUUID() };
      const { request, job, dryRun } = parseStartJobRequest(keyed);
      return dryRun ? jobs.preview(job) : jobs.start(request, job, timeoutMs);
    },
    cancelJob: ({ job }, timeoutMs) => jobs.cancel(job, timeoutMs),
    watchJob: ({ job }, timeoutMs) => jobs.watch(job, timeoutMs),
    listJobs: () => jobs.list(),

    openBackup: (_, timeoutMs) => backup.open(timeoutMs),
    readBackup: async (request) => ({ chunk: (await backup.read(request)) ?? EMPTY_BYTES }),
    releaseBackup: async ({ id }) => backup.release(id),
    recordBackup: (_, timeoutMs) => backup.record(timeoutMs),
    renewArchive: (request, timeoutMs) => archiverLease.renew(request, timeoutMs),
    forgetArchive: (_, timeoutMs) => archiverLease.forget(timeoutMs),
    markArchive: ({ pauseMs }) => backup.mark(pauseMs),
    readChanges: (request, timeoutMs) => changeFeed.read(request, timeoutMs),
    async startRestore(request, timeoutMs) {
      const { id, phase } = await restore.start(request, timeoutMs);
      return { id, isLoaded: phase !== 'loading' };
    },
    restoreChunk: ({ id, chunk }, timeoutMs) => restore.load(id, chunk, timeoutMs),
    finishRestore: (request, timeoutMs, caller) =>
      restore.finish(request.id, () => users.importIfEmpty(caller, request.users), timeoutMs),
    abortRestore: ({ id }, timeoutMs) => restore.abort(timeoutMs, id),
    getRestore: async (_, timeoutMs) => ({ restore: await restore.get(timeoutMs) }),

    listUsers: async () => (await users.records()).map(withoutSecrets),
    addUser: ({ name, ...change }, _timeoutMs, caller) => users.add(caller, name, change),
    updateUser: ({ name, ...change }, _timeoutMs, caller) => users.update(caller, name, change),
    removeUser: async ({ name }, _timeoutMs, caller) => (await users.remove(caller, [name])) > 0,
    exportUsers: () => users.records(),
    importUsers: (records, _timeoutMs, caller) => users.import(caller, records),
  };
}

/** Yields the topology now and after each change. A slow reader skips to the latest. */
async function* topologyUpdates(admin: Admin, signal: AbortSignal) {
  const events = new EventEmitter();
  let changed = true;
  const unwatch = admin.watchTopology(() => {
    changed = true;
    events.emit('change');
  });
  try {
    for (;;) {
      if (!changed) await once(events, 'change', { signal });
      changed = false;
      yield admin.topology();
    }
  } finally {
    unwatch();
  }
}
