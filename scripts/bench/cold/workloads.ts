/** The measurements on each kind of data. */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { execa } from 'execa';
import { installSubproject } from '../../lib/subproject.js';
import type { CommandArgs } from '../resp-client.js';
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
const ONE_CLIENT = { connections: 1, callers: 1 };
const ARRIVALS_PER_SECOND = 2000;
const POPULAR_KEYS = 20_000;
const MAX_CACHING_MS = 20_000;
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

async function readHalfCold(target: Target, layout: ClientLayout, popular: readonly number[]) {
  const arrivalsPerSecond = ARRIVALS_PER_SECOND / 2;
  const [cached, cold] = await runStreams(target, layout, [
    { arrivalsPerSecond, nextCommand: () => STRINGS.read(popular[randomInt(popular.length)]!) },
    { arrivalsPerSecond, nextCommand: () => randomCommand(STRINGS, target.records, 0) },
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

/** Measures until the job ends or the time is up. */
const halfColdDuring =
  (start: 'startBackup' | 'startRebuild'): Workload['prepare'] =>
  async (target) => {
    assert(target.server instanceof RkvServer);
    const popular = await cachePopularKeys(target);
    const { finished } = await target.server[start](target.scope);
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
      const metrics = await readHalfCold({ ...target, until }, POOL, popular);
      if (failure) throw failure;
      return { ...metrics, 'finished after s': seconds };
    };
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
    name: 'during a rebuild',
    runsOn: ({ nodes }) => nodes > 1,
    prepare: halfColdDuring('startRebuild'),
  },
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
  scope.adopt(child);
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
