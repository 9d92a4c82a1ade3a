/** The administration routes. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { type Static, type TSchema, Type } from '@sinclair/typebox';
import { CLIENT_ORDERS, CLIENT_TYPES } from '../../api/diagnostics.js';
import { isFinished, type JobRequest, parseStartJobRequest, splitRequest } from '../../api/jobs.js';
import { drainSurplusNodes, type ResizeAdmin, releaseSurplusNodes } from '../../api/resize.js';
import { MAX_STALL_MS, writeBackup } from '../../cluster/backup/backup-stream.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import { commandOwner, visibleStatus } from '../admin.js';
import {
  type App,
  MAX_TIMEOUT_MS,
  nullable,
  optionalFlag,
  optionalText,
  parseDuration,
  requestTimeout,
  responses,
  strict,
  TIMEOUT_QUERY,
} from './schema.js';
import type { HttpServerOptions } from './types.js';

const tags = ['Administration'];

const integer = (description: string) =>
  Type.Integer({ minimum: 0, maximum: 0xffff_ffff, description });

/** Declares several properties of the same type. */
const fields = (schema: TSchema, ...names: string[]) =>
  Object.fromEntries(names.map((name) => [name, schema]));

const IdParams = Type.Object({ id: integer('ID of the shard, node or job.') });
const TimeoutQuery = strict(TIMEOUT_QUERY);
const Slots = Type.Array(integer('First and last slot, inclusive.'), { minItems: 2, maxItems: 2 });
const Node = Type.Object({
  ...fields(Type.Integer(), 'id', 'leaders', 'replicas'),
  ...fields(nullable(Type.Integer()), 'pid', 'uptimeMs'),
  state: Type.String(),
  drainedBy: Type.Optional(Type.String()),
  cordoned: Type.Optional(Type.Boolean()),
  version: nullable(Type.String()),
  addresses: Type.Object(
    fields(nullable(Type.String()), 'grpc', 'redis', 'http', 'peer', 'redisCluster', 'sentinel'),
  ),
  labels: Type.Object({}, { additionalProperties: Type.String() }),
  memory: Type.Optional(
    Type.Object({
      ...fields(Type.Integer(), 'limitBytes', 'residentBytes', 'sharedBytes'),
      source: Type.String(),
      ...fields(Type.Optional(Type.Integer()), 'cacheHits', 'cacheMisses'),
      usedBytes: Type.Object({}, { additionalProperties: Type.Number() }),
    }),
  ),
});
const Member = Type.Object({
  ...fields(Type.Integer(), 'node', 'replica', 'match', 'applied', 'lag'),
  ...fields(Type.String(), 'role', 'state'),
});
const Shard = Type.Object({
  ...fields(Type.Integer(), 'id', 'rangeEpoch', 'membersEpoch', 'term', 'commit', 'applied'),
  ...fields(Type.Number(), 'keys', 'bytes', 'readsPerSecond', 'writesPerSecond'),
  slots: Type.Array(Type.Integer()),
  state: Type.String(),
  leader: nullable(Type.Integer()),
  pinnedTo: Type.Optional(Type.Integer()),
  members: Type.Array(Member),
});
const Finding = Type.Object({
  ...fields(Type.String(), 'kind', 'summary', 'remedy'),
  nodes: Type.Array(Type.Integer()),
});
const Archive = Type.Object({
  running: Type.Boolean(),
  startedAt: Type.Number(),
  ...fields(Type.Optional(Type.Number()), 'lastPointAt', 'lastPointAgeMs'),
  damage: Type.Optional(Type.String()),
});
const Index = Type.Object({
  ...fields(Type.Integer(), 'id', 'documents', 'failures', 'bytes', 'pendingKeys'),
  ...fields(Type.String(), 'name', 'state'),
  progress: Type.Number({ description: 'From 0 to 1.' }),
  fillingNodes: Type.Array(Type.Integer()),
});
const Status = Type.Object({
  cluster: Type.Object({
    ...fields(Type.String(), 'name', 'id', 'health'),
    version: Type.Integer(),
    archive: Type.Optional(Archive),
  }),
  meta: Shard,
  nodes: Type.Array(Node),
  shards: Type.Array(Shard),
  indexes: Type.Optional(Type.Array(Index)),
  findings: Type.Optional(Type.Array(Finding)),
});
const Job = Type.Object({
  ...fields(Type.Integer(), 'id', 'bytesDone', 'bytesTotal'),
  ...fields(Type.String(), 'kind', 'state', 'step'),
  ...fields(nullable(Type.Number()), 'etaMs', 'maxBytesPerSecond'),
  progress: Type.Number({ description: 'From 0 to 1.' }),
  shards: Type.Array(Type.Integer()),
  error: nullable(Type.String()),
});
const JobResponse = Type.Object({ job: Job });
const LongCommand = Type.Object({
  ...fields(Type.String(), 'id', 'name', 'user', 'phase'),
  ...fields(Type.Optional(Type.String()), 'key', 'keyBase64'),
  ...fields(Type.Integer(), 'node', 'ageMs', 'lockedKeys', 'stagedChunks', 'appliedChunks'),
  script: nullable(Type.String()),
});
const LongCommandList = Type.Object({
  commands: Type.Array(LongCommand),
  omitted: Type.Integer({ description: 'Number of queued commands that are left out.' }),
  unreachable: Type.Array(Type.Integer(), { description: 'Nodes whose commands are missing.' }),
});
const OptionValue = Type.Union([Type.String(), Type.Number(), Type.Boolean(), Type.Null()]);
const Setting = Type.Object({
  ...fields(Type.String(), 'name', 'source'),
  value: OptionValue,
  dynamic: Type.Boolean(),
  nodes: Type.Array(Type.Integer()),
});
const Ignored = Type.Object({ node: Type.Integer(), ...fields(Type.String(), 'name', 'reason') });
const SettingList = Type.Object({
  version: Type.Integer(),
  settings: Type.Array(Setting),
  ignored: Type.Array(Ignored),
  unreachable: Type.Array(Type.Integer()),
});

const unreachable = Type.Array(Type.Integer(), { description: 'Nodes that did not respond.' });
const omitted = Type.Integer({ description: 'Rows that exceed the limit or the size of a reply.' });
const SlowlogEntry = Type.Object({
  ...fields(Type.Integer(), 'node', 'id'),
  ...fields(Type.String(), 'time', 'api', 'address', 'name', 'user'),
  durationMs: Type.Number(),
  command: Type.Array(Type.String()),
  phasesMs: Type.Record(Type.String(), Type.Number()),
  shard: Type.Optional(Type.Integer()),
  servedBy: Type.Optional(Type.Integer()),
});
const Client = Type.Object({
  ...fields(Type.Integer(), 'node', 'id', 'database', 'subscriptions'),
  ...fields(Type.Integer(), 'ageMs', 'idleMs', 'memoryBytes'),
  ...fields(Type.String(), 'address', 'name', 'user', 'library', 'command', 'flags'),
});

const optionalChoice = <T extends string>(choices: readonly T[]) =>
  Type.Optional(Type.Unsafe<T>(Type.String({ enum: choices })));
const limit = Type.Optional(integer('Maximum number of rows.'));
const NODE_FILTER = { ...TIMEOUT_QUERY, node: Type.Optional(integer('Only this node.')) };
const CLIENT_FILTER = {
  ...NODE_FILTER,
  id: Type.Optional(Type.Integer({ minimum: 1 })),
  address: optionalText('IP address, with or without a port.'),
  name: optionalText('Name from CLIENT SETNAME.'),
  user: optionalText("The client's user."),
  type: optionalChoice(CLIENT_TYPES),
  minIdleMs: Type.Optional(integer('Minimum idle time. Makes `normal` the default type.')),
  minAgeMs: Type.Optional(integer('Minimum age of the connection.')),
};

/** The schema shared by all routes that start a job. */
const STARTS_JOB = {
  tags,
  querystring: strict({
    ...TIMEOUT_QUERY,
    dryRun: optionalFlag('Plan the job without starting it.'),
  }),
  headers: Type.Object({
    'idempotency-key': optionalText('Retries with the same key start only one job.'),
  }),
  response: { ...responses(JobResponse, 202), 200: { ...JobResponse, description: 'Dry run' } },
};

/** The schema of a route whose only query parameter is the timeout. */
const operation = (operationId: string, summary: string, response: object) => ({
  tags,
  operationId,
  summary,
  querystring: TimeoutQuery,
  response: responses(response),
});

export function addAdminRoutes(app: App, { admin, clock, limits }: HttpServerOptions): void {
  const timeout = (query: Static<typeof TimeoutQuery>) => requestTimeout(query, limits);

  async function status(query: Static<typeof TimeoutQuery>) {
    // The cost grows with the number of shards, and any user can ask.
    await app.scheduler.nextSlice();
    return admin.status(timeout(query));
  }

  /** Adds a route that starts the job that `toJob` makes of its body and the ID in its path. */
  function addJobRoute<Body extends TSchema>(
    url: string,
    operationId: string,
    summary: string,
    bodySchema: Body,
    toJob: (body: Static<Body>, id: number) => JobRequest,
  ): void {
    const schema = {
      ...STARTS_JOB,
      operationId,
      summary,
      body: bodySchema as TSchema,
      ...(url.includes(':id') && { params: IdParams }),
    };
    app.post(url, { schema }, async ({ query, headers, params, body }, reply) => {
      const request = headers['idempotency-key'] ?? randomUUID();
      const job = toJob(body as Static<Body>, (params as Static<typeof IdParams>).id);
      const call = parseStartJobRequest({ request, job, timeoutMs: timeout(query) });
      if (query.dryRun) return { job: await admin.jobs.preview(call.job) };
      const started = await admin.jobs.start(request, call.job, call.timeoutMs);
      // Relative to the route, so that it also holds under a reverse proxy's path prefix.
      const up = '../'.repeat(url.split('/').length - 3);
      reply.statusCode = 202;
      reply.header('location', `${up}jobs/${started.id}`);
      return { job: started };
    });
  }

  app.get('/v1/status', {
    schema: operation('status', 'Get the status of the cluster', Status),
    handler: async ({ caller, query }) => visibleStatus(caller, await status(query), admin),
  });

  app.get('/v1/shards', {
    schema: operation('listShards', 'List the shards', Type.Pick(Status, ['shards'])),
    handler: async ({ caller, query }) => ({
      shards: visibleStatus(caller, await status(query), admin).shards,
    }),
  });

  addJobRoute(
    '/v1/shards',
    'createShard',
    'Create a shard for a slot range',
    strict({ slots: Slots, nodes: Type.Optional(Type.Array(integer('Node ID.'))) }),
    ({ slots, nodes = null }) => ({ kind: 'create', slots: slots as [number, number], nodes }),
  );

  addJobRoute(
    '/v1/shards/split',
    'splitKeyspace',
    'Divide the keyspace into shards of about equal size',
    strict({ into: integer('Number of shards, from the current number to 256.') }),
    ({ into }) => ({ kind: 'split', shard: null, at: null, into }),
  );

  addJobRoute(
    '/v1/shards/:id/split',
    'splitShard',
    'Split a shard, by default in the middle',
    strict({
      at: Type.Optional(integer('First slot of the new shard, a multiple of 64.')),
      into: Type.Optional(integer('Number of equal parts. Excludes `at`.')),
    }),
    ({ at = null, into = null }, shard) => splitRequest(shard, at, into),
  );

  addJobRoute(
    '/v1/shards/:id/merge',
    'mergeShards',
    'Merge an adjacent shard into this one',
    strict({ source: integer('The shard to absorb.') }),
    ({ source }, target) => ({ kind: 'merge', target, source }),
  );

  addJobRoute(
    '/v1/shards/:id/move',
    'moveReplica',
    'Move a replica of a shard to another node',
    strict({ from: integer('Source node.'), to: integer('Target node.') }),
    ({ from, to }, shard) => ({ kind: 'move', shard, from, to }),
  );

  const Transferred = Type.Object(fields(Type.Integer(), 'shard', 'leader'));
  app.post('/v1/shards/:id/transfer', {
    schema: {
      ...operation('transferLeader', 'Transfer leadership of a shard', Transferred),
      params: IdParams,
      body: strict({ to: integer('The node to become leader.') }),
    },
    async handler({ params, body, query }) {
      await admin.transferLeader(params.id, body.to, timeout(query));
      return { shard: params.id, leader: body.to };
    },
  });

  const ShardId = Type.Object({ shard: Type.Integer() });
  app.post('/v1/shards/:id/unpin', {
    schema: {
      ...operation('unpinLeader', 'Let the balancer choose the leader of a shard again', ShardId),
      params: IdParams,
    },
    async handler({ params, query }) {
      await admin.unpinLeader(params.id, timeout(query));
      return { shard: params.id };
    },
  });

  app.get('/v1/nodes', {
    schema: operation('listNodes', 'List the nodes', Type.Pick(Status, ['nodes'])),
    handler: async ({ query }) => ({ nodes: (await status(query)).nodes }),
  });

  addJobRoute(
    '/v1/nodes/:id/drain',
    'drainNode',
    'Move all replicas off a node',
    strict({}),
    (_body, node) => ({ kind: 'drain', node }),
  );

  const NodeId = Type.Object({ node: Type.Integer() });
  app.delete('/v1/nodes/:id/drain', {
    schema: {
      ...operation('undrainNode', 'Return a drained node to service', NodeId),
      params: IdParams,
    },
    async handler({ params, query }) {
      await admin.undrainNode(params.id, timeout(query));
      return { node: params.id };
    },
  });

  app.post('/v1/nodes/:id/cordon', {
    schema: {
      ...operation('cordonNode', 'Prepare a node for maintenance', NodeId),
      params: IdParams,
    },
    async handler({ params, query }) {
      await admin.cordonNode(params.id, timeout(query));
      return { node: params.id };
    },
  });

  app.delete('/v1/nodes/:id/cordon', {
    schema: {
      ...operation('uncordonNode', 'End the maintenance of a node', NodeId),
      params: IdParams,
    },
    async handler({ params, query }) {
      await admin.uncordonNode(params.id, timeout(query));
      return { node: params.id };
    },
  });

  app.delete('/v1/nodes/:id', {
    schema: {
      ...operation('removeNode', 'Remove a drained node. Send this to a different node.', NodeId),
      params: IdParams,
    },
    async handler({ params, query }) {
      await admin.removeNode(params.id, timeout(query));
      return { node: params.id };
    },
  });

  const Resized = Type.Object({
    nodes: Type.Array(Type.Integer()),
    removed: Type.Boolean(),
    notes: Type.Array(Type.String()),
  });
  app.post('/v1/nodes/resize', {
    schema: {
      ...operation('resizeCluster', 'Drain and remove the nodes above an ordinal', Resized),
      body: strict({
        count: integer('Highest ordinal to keep.'),
        drainOnly: optionalFlag('Succeed once the surplus nodes can be stopped.'),
      }),
    },
    async handler({ body, query }) {
      const timeoutMs = timeout(query);
      const deadline = clock.monotonic() + timeoutMs;
      const remainingMs = (): number => {
        const ms = Math.ceil(deadline - clock.monotonic());
        if (ms > 0) return ms;
        throw new RkvError('NOT_READY', `the resize did not finish within ${timeoutMs} ms`, {
          hint: 'repeat the request',
        });
      };
      const local: ResizeAdmin = {
        // With less time, a running node could miss the status, count as down and be removed.
        status: () => admin.status(timeoutMs),
        jobs: () => admin.jobs.list(),
        startJob: (job) => admin.jobs.start(randomUUID(), job, remainingMs()),
        // A refused resize must undo its drains even after the deadline.
        undrainNode: (node) => admin.undrainNode(node, timeoutMs),
        removeNode: (node) => admin.removeNode(node, remainingMs()),
      };
      const { nodes, jobs, notes } = await drainSurplusNodes(local, body);
      const waitMs = remainingMs();
      const drains = await Promise.all(jobs.map(({ id }) => admin.jobs.watch(id, waitMs)));
      for (const drain of drains) {
        const { id, state, error } = drain;
        if (state === 'done') continue;
        const code = isFinished(drain) ? 'CONFLICT' : 'NOT_READY';
        throw new RkvError(code, error ?? `drain job ${id} is ${state}`, {
          hint: `GET /v1/jobs/${id}`,
        });
      }
      await releaseSurplusNodes(local, body);
      return { nodes, removed: body.drainOnly !== true, notes };
    },
  });

  app.get('/v1/settings', {
    schema: operation('listSettings', 'List the options of all nodes', SettingList),
    handler: ({ query }) => admin.settings.list(timeout(query)),
  });

  app.post('/v1/settings', {
    schema: {
      ...operation('changeSettings', 'Change cluster settings. Null resets one.', SettingList),
      body: strict({
        values: Type.Object({}, { additionalProperties: OptionValue }),
        ifVersion: Type.Optional(integer('Fail if one of them has changed since this version.')),
      }),
    },
    handler: ({ caller, body, query }) => admin.settings.change(caller.user, body, timeout(query)),
  });

  app.get('/v1/jobs', {
    schema: operation(
      'listJobs',
      'List active and recent jobs',
      Type.Object({ jobs: Type.Array(Job) }),
    ),
    handler: async () => ({ jobs: await admin.jobs.list() }),
  });

  app.get('/v1/jobs/:id', {
    schema: {
      ...operation('getJob', 'Get the progress of a job', JobResponse),
      params: IdParams,
      querystring: strict({ wait: optionalText('Wait this long for it to finish. At most 60s.') }),
    },
    async handler({ params, query }) {
      const waitMs = Math.min(parseDuration('wait', query.wait) ?? 0, MAX_TIMEOUT_MS);
      return { job: await admin.jobs.watch(params.id, waitMs) };
    },
  });

  app.post('/v1/jobs/:id/cancel', {
    schema: { ...operation('cancelJob', 'Cancel a job', JobResponse), params: IdParams },
    handler: async ({ params, query }) => ({
      job: await admin.jobs.cancel(params.id, timeout(query)),
    }),
  });

  app.get('/v1/commands', {
    schema: operation('listLongCommands', 'List the long commands of all nodes', LongCommandList),
    async handler({ caller, query }) {
      await app.scheduler.nextSlice();
      return admin.longCommands.list(commandOwner(caller), timeout(query));
    },
  });

  const Canceled = Type.Object({ command: LongCommand });
  app.post('/v1/commands/:id/cancel', {
    schema: {
      ...operation('cancelLongCommand', 'Cancel a long command', Canceled),
      params: Type.Object({ id: Type.String({ description: 'ID of the command, such as 2-17.' }) }),
    },
    handler: async ({ params, query }) => ({
      command: await admin.longCommands.cancel(params.id, timeout(query)),
    }),
  });

  const Slowlog = Type.Object({
    entries: Type.Array(SlowlogEntry),
    slowest: Type.Array(SlowlogEntry),
    omitted,
    unreachable,
  });
  app.get('/v1/slowlog', {
    schema: {
      ...operation('getSlowlog', 'List the slow requests of all nodes', Slowlog),
      querystring: strict({ ...NODE_FILTER, limit }),
    },
    handler: ({ query }) => admin.diagnostics.slowlog(query, timeout(query)),
  });

  const Cleared = Type.Object({ cleared: Type.Integer(), unreachable });
  app.delete('/v1/slowlog', {
    schema: {
      ...operation('resetSlowlog', 'Clear the slow logs of all nodes', Cleared),
      querystring: strict(NODE_FILTER),
    },
    handler: ({ query }) => admin.diagnostics.resetSlowlog(query, timeout(query)),
  });

  const Clients = Type.Object({ clients: Type.Array(Client), omitted, unreachable });
  app.get('/v1/clients', {
    schema: {
      ...operation('listClients', 'List the Redis connections of all nodes', Clients),
      querystring: strict({
        ...CLIENT_FILTER,
        search: optionalText('Part of the address, name, user, library or command.'),
        sort: optionalChoice(CLIENT_ORDERS),
        limit,
      }),
    },
    handler: ({ query }) => admin.diagnostics.clients(query, timeout(query)),
  });

  const Killed = Type.Object({ killed: Type.Integer(), unreachable });
  app.post('/v1/clients/kill', {
    schema: {
      ...operation('killClients', 'Close the Redis connections that match every filter', Killed),
      querystring: strict({ ...CLIENT_FILTER, all: optionalFlag('Required without a filter.') }),
      body: strict({}),
    },
    handler({ caller, query }) {
      const { timeout: _timeout, ...filter } = query;
      return admin.diagnostics.killClients(filter, caller.user, timeout(query));
    },
  });
}

const BINARY = 'application/octet-stream';
/** With `Connection: close`, Node's `fetch` would take a response that is cut off for complete. */
const BACKUP_HEADERS = { 'content-type': BINARY, 'x-accel-buffering': 'no' };

/** The HTTP forms of `rkv backup create -` and `rkv backup record`. */
export function addBackupRoutes(
  app: App,
  { admin, clock, limits, logger }: HttpServerOptions,
): void {
  const Backup = { content: { [BINARY]: { schema: Type.String({ format: 'binary' }) } } };
  const schema = {
    ...operation(
      'createBackup',
      'Take a backup. If it fails midway, the response is cut off.',
      Backup,
    ),
    querystring: strict({
      ...TIMEOUT_QUERY,
      compress: optionalFlag('True by default.'),
      record: optionalFlag('If false, the metrics wait for `/v1/backup/record`.'),
    }),
  };
  app.post('/v1/backup', { schema }, async ({ caller, query, socket }, reply) => {
    const response = reply.raw;
    const timeoutMs = requestTimeout(query, limits);
    const closed = new AbortController();
    response.once('close', () => closed.abort());
    if (response.destroyed) closed.abort();
    socket.setTimeout(MAX_STALL_MS);
    const write = async (bytes: Buffer): Promise<void> => {
      const denial = caller.recheck();
      if (denial !== null) throw denial;
      if (!response.headersSent) reply.hijack().raw.writeHead(200, BACKUP_HEADERS);
      if (!response.write(bytes)) await once(response, 'drain', { signal: closed.signal });
    };
    try {
      await writeBackup(admin.backup, clock, write, {
        timeoutMs,
        compress: query.compress ?? true,
      });
      await once(response.end(), 'finish', { signal: closed.signal });
      if (query.record !== false) await admin.backup.record(timeoutMs);
    } catch (thrown) {
      if (!response.headersSent) throw thrown;
      logger.warn({ error: toRkvError(thrown).message }, 'a backup over HTTP did not complete');
      response.destroy();
    }
  });

  const Recorded = Type.Object({ recorded: Type.Boolean() });
  app.post('/v1/backup/record', {
    schema: operation(
      'recordBackup',
      'Record in the metrics that a backup has just been stored',
      Recorded,
    ),
    handler: ({ query }) =>
      admin.backup.record(requestTimeout(query, limits)).then(() => ({ recorded: true })),
  });
}
