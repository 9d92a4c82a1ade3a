/** Times every interface but the Redis port, and the features around them, each beside its own peer. */
import assert from 'node:assert/strict';
import { Dataset } from '../commands/dataset.js';
import { settledMedian } from '../compare.js';
import type { BenchContext, Sample, Scenario } from '../scenario.js';
import { RUN_ORDER, sizedName, sizesOf } from '../sizes.js';
import { API_CASES } from './api-cases.js';
import type { Prepare } from './case.js';
import { TOOL_CASES } from './cli-cases.js';
import { reportInterfaces } from './report.js';
import { type Servers, startServers } from './servers.js';

const CASES = [...API_CASES, ...TOOL_CASES];
/** A case is repeated until it has run this often, or for this long. */
const MAX_RUNS = 6;
const ENOUGH_MS = 600;

async function measure(prepare: Prepare, servers: Servers, data: Dataset): Promise<number> {
  const durations: number[] = [];
  while (durations.length < MAX_RUNS && durations.reduce((a, b) => a + b, 0) < ENOUGH_MS) {
    const run = await prepare(servers, data);
    if (durations.length === 0 || durations.at(-1)! > 100) await servers.settle();
    const start = performance.now();
    const check = await run();
    durations.push(performance.now() - start);
    if (typeof check === 'function') await check();
  }
  return settledMedian(durations);
}

async function* run(context: BenchContext): AsyncGenerator<Sample> {
  const { seed, sizes, repeats, runsReferences } = context;
  const cases = CASES.filter(({ name }) => context.cases.test(name));
  assert(cases.length > 0, '--cases matches no case.');
  const servers = await startServers(context);
  for (const size of RUN_ORDER.filter((name) => sizes.includes(name))) {
    const data = new Dataset(seed, sizesOf(seed)[size]);
    await servers.clear();
    for (const { name, rkv, peer } of cases)
      for (let repeat = 0; repeat < repeats; repeat++) {
        const ms = await measure(rkv, servers, data);
        const metrics = runsReferences
          ? { ms, 'peer ms': await measure(peer, servers, data) }
          : { ms };
        yield { workload: sizedName(name, size), metrics };
      }
  }
}

export const INTERFACE_SCENARIO: Scenario = {
  name: 'interfaces',
  description:
    'the other APIs, watches, locks, the CLI, backups, imports and exports, on three sizes',
  requires: ['redis-cli', 'redis-server', 'etcd', 'etcdctl'],
  // Each case is repeated within the round.
  defaultRounds: 1,
  run,
  report: (results, seed) => reportInterfaces(CASES, results, seed),
};
