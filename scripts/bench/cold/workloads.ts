/** The measurements on each kind of data. */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { installSubproject } from '../../lib/subproject.js';
import { type CommandArgs, connectPool } from '../resp-client.js';
import type { Sample } from '../scenario.js';
import { type ClientLayout, runStreams, type Window } from './clients.js';
import {
  COLLECTIONS,
  createDocument,
  type Dataset,
  DOCUMENTS,
  HASHES,
  INCOMPRESSIBLE,
  keyOf,
  type LoadTarget,
  loadDataset,
  STRINGS,
} from './datasets.js';
import { RkvServer, type Server, type System } from './servers.js';

const POOL = { connections: 48, callers: 48 };
const LAYOUTS = Object.entries({ pool: POOL, shared: { connections: 8, callers: 128 } });
const BULK = { connections: 8, callers: 512 };
const ONE_CLIENT = { connections: 1, callers: 1 };
const ARRIVALS_PER_SECOND = 2000;
const POPULAR_KEYS = 20_000;
const MAX_CACHING_MS = 20_000;
const RESTART_MS = 10_000;
const MIN_RESTORE_MS = 10_000;
const POLL_MS = 250;
const POLL_TIMEOUT_MS = 30_000;
const BATCH_KEYS = 1000;
const RECORDS_PER_JOB = 10;
const READ_SCRIPT = `local bytes = 0
for _, key in ipairs(KEYS) do bytes = bytes + #redis.call('GET', key) end
return bytes`;

type Metrics = Sample['metrics'];

export interface Target extends Window {
  readonly server: Server;
  readonly records: number;
}

export interface Workload {
  readonly name: string;
  /** Runs without a container, and with all files cached. */
  readonly hasAmpleMemory?: boolean;
  /** Gets its own servers, because it cannot start while an earlier case's job is still running. */
  readonly needsFreshStart?: boolean;
  runsOn?(system: System): boolean;
  /** Does what should not be measured, and returns the measurement. */
  prepare(target: Target): Promise<() => Promise<Metrics>>;
}

export interface Suite {
  readonly name: string;
  runsOn?(system: System): boolean;
  load(target: LoadTarget): Promise<unknown>;
  warmUp(target: Target): Promise<Metrics>;
  /** Run in this order on the same servers, so those that leave work behind come last. */
  readonly workloads: readonly Workload[];
}

const isRkv = ({ kind }: System) => kind === 'rkv';

function randomCommand(dataset: Dataset, records: number, writePercent: number): CommandArgs {
  const id = randomInt(records / dataset.recordsPerKey);
  return randomInt(100) < writePercent ? dataset.write(id) : dataset.read(id);
}

const repeated = (
  name: string,
  layout: ClientLayout,
  command: (records: number) => CommandArgs,
  pacing?: { arrivalsPerSecond: number },
): Workload => ({
  name,
  prepare: async (target) => async () => {
    const nextCommand = () => command(target.records);
    const [metrics] = await runStreams(target, layout, [{ nextCommand, ...pacing }]);
    return metrics!;
  },
});

const randomKeys = (records: number) =>
  Array.from({ length: BATCH_KEYS }, () => keyOf(randomInt(records)));

/** Reads the popular keys into the caches, or as many as a slow server manages in time. Returns their IDs. */
async function cachePopularKeys(target: Target): Promise<number[]> {
  const requests = Math.min(POPULAR_KEYS, target.records / 10);
  const stride = Math.floor(target.records / requests);
  const ids: number[] = [];
  const nextCommand = () => {
    ids.push(ids.length * stride);
    return STRINGS.read(ids.at(-1)!);
  };
  await runStreams({ ...target, durationMs: MAX_CACHING_MS }, POOL, [{ nextCommand, requests }]);
  return ids;
}

async function readHalfCold(
  target: Target,
  layout: ClientLayout,
  popular: readonly number[],
  writePercent = 0,
) {
  const arrivalsPerSecond = ARRIVALS_PER_SECOND / 2;
  const [cached, cold] = await runStreams(target, layout, [
    { arrivalsPerSecond, nextCommand: () => STRINGS.read(popular[randomInt(popular.length)]!) },
    { arrivalsPerSecond, nextCommand: () => randomCommand(STRINGS, target.records, writePercent) },
  ]);
  assert(cached && cold);
  return {
    'ops/s': cached['ops/s'] + cold['ops/s'],
    'cached keys': popular.length,
    'cached p99 ms': cached['p99 ms'],
    'cold p99 ms': cold['p99 ms'],
    errors: cached.errors + cold.errors,
  };
}

const halfCold = ([name, layout]: [string, ClientLayout]): Workload => ({
  name: `half cold, ${name}`,
  async prepare(target) {
    const popular = await cachePopularKeys(target);
    return () => readHalfCold(target, layout, popular);
  },
});

/** Adds a job's duration to the metrics of `measure`, whose argument resolves when the job ends. */
function duringJob(
  finished: Promise<unknown>,
  measure: (until: Promise<void>) => Promise<Metrics>,
) {
  const startedAt = performance.now();
  let seconds = Number.NaN;
  let failure: unknown;
  const until = finished.then(
    () => {
      seconds = (performance.now() - startedAt) / 1000;
    },
    (error) => {
      failure = error;
    },
  );
  return async () => {
    const metrics = await measure(until);
    if (failure) throw failure;
    return { ...metrics, 'finished after s': seconds };
  };
}

/** Measures until the job ends or the time is up. */
const halfColdDuring =
  (start: 'startBackup' | 'startRebuild' | 'startRestart', writePercent = 0): Workload['prepare'] =>
  async (target) => {
    assert(target.server instanceof RkvServer);
    const popular = await cachePopularKeys(target);
    const { finished } = await target.server[start](target.scope);
    return duringJob(finished, (until) =>
      readHalfCold({ ...target, until }, POOL, popular, writePercent),
    );
  };

/** Follows DBSIZE, which includes expired keys until they are deleted. */
async function watchKeyCount({ scope, server }: Target) {
  const [connection] = await connectPool(scope, await server.ensureRunning(), 1, POLL_TIMEOUT_MS);
  const count = async () => {
    const reply = await connection!.call('DBSIZE');
    assert(typeof reply === 'number', String(reply));
    return reply;
  };
  const initial = await count();
  const startedAt = performance.now();
  const changePerSecond = async () =>
    (1000 * Math.abs((await count()) - initial)) / (performance.now() - startedAt);
  return { initial, count, changePerSecond };
}

/** Adds keys that all expire at once, after a restart has made them cold. */
const halfColdDuringExpiry: Workload['prepare'] = async (loaded) => {
  const { server, records, durationMs } = loaded;
  assert(server instanceof RkvServer);
  const expiresAt = Date.now() + durationMs + RESTART_MS + MAX_CACHING_MS;
  const nextCommand = () => {
    const [, key, value] = STRINGS.write(randomInt(records));
    return ['SET', `${key}:expiring`, value!, 'PXAT', expiresAt];
  };
  await runStreams(loaded, BULK, [{ nextCommand }]);
  const target = { ...loaded, address: await server.restart() };
  const popular = await cachePopularKeys(target);
  await sleep(Math.max(0, expiresAt - POLL_MS - Date.now()));
  const keys = await watchKeyCount(target);
  assert(keys.initial > records, 'The keys expired before the measurement began.');
  const waitUntilDeleted = async () => {
    while ((await keys.count()) > records) await sleep(POLL_MS);
  };
  return duringJob(waitUntilDeleted(), async (until) => ({
    ...(await readHalfCold({ ...target, until }, POOL, popular)),
    'expired keys': keys.initial - records,
    'keys/s': await keys.changePerSecond(),
  }));
};

const restore: Workload['prepare'] = async (target) => {
  assert(target.server instanceof RkvServer);
  const durationMs = Math.max(target.durationMs, MIN_RESTORE_MS);
  const start = await target.server.prepareRestore(target.scope, durationMs);
  const keys = await watchKeyCount(target);
  return duringJob(start(), async (until) => {
    await Promise.race([until, sleep(durationMs, undefined, { ref: false })]);
    return { 'keys/s': await keys.changePerSecond() };
  });
};

const STRING_WORKLOADS: readonly Workload[] = [
  ...LAYOUTS.map(halfCold),
  repeated(`MGET of ${BATCH_KEYS} keys`, ONE_CLIENT, (records) => ['MGET', ...randomKeys(records)]),
  repeated(`script of ${BATCH_KEYS} keys`, ONE_CLIENT, (records) => [
    'EVAL',
    READ_SCRIPT,
    BATCH_KEYS,
    ...randomKeys(records),
  ]),
  { name: 'during a backup', runsOn: isRkv, prepare: halfColdDuring('startBackup') },
  {
    name: 'during a restart',
    runsOn: ({ nodes }) => nodes > 1,
    prepare: halfColdDuring('startRestart', 20),
  },
  { name: 'during a mass expiry', runsOn: isRkv, prepare: halfColdDuringExpiry },
  {
    name: 'during a rebuild',
    runsOn: ({ nodes }) => nodes > 1,
    prepare: halfColdDuring('startRebuild'),
  },
  { name: 'restore', needsFreshStart: true, runsOn: isRkv, prepare: restore },
  {
    ...repeated('ample memory', POOL, (records) => randomCommand(STRINGS, records, 20), {
      arrivalsPerSecond: ARRIVALS_PER_SECOND,
    }),
    hasAmpleMemory: true,
  },
];

function keySuite(name: string, dataset: Dataset, extra: readonly Workload[] = []): Suite {
  const mixes = Object.entries({ reads: 0, '20% writes': 20 }).flatMap(([mix, writePercent]) =>
    LAYOUTS.map(([clients, layout]) =>
      repeated(`${mix}, ${clients}`, layout, (records) =>
        randomCommand(dataset, records, writePercent),
      ),
    ),
  );
  return {
    name,
    load: (target) => loadDataset(dataset, target),
    async warmUp(target) {
      const nextCommand = () => randomCommand(dataset, target.records, 20);
      const [metrics] = await runStreams(target, POOL, [{ nextCommand }]);
      return metrics!;
    },
    workloads: [...mixes, ...extra],
  };
}

async function runBacklog(
  { scope, address }: Pick<Window, 'scope' | 'address'>,
  action: 'add' | 'drain',
  limit: { jobs: number } | { durationMs: number },
): Promise<Metrics> {
  const cwd = await installSubproject('test/applications');
  const payloads = Array.from({ length: 100 }, (_, job) =>
    Array.from({ length: RECORDS_PER_JOB }, (_, i) => createDocument(job * RECORDS_PER_JOB + i)),
  );
  const input = JSON.stringify({ address, action, payloads, ...limit });
  const child = execa({ cwd, input })`${process.execPath} bullmq-backlog.js`;
  scope.adopt(child.nodeChildProcess);
  return JSON.parse((await child).stdout);
}

const BULLMQ_SUITE: Suite = {
  name: 'bullmq',
  // Kvrocks 2.14 rejects BullMQ's `XADD ... MAXLEN ~`.
  runsOn: isRkv,
  load: (target) => runBacklog(target, 'add', { jobs: target.records / RECORDS_PER_JOB }),
  warmUp: (target) => runBacklog(target, 'add', { durationMs: target.durationMs }),
  workloads: (['add', 'drain'] as const).map((action) => ({
    name: action,
    prepare: async (target) => () => runBacklog(target, action, { durationMs: target.durationMs }),
  })),
};

export const SUITES: readonly Suite[] = [
  keySuite('strings', STRINGS, STRING_WORKLOADS),
  keySuite('incompressible', INCOMPRESSIBLE),
  keySuite('hashes', HASHES),
  keySuite('json', DOCUMENTS),
  keySuite('collections', COLLECTIONS),
  BULLMQ_SUITE,
];
