/**
 * What idle watchers cost writers. The target is at least 0.9 times the SET throughput without them.
 * Registrations outlive their watchers, so each system gets its own cluster.
 */
import { Readable } from 'node:stream';
import { TempCluster } from '../lib/cluster.js';
import { type BenchContext, loadMetrics, type Sample, type Scenario } from './scenario.js';

const WATCHERS = 1000;

async function* measure(
  { scope, root, quick }: BenchContext,
  watchers: number,
): AsyncGenerator<Sample> {
  // Stop each cluster before the other is measured, which would otherwise share the cost.
  yield await scope.nested(async (clusterScope) => {
    const cluster = await TempCluster.start(clusterScope, { root });
    const client = await cluster.connect();
    let failures = 0;
    const onRetry = () => void failures++;
    for (let i = 0; i < watchers; i++) {
      const events = client.watch({ prefix: `unrelated/${i}/`, progress: true, onRetry });
      await events.next();
      Readable.from(events).on('error', onRetry).resume();
    }
    await cluster.waitForBalancedLeaders();
    const { result } = await cluster.bench(
      `--clients 64 ${quick ? '--duration 2s --warmup 0s --keys 2000' : '--duration 10s --warmup 5s'}`,
    );
    return { workload: 'SET', metrics: { ...loadMetrics(result), 'watch failures': failures } };
  });
}

export const WATCH_SCENARIO: Scenario = {
  name: 'watch',
  description: 'SET with 1,000 watchers on unrelated prefixes',
  run: (context) => measure(context, WATCHERS),
  references: [{ name: 'no watchers', run: (context) => measure(context, 0) }],
};
