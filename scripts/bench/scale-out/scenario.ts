/** Measures what added nodes give each kind of client. limited-cluster.ts has the method. */
import assert from 'node:assert/strict';
import { canLimitCpu } from '../../lib/cpu-quota.js';
import { Scope } from '../../lib/scope.js';
import type { BenchContext, Sample, Scenario } from '../scenario.js';
import type { Connection } from '../traffic.js';
import { webCommands } from '../web-mix.js';
import { caseName, WORKLOADS } from './cases.js';
import { CLIENT_KINDS, type ClientKind } from './clients.js';
import { type Layout, LimitedCluster } from './limited-cluster.js';
import { report } from './report.js';

/** @param clusters - The running clusters. Any other that is needed is started and added. */
async function* measureClients(
  context: BenchContext,
  clients: ClientKind,
  clusters: Map<Layout, LimitedCluster>,
): AsyncGenerator<Sample> {
  const cases = WORKLOADS.filter((workload) => workload.clients === clients)
    .flatMap((workload) => workload.layouts.map((layout) => ({ workload, layout })))
    .filter(({ workload, layout }) => context.cases.test(caseName(workload, layout)));
  const connections = new Scope();
  const callersOf = new Map<Layout, Connection[]>();

  for (const { workload, layout } of cases) {
    if (callersOf.has(layout)) continue;
    const isNew = !clusters.has(layout);
    const limited = clusters.get(layout) ?? (await LimitedCluster.start(context, layout));
    clusters.set(layout, limited);
    context.scope.defer(() => connections.close());
    const callers = await clients.connect(connections, limited.cluster);
    callersOf.set(layout, callers);

    if (isNew) await limited.warmUp({ callers, nextCommand: webCommands() });
    const metrics = await limited.settle({ callers, nextCommand: webCommands(workload.mix) });
    yield { workload: `${clients.name}, balancing, ${layout.name}`, metrics };
  }

  // Nodes have new roles now, and have been idle while the other clusters settled.
  for (const [layout, callers] of callersOf)
    await clusters.get(layout)!.warmUp({ callers, nextCommand: webCommands() });

  for (let i = 0; i < context.repeats; i++) {
    for (const { workload, layout } of cases) {
      const load = { callers: callersOf.get(layout)!, nextCommand: webCommands(workload.mix) };
      const metrics = await clusters.get(layout)!.measure(load);
      yield { workload: caseName(workload, layout), metrics };
    }
  }
  await connections.close();
}

export const SCALE_OUT_SCENARIO: Scenario = {
  name: 'scale-out',
  description: 'web traffic on 3, 5 and 9 nodes with equal CPU quotas, for each kind of client',
  defaultRounds: 1,
  releaseParts: [
    {
      name: 'sizes',
      flags: "--repeats 3 --cases '^(Shared connections|Pool|Slot-aware), uniform, [39] nodes'",
    },
    { name: 'mget', flags: "--repeats 3 --cases '^Slot-aware, (uniform|with MGET), 9 shards'" },
  ],
  async *run(context) {
    assert(canLimitCpu(), 'scale-out creates cgroups. Run it as root on Linux.');
    const clusters = new Map<Layout, LimitedCluster>();
    for (const clients of CLIENT_KINDS) yield* measureClients(context, clients, clusters);
  },
  report,
};
