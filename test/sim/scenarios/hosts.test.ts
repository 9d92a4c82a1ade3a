/** Follows the scaling guide's advice for machines that run several nodes. */
import { expect, it, vi } from 'vitest';
import type { JobRequest } from '../../../src/api/jobs.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** @param hosts - One letter per node. All hosts are in one zone. */
const open = (hosts: string): Promise<Scenario> =>
  Scenario.open({
    nodes: hosts.length,
    replicas: 3,
    spreadLeaders: false,
    options: { shards: 'auto', balanceMs: 500 },
    before({ cluster }) {
      for (const { id, labels } of cluster.nodes)
        Object.assign(labels, { zone: 'z', host: hosts[id - 1] });
    },
  });

/** The voters of each shard, according to its leader. */
const voters = ({ cluster }: Scenario): number[][] =>
  cluster.nodes
    .flatMap(({ running }) => [...(running?.raftStore?.replicas.values() ?? [])])
    .filter(({ group, isLeader }) => group !== 0 && isLeader)
    .map(({ descriptor }) =>
      descriptor.members.filter(({ role }) => role === 'voter').map(({ node }) => node),
    );

const sharesHost = (scenario: Scenario): boolean =>
  voters(scenario).some(
    (nodes) => new Set(nodes.map((id) => scenario.node(id).labels.host)).size < nodes.length,
  );

it('never puts two voters on one host, through bootstrap, drain, split and rebalancing', async () => {
  const scenario = await open('abcabc');
  async function runUntilUsing(job: JobRequest, nodes: string): Promise<void> {
    await scenario.administer(({ jobs }) => jobs.start(job.kind, job, 5_000));
    const used = () => [...new Set(voters(scenario).flat())].sort().join(' ');
    await scenario.until('the replicas have moved', () => sharesHost(scenario) || used() === nodes);
    expect(sharesHost(scenario)).toBe(false);
  }
  await scenario.advance(2_000);
  await runUntilUsing({ kind: 'drain', node: 3 }, '1 2 6');
  await runUntilUsing({ kind: 'split', shard: 1, at: null, into: 2 }, '1 2 4 5 6');
});

it('moves data and metadata off a host that has the first three nodes, and survives its loss', async () => {
  const scenario = await open('aaabbcc');
  await scenario.set('k', 'v');
  await scenario.advance(8_000);
  expect(sharesHost(scenario)).toBe(false);
  for (const id of [1, 2, 3]) scenario.kill(id);
  expect(await scenario.get('k')).toBe('v');
  await scenario.until('the metadata has a leader', () => Boolean(scenario.leader(0)));
});
