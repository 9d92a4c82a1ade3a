/** The resources that a period of the soak test used, which show a leak or explain a slow period. */
import { statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TempCluster } from '../lib/cluster.js';
import { listFiles } from '../lib/paths.js';
import { residentMb, stolenCpuMs, waitFor } from '../lib/process.js';

type Nodes = Awaited<ReturnType<TempCluster['runningNodes']>>;

const SAMPLE_INTERVAL_MS = 250;

/** Reads `/metrics` of all nodes. Returns a function that sums one metric over nodes and labels. */
export async function scrape(nodes: Nodes): Promise<(metric: string) => number> {
  const pages = await Promise.all(
    nodes.map(async ({ addresses }) => (await fetch(`http://${addresses.http}/metrics`)).text()),
  );
  const lines = pages.flatMap((page) => page.split('\n'));
  return (metric) =>
    lines
      .filter((line) => line.split(/[{ ]/)[0] === metric)
      .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

/** Retries if a compaction deletes a file while the directory is being listed. */
const directoryBytes = (dir: string): Promise<number> =>
  waitFor(`the size of ${dir}`, () =>
    listFiles(dir).reduce((sum, file) => sum + statSync(file).size, 0),
  );

/**
 * Observes the cluster for `durationMs`, during which no node may restart.
 *
 * @returns Each node's peak anonymous memory, and totals of all nodes, by a name that ends in the unit.
 */
export async function measureResources(
  cluster: TempCluster,
  durationMs: number,
): Promise<Record<string, number>> {
  const nodes = await cluster.runningNodes();
  const pids = nodes.map(({ pid }) => pid);
  const before = await scrape(nodes);
  const stolenBeforeMs = stolenCpuMs();
  const peaks = pids.map(() => 0);
  const end = performance.now() + durationMs;
  while (performance.now() < end) {
    for (const [i, pid] of pids.entries())
      peaks[i] = Math.max(peaks[i]!, residentMb(pid, 'RssAnon'));
    await sleep(SAMPLE_INTERVAL_MS);
  }
  const after = await scrape(nodes);
  const increase = (metric: string) => after(metric) - before(metric);
  const syncSeconds = increase('rkv_wal_fsync_duration_seconds_sum');
  return {
    ...Object.fromEntries(peaks.map((mb, i) => [`node ${nodes[i]!.id} memory MB`, mb])),
    'disk MB': (await directoryBytes(cluster.home)) / 1e6,
    'WAL MB': after('rkv_wal_bytes') / 1e6,
    'live data MB': after('rkv_shard_bytes') / 1e6,
    'flushed MB': increase('rkv_store_flushed_bytes_total') / 1e6,
    'tables written MB': increase('rkv_store_table_bytes_total') / 1e6,
    'snapshots sent MB': increase('rkv_snapshot_sent_bytes_total') / 1e6,
    'mean WAL sync µs': (syncSeconds / increase('rkv_wal_fsync_duration_seconds_count')) * 1e6,
    'nodes CPU s': increase('rkv_process_cpu_seconds_total'),
    'stolen CPU s': (stolenCpuMs() - stolenBeforeMs) / 1000,
  };
}
