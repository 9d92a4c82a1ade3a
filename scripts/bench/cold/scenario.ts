/** Data that is larger than memory, on a disk like a cloud volume. docs/benchmarks.md has the method. */
import assert from 'node:assert/strict';
import { canCreateCgroup } from '../../lib/cgroup.js';
import { timeMs } from '../../lib/process.js';
import type { Scope } from '../../lib/scope.js';
import type { BenchContext, Sample, Scenario } from '../scenario.js';
import { type Container, createContainer } from './container.js';
import { diskSpace, ensureLoaded, workingCopy } from './directories.js';
import { cacheFiles, deviceCounters, evictFiles } from './disk.js';
import { KVROCKS, RkvServer, rkvSystem, type Server, type System } from './servers.js';
import { SUITES, type Suite, type Workload } from './workloads.js';

const DISK_SPACE = 'disk space';
const MAX_WARM_UP_MS = 5000;

/** One start of a system's servers, on a fresh copy of the data. */
interface Session {
  readonly system: System;
  readonly suite: Suite;
  readonly workloads: readonly Workload[];
  readonly loaded: string;
  readonly hasAmpleMemory: boolean;
  readonly records: number;
  readonly memoryMib: number;
  readonly durationMs: number;
}

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);

/** Adds the device's activity and the number of elections to the metrics of `measure`. */
async function observe(server: Server, dir: string, measure: () => Promise<Sample['metrics']>) {
  const readTerms = async () =>
    server instanceof RkvServer ? server.terms() : new Map<string, number>();
  const termsBefore = await readTerms();
  const before = await deviceCounters(dir);
  const startedAt = performance.now();
  const metrics = await measure();
  const after = await deviceCounters(dir);
  const seconds = (performance.now() - startedAt) / 1000;
  const elections = [...(await readTerms())]
    .filter(([group]) => termsBefore.has(group))
    .map(([group, term]) => term - termsBefore.get(group)!);
  return {
    ...metrics,
    'disk reads/s': (after.reads - before.reads) / seconds,
    'read MB/s': (after.readBytes - before.readBytes) / 1e6 / seconds,
    'written MB/s': (after.writtenBytes - before.writtenBytes) / 1e6 / seconds,
    elections: elections.length > 0 ? sum(elections) : Number.NaN,
  };
}

async function runSession(scope: Scope, session: Session): Promise<Sample[]> {
  const { system, suite, hasAmpleMemory, records, memoryMib, durationMs } = session;
  const dir = workingCopy(scope, session.loaded);
  const containers: Container[] = [];
  if (hasAmpleMemory) await cacheFiles(dir);
  else {
    // Pages that are already cached would not be charged to a container.
    await evictFiles(dir);
    for (let i = 0; i < system.nodes; i++)
      containers.push(await createContainer(scope, dir, memoryMib));
  }
  const server = await system.createServer({ scope, dir, memoryMib, containers });
  const connect = async (inner: Scope) => ({
    scope: inner,
    address: await server.ensureRunning(),
    server,
    records,
    durationMs,
  });

  const samples: Sample[] = [];
  let reportedKills = 0;
  /** A server that fails under the limits is a result, which must not discard those of the others. */
  const record = async (name: string, action: (inner: Scope) => Promise<Sample['metrics']>) => {
    const workload = `${suite.name}, ${name}`;
    const outcome = await scope.nested(action).catch((error) => {
      console.error(`${workload} failed on ${system.id}:`, error);
      return undefined;
    });
    const exits = server.processes.filter(({ pid }) => pid === undefined).length;
    const errors = (outcome ? (outcome.errors ?? 0) : 1) + exits;
    const kills = sum(containers.map((container) => container.oomKills())) - reportedKills;
    reportedKills += kills;
    if (errors > 0 || outcome?.elections) scope.failurePath = 'bench/cold';
    samples.push({ workload, metrics: { ...outcome, errors, 'OOM kills': kills } });
    return outcome !== undefined;
  };

  const hasStarted = await record(hasAmpleMemory ? 'cached start' : 'start', async (inner) => {
    const ms = await timeMs(() => server.ensureRunning());
    const { errors } = await suite.warmUp({
      ...(await connect(inner)),
      durationMs: Math.min(durationMs, MAX_WARM_UP_MS),
    });
    return { seconds: ms / 1000, errors: errors! };
  });
  if (!hasStarted) return samples;
  for (const { name, prepare } of session.workloads)
    await record(name, async (inner) => observe(server, dir, await prepare(await connect(inner))));
  return samples;
}

/** Yields only while its servers are stopped, because their background work would disturb other systems. */
async function* run(context: BenchContext, system: System): AsyncGenerator<Sample> {
  const { scope, cases, quick, memoryMib = 512 } = context;
  const { keys: records = quick ? 5000 : 3_000_000, seconds = quick ? 0.5 : 10 } = context;
  assert(
    canCreateCgroup('memory') && canCreateCgroup('io'),
    'This scenario needs root on Linux, and the memory and io controllers of cgroups.',
  );
  const isSelected = (suite: Suite, name: string) => cases.test(`${suite.name}, ${name}`);
  assert(
    SUITES.some((suite) =>
      [{ name: DISK_SPACE }, ...suite.workloads].some(({ name }) => isSelected(suite, name)),
    ),
    '--cases matches no case.',
  );
  const isSupported = ({ runsOn }: Suite | Workload) => runsOn?.(system) ?? true;
  for (const suite of SUITES.filter(isSupported)) {
    const selected = suite.workloads.filter(
      (each) => isSupported(each) && isSelected(suite, each.name),
    );
    if (selected.length === 0 && !isSelected(suite, DISK_SPACE)) continue;
    const loaded = await ensureLoaded(scope, system, suite, records);
    yield { workload: `${suite.name}, ${DISK_SPACE}`, metrics: diskSpace(loaded, system.nodes) };
    const settings = { system, suite, loaded, records, memoryMib, durationMs: seconds * 1000 };
    const separate = selected.filter((each) => each.hasAmpleMemory || each.needsFreshStart);
    const together = selected.filter((each) => !separate.includes(each));
    for (const workloads of [together, ...separate.map((each) => [each])]) {
      const hasAmpleMemory = workloads.some((each) => each.hasAmpleMemory);
      if (workloads.length === 0) continue;
      yield* await scope.nested((inner) =>
        runSession(inner, { ...settings, workloads, hasAmpleMemory }),
      );
    }
  }
}

export const COLD_SCENARIO: Scenario = {
  name: 'cold',
  description: 'data that is larger than memory, on a disk like a cloud volume',
  requires: ['cc', 'findmnt'],
  defaultRounds: 1,
  // Loading every kind of data takes hours. The second part reuses the data that the first loads.
  releaseParts: [
    { name: 'load', flags: `--cases '^strings, ${DISK_SPACE}'`, minutes: 45 },
    { name: 'strings', flags: "--cases '^strings, '", minutes: 45 },
  ],
  run: (context) => run(context, rkvSystem(context.root, context.nodeCount ?? 3)),
  references: [{ name: 'Kvrocks', program: 'kvrocks', run: (context) => run(context, KVROCKS) }],
};
