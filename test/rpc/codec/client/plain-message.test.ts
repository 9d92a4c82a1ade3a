/** Every value of the admin API survives a trip through a client built from admin.proto alone. */
import { loadSync, type ServiceDefinition } from '@grpc/proto-loader';
import { describe, expect, it } from 'vitest';
import type { BalanceStep } from '../../../../src/api/balance.js';
import type { JobRequest } from '../../../../src/api/jobs.js';
import { type ClusterStatus, NO_ADDRESSES } from '../../../../src/api/status.js';
import { defaultOptions } from '../../../../src/config/options.js';
import { ADMIN_METHODS, type Codec } from '../../../../src/rpc/codec/client/admin.js';

const service = loadSync('proto/admin.proto', { longs: Number })[
  'rkv.v1.Admin'
] as ServiceDefinition;

type Methods = typeof ADMIN_METHODS;
type Side = 'request' | 'response';
type Value<Name extends keyof Methods, S extends Side> = ReturnType<Methods[Name][S]['decode']>;
/** Requires every field at any depth, so the type check fails until a new one has a sample. */
type Complete<T> = T extends Uint8Array ? T : { [Key in keyof T]-?: Complete<NonNullable<T[Key]>> };

/** Encodes a value, lets the other client decode and encode it, and decodes the result. */
function relay(name: keyof Methods, side: Side, value: unknown) {
  const codec = ADMIN_METHODS[name][side] as Codec<unknown>;
  const method = Object.values(service).find(({ path }) => path === ADMIN_METHODS[name].path)!;
  const foreign = method[`${side}Deserialize`](codec.encode(value));
  return { foreign, value: codec.decode(method[`${side}Serialize`](foreign)) };
}

const bytes = Buffer.from('bytes');
const grants = { rights: ['read' as const], readKeys: ['a*'], writeKeys: ['b*'], channels: ['ä'] };
const user = { name: 'app', enabled: true, noPassword: true, ...grants };
const record = { ...user, passwordHashes: ['hash'] };
const change = { name: 'app', password: 'secret', enabled: false, ...grants };
const timed = { timeoutMs: 250 };
const job: Complete<Value<'watchJob', 'response'>> = {
  id: 1,
  kind: 'move',
  state: 'failed',
  step: 'copy',
  progress: 0.25,
  etaMs: 2,
  bytesDone: 2 ** 40,
  bytesTotal: 2 ** 42,
  maxBytesPerSecond: 3,
  shards: [4],
  error: 'why',
};
const shard: Complete<ClusterStatus['meta']> = {
  id: 1,
  slots: [64, 127],
  rangeEpoch: 2,
  membersEpoch: 3,
  state: 'moving',
  leader: 4,
  term: 5,
  commit: 2 ** 40,
  applied: 7,
  keys: 8,
  bytes: 2 ** 41,
  readsPerSecond: 0.5,
  writesPerSecond: 1.5,
  members: [
    {
      node: 1,
      replica: 2,
      role: 'voter',
      state: 'probe',
      match: 3,
      applied: 4,
      lag: 5,
      digest: { index: 6, value: 'ff' },
      quarantined: true,
      applyFailure: { shard: 1, index: 5, reason: 'a bug' },
    },
  ],
  pinnedTo: 2,
  hottest: [
    { key: 'k', database: 1, requestsPerSecond: 30 },
    { keyBase64: '/w==', database: 2, requestsPerSecond: 20 },
  ],
};
const status: Complete<ClusterStatus> = {
  cluster: {
    name: 'n',
    id: 'c',
    version: 4,
    health: 'degraded',
    restoring: 'b',
    nextNode: 5,
    lastBackupAt: 2 ** 41,
    archive: {
      running: true,
      startedAt: 2 ** 40,
      lastPointAt: 2 ** 41,
      lastPointAgeMs: 0,
      damage: 'd',
    },
  },
  meta: shard,
  nodes: [
    {
      id: 1,
      state: 'up',
      drainedBy: 'resize',
      cordoned: true,
      addresses: {
        grpc: 'h:1',
        redis: 'h:2',
        http: 'h:3',
        peer: 'h:4',
        redisCluster: 'h:5',
        sentinel: 'h:6',
      },
      labels: { zone: 'a' },
      leaders: 2,
      replicas: 3,
      version: '1.0.0',
      pid: 4,
      uptimeMs: 2 ** 33,
      cpuPercent: 7,
      availableBytes: 2 ** 40,
      memory: {
        limitBytes: 2 ** 34,
        source: 'option',
        residentBytes: 1,
        sharedBytes: 2,
        cacheHits: 5,
        cacheMisses: 1,
        usedBytes: { longCommands: 2 ** 33 },
      },
      engine: 'memory',
      sync: false,
      tornTail: { segment: 's', offset: 5 },
      nearlyFull: { freeBytes: 2 ** 33, reserveBytes: 2 ** 34 },
      slow: { cause: 'disk', delayMs: 200, peerDelayMs: 1 },
      clockSkewMs: -1500.5,
      wallOffsetMs: -7,
      faults: { disk: { kind: 'slow', delayMs: 8 }, clockOffsetMs: -9 },
    },
  ],
  shards: [shard],
  indexes: [
    {
      id: 2 ** 47,
      name: 'i',
      state: 'filling',
      progress: 0.5,
      fillingNodes: [2],
      documents: 3,
      failures: 4,
      bytes: 5,
      pendingKeys: 6,
    },
  ],
  findings: [
    {
      kind: 'hot-key',
      nodes: [1],
      summary: 'Busy.',
      remedy: 'Cache it.',
      hotKey: { key: 'k', database: 1, requestsPerSecond: 9 },
    },
  ],
};
const steps: { [Step in BalanceStep as Step['do']]: Complete<Step> } = {
  lead: { do: 'lead', shard: 1, from: 2, to: 3, why: 'w' },
  move: { do: 'move', shard: 1, from: 2, to: 3, why: 'w' },
  copy: { do: 'copy', shard: 1, to: 3, why: 'w' },
  split: { do: 'split', shard: 1, at: 64, why: 'w' },
  merge: { do: 'merge', shard: 1, into: 2, why: 'w' },
};
const jobRequests: { [Job in JobRequest as Job['kind']]: Complete<Job> } = {
  split: { kind: 'split', shard: 1, at: 64, into: 2 },
  move: { kind: 'move', shard: 1, from: 2, to: 3 },
  merge: { kind: 'merge', target: 1, source: 2 },
  create: { kind: 'create', slots: [64, 127], nodes: [1, 2] },
  drain: { kind: 'drain', node: 1, forResize: true },
  replace: { kind: 'replace', node: 1 },
};
const startJob = { request: 'r', job: jobRequests.split, ...timed, dryRun: true };
const position = [{ first: 1, last: 255, revision: 2 ** 52 }];
const feedVersion = { feed: 'f', renewals: 3, clusterUid: 'u' };
const manifest = {
  id: 'b',
  clusterName: 'n',
  clusterUid: 'u',
  settings: { values: [{ name: 'logLevel', value: 'warn' }] },
  createdAt: 1.8e12,
  wallOffsetMs: -1,
  clusterVersion: 10,
  revision: 2 ** 52,
  keys: 3,
  users: [record],
};

const longCommand = {
  id: '2-17',
  node: 2,
  name: 'eval',
  key: 'k',
  keyBase64: '/w==',
  user: 'app',
  script: 'f'.repeat(40),
  phase: 'staging',
  ageMs: 1,
  lockedKeys: 2,
  stagedChunks: 4,
  appliedChunks: 3,
} as const;

const peer = { node: 2, id: 1e11 + 1, address: '::1:5', name: 'worker', user: 'app' };
const clientFilter = { ...peer, type: 'pubsub', minIdleMs: 1, minAgeMs: 2 } as const;
const slowCommand = {
  ...peer,
  time: '2026-01-01T00:00:00.000Z',
  durationMs: 0.5,
  api: 'http' as const,
  phasesMs: { diskRead: 0.5 },
  shard: 1,
  servedBy: 2,
  command: ['get'],
};
const connection = {
  ...peer,
  library: 'ioredis',
  command: 'get',
  flags: 'N',
  database: 1,
  ageMs: 2,
  idleMs: 3,
  subscriptions: 4,
  memoryBytes: 5,
};
const settingList = {
  version: 2,
  settings: [{ name: 'logLevel', value: 'warn', source: 'cluster', dynamic: true, nodes: [1] }],
  ignored: [{ node: 2, name: 'logLevel', reason: 'invalid' }],
  unreachable: [3],
} as const;

const SAMPLES: {
  [Name in keyof Methods]: [Complete<Value<Name, 'request'>>, Complete<Value<Name, 'response'>>];
} = {
  status: [timed, status],
  transferLeader: [{ shard: 1, toNode: 2, ...timed }, undefined],
  probe: [timed, [1, 70_000]],
  options: [{}, { engine: 'level', empty: '', sync: false, ratio: 0.5, none: 0 }],
  listSettings: [timed, settingList],
  changeSettings: [
    { values: { leaderZone: '', splitLoad: 0 }, ifVersion: 0, ...timed },
    settingList,
  ],
  startJob: [startJob, job],
  cancelJob: [{ job: 1, ...timed }, job],
  watchJob: [{ job: 1, ...timed }, job],
  listJobs: [{}, [job]],
  listLongCommands: [timed, { commands: [longCommand], omitted: 1, unreachable: [3] }],
  cancelLongCommand: [{ id: '2-17', ...timed }, longCommand],
  getSlowlog: [
    { node: 1, limit: 0 },
    { entries: [slowCommand], slowest: [slowCommand], omitted: 1, unreachable: [3] },
  ],
  resetSlowlog: [{ node: 1 }, { cleared: 2, unreachable: [3] }],
  listClients: [
    { ...clientFilter, search: 'w', sort: 'age', limit: 0 },
    { clients: [connection], omitted: 1, unreachable: [3] },
  ],
  killClients: [
    { ...clientFilter, all: true },
    { killed: 2, unreachable: [3] },
  ],
  openBackup: [{}, { manifest, nodes: [1], pausedMs: 2, position }],
  renewArchive: [
    {
      owner: 'a',
      clusterId: 'c',
      known: feedVersion,
      lastPointAt: 2 ** 41,
      intervalMs: 1,
      damage: 'd',
      isForked: true,
      release: true,
    },
    feedVersion,
  ],
  forgetArchive: [{}, undefined],
  markArchive: [{ pauseMs: 250 }, { manifest, position }],
  readChanges: [
    { version: feedVersion, after: position, afterTime: 1, until: position, archived: position },
    { records: bytes, gap: 'possible', usersVersion: 2, settingsVersion: 3, isFlushWaiting: true },
  ],
  readBackup: [{ id: 'b', node: 1, index: 2 }, { chunk: bytes }],
  recordBackup: [{}, undefined],
  releaseBackup: [{ id: 'b' }, undefined],
  startRestore: [
    {
      backupId: 'b',
      replaces: 3,
      isCopying: true,
      hasUsers: true,
      streamId: 's',
      revision: 2 ** 52,
      wallOffsetMs: -1,
    },
    { id: 1, isLoaded: true },
  ],
  restoreChunk: [{ id: 1, chunk: bytes }, undefined],
  finishRestore: [{ id: 1, users: [record] }, undefined],
  abortRestore: [{ id: 2 }, undefined],
  getRestore: [{}, { restore: { id: 2, backupId: 'import', phase: 'loading' } }],
  balance: [
    { verb: 'plan', ...timed },
    {
      paused: true,
      steps: Object.values(steps),
      jobs: [1],
      leaving: [2],
      nodes: [{ node: 1, leaders: 4, requestsPerSecond: 900, cpuPercent: 40, why: 'saturated' }],
    },
  ],
  undrainNode: [{ node: 1, ...timed }, undefined],
  unpinLeader: [{ shard: 1, ...timed }, undefined],
  cordonNode: [{ node: 1, ...timed }, undefined],
  uncordonNode: [{ node: 1, ...timed }, undefined],
  removeNode: [{ node: 1, ...timed }, undefined],
  listUsers: [{}, [user]],
  addUser: [change, user],
  updateUser: [change, user],
  removeUser: [{ name: 'app' }, true],
  exportUsers: [{}, [record]],
  importUsers: [[record], undefined],
  localRead: [{ database: 1, key: bytes }, { value: bytes }],
};

it.each(Object.keys(SAMPLES) as (keyof Methods)[])('%s has a field for every property', (name) => {
  const [request, response] = SAMPLES[name];
  expect(relay(name, 'request', request).value).toStrictEqual(request);
  expect(relay(name, 'response', response).value).toStrictEqual(response);
});

it.each([
  ...Object.values(jobRequests),
  { ...jobRequests.split, at: null },
  { ...jobRequests.create, nodes: null },
  { ...jobRequests.create, nodes: [] },
])('relays the job %j', (job) => {
  const request = { ...startJob, job };
  expect(relay('startJob', 'request', request).value).toStrictEqual(request);
});

it('gives other clients typed fields', () => {
  expect(relay('status', 'response', status).foreign).toMatchObject({
    shards: [
      { firstSlot: 64, lastSlot: 127, members: [{ quarantined: true, digest: { index: 6 } }] },
    ],
  });
});

it('keeps null, omitted and empty values apart', () => {
  const { hottest: _hottest, members, ...coldShard } = shard;
  const { quarantined: _quarantined, applyFailure: _failure, ...member } = members[0]!;
  const sparse: ClusterStatus = {
    cluster: { name: '', id: '', version: 0, health: 'ok', nextNode: 0 },
    meta: { ...coldShard, slots: [0, 0], leader: null, members: [{ ...member, digest: null }] },
    nodes: [
      {
        id: 1,
        state: 'down',
        addresses: NO_ADDRESSES,
        labels: {},
        leaders: 0,
        replicas: 0,
        version: null,
        pid: null,
        uptimeMs: null,
      },
    ],
    shards: [],
  };
  const cases = [
    ['status', 'response', sparse],
    ['options', 'response', { ...defaultOptions() }],
    ['watchJob', 'response', { ...job, etaMs: null, maxBytesPerSecond: null, error: null }],
    ['removeUser', 'response', false],
    ['updateUser', 'request', { name: 'app', channels: [] }],
  ] as const;
  for (const [name, side, value] of cases)
    expect(relay(name, side, value).value).toStrictEqual(value);
});

describe('a request that encoding would change', () => {
  it.each([
    ['updateUser', { name: 'app', readkeys: [] }, "the request has no field 'readkeys'"],
    ['updateUser', { name: 'app', enabled: 'false' }, 'enabled must be a boolean'],
    ['updateUser', { name: 'app', rights: 'admin' }, 'rights must be a list'],
    ['updateUser', { name: 'app', rights: null }, 'rights must be a list'],
    ['updateUser', { name: 'app', channels: [1] }, 'each item of channels must be a string'],
    ['importUsers', [null], 'each item of the request must be an object'],
    ['importUsers', [user], 'passwordHashes must be a list'],
    [
      'removeNode',
      { node: 2 ** 32 + 1, ...timed },
      'node must be a non-negative integer below 2^32',
    ],
  ] as const)('is rejected: %s %j', (name, request, message) => {
    expect(() => ADMIN_METHODS[name].request.encode(request as never)).toThrow(
      expect.objectContaining({ code: 'USAGE', message }),
    );
  });
});
