/** Ages a cluster with light use, where every write has a log entry and a WAL frame of its own. */
import assert from 'node:assert/strict';
import { TempCluster } from '../lib/cluster.js';
import { cpuTimeMs, residentMb, timeMs, waitFor } from '../lib/process.js';
import { LONG_SCRIPT, limitNodeMemory } from './memory-limits.js';
import { connectPool, isError } from './resp-client.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';
import { scrape } from './soak-resources.js';

const WRITES = 2_000_000;
const PERIODS = 10;
const SAMPLES_PER_PERIOD = 50;
const TIMEOUT_MS = 60_000;
/** How far the last period's memory may exceed the peak of the first half, by which time the WAL is full. */
const MAX_MEMORY_GROWTH = 1.15;

async function* run(context: BenchContext): AsyncGenerator<Sample> {
  const { scope, root, quick, nodeCount = 3, memoryMib = 512 } = context;
  const writesPerPeriod = (quick ? 1000 : WRITES) / PERIODS;
  const { env, oomKills } = limitNodeMemory(scope, nodeCount, memoryMib);
  const cluster = await TempCluster.start(scope, { root, nodes: nodeCount, env });
  const connect = async () =>
    (await connectPool(scope, `127.0.0.1:${await cluster.redisPort()}`, 1, TIMEOUT_MS))[0]!;
  const client = await connect();
  const nodes = await cluster.runningNodes();
  const pids = nodes.map(({ pid }) => pid);
  const peaksMb: number[] = [];
  let hits = 0;

  for (let period = 1; period <= PERIODS; period++) {
    const cpuBeforeMs = cpuTimeMs(pids);
    let [peakMb, leastHeapBytes, errors] = [0, Infinity, 0];
    for (let write = 1; write <= writesPerPeriod; write++) {
      const reply = await client.callWithArgs(['INCR', 'hits']);
      if (isError(reply)) errors++;
      else {
        assert(Number(reply) > hits, `the counter went from ${hits} to ${reply}`);
        hits = Number(reply);
      }
      if (write % Math.max(100, writesPerPeriod / SAMPLES_PER_PERIOD) !== 0) continue;
      peakMb = Math.max(peakMb, largestMb(pids));
      const heapBytes = (await scrape(nodes.slice(0, 1)))('rkv_process_heap_bytes');
      leastHeapBytes = Math.min(leastHeapBytes, heapBytes);
    }
    peaksMb.push(peakMb);
    yield {
      workload: `Up to ${period * writesPerPeriod} writes`,
      metrics: {
        'all nodes µs/op': (1000 * (cpuTimeMs(pids) - cpuBeforeMs)) / writesPerPeriod,
        'largest node MB': peakMb,
        'node 1 least heap MB': leastHeapBytes / 1e6,
        'WAL per node MB': (await scrape(nodes))('rkv_wal_bytes') / nodeCount / 1e6,
        errors,
      },
    };
  }
  const last = await client.callWithArgs(['EVAL', LONG_SCRIPT, '1', 'hits']);
  assert(Number(last) > hits, `a long script replied ${last}`);

  await cluster.manage('down');
  const startMs = await timeMs(() => cluster.manage('up', '-d'));
  const reader = await connect();
  await waitFor('the counter to be read back', async () => {
    assert.equal(Number(await reader.callWithArgs(['GET', 'hits'])), Number(last));
    return true;
  });
  yield {
    workload: 'Restart of all nodes',
    metrics: { 'start ms': startMs, 'largest node MB': largestMb(await cluster.pids()) },
  };
  assert.equal(oomKills(), 0, 'a node ran out of memory');
  const limitMb = MAX_MEMORY_GROWTH * Math.max(...peaksMb.slice(0, PERIODS / 2));
  assert(quick || peaksMb.at(-1)! <= limitMb, `memory did not level off: ${peaksMb.join(', ')} MB`);
}

const largestMb = (pids: readonly number[]): number =>
  Math.max(...pids.map((pid) => residentMb(pid, 'RssAnon')));

export const AGING_SCENARIO: Scenario = {
  name: 'aging',
  description: 'two million writes from one client to nodes of 512 MiB, and a restart',
  run,
  defaultRounds: 1,
  releaseParts: [{ minutes: 70 }],
};
