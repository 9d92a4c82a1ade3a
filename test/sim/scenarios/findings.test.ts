/** Each fault has a finding, which ends once its advice is followed. */

import { expect, it, vi } from 'vitest';
import { IMPORT_BACKUP_ID, RESTORE_PROGRESS_KEY } from '../../../src/api/backup.js';
import type { Finding } from '../../../src/api/status.js';
import { statusTable } from '../../../src/cli/status-view.js';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import { clusterFindings } from '../../../src/server/metrics/exporter.js';
import { type Checkpoint, importHeader } from '../../../src/tools/migrate/checkpoint.js';
import { command } from './client.js';
import { simulateNextRelease } from './next-release.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const TIMEOUT_MS = 5000;
const SETTLE_MS = 8000;

let scenario: Scenario;

async function open(options = {}): Promise<void> {
  scenario = await Scenario.open({ options: { shards: 1, balanceMs: 5000, ...options } });
  await scenario.advance(3000);
}

const status = () => scenario.administer((admin) => admin.status(TIMEOUT_MS));
const kinds = async () => ((await status()).findings ?? []).map(({ kind }) => kind);

async function expectFinding(
  kind: Finding['kind'],
  nodes: number[],
  advice: string,
  health: string,
) {
  await scenario.advance(SETTLE_MS);
  const { cluster, findings } = await status();
  expect(findings).toContainEqual(
    expect.objectContaining({ kind, nodes, remedy: expect.stringContaining(advice) }),
  );
  expect(cluster.health).toBe(health);
}

async function expectResolved(): Promise<void> {
  await scenario.advance(2 * SETTLE_MS);
  expect(await kinds()).toEqual([]);
  expect((await status()).cluster.health).toBe('ok');
}

const configure = (values: Record<string, string | null>) =>
  scenario.administer(({ settings }) => settings.change('ann', { values }, TIMEOUT_MS));

it('a lost quorum comes first, and no advice needs a quorum', async () => {
  await open();
  for (const id of [1, 2]) scenario.kill(id);
  await expectFinding('quorum-lost', [1, 2], 'Start the missing nodes', 'unavailable');
  expect(await kinds()).toEqual(['quorum-lost', 'node-down', 'node-down']);
  expect(statusTable(await status())).toMatch(/^cluster .*\(see below: quorum-lost, node-down\)\n/);
  expect(JSON.stringify(await status())).not.toContain('rkv node');
  await scenario.start(1, 2);
  await expectResolved();
});

it('only the voters of the metadata group export findings, even without a quorum', async () => {
  await open();
  await scenario.addNode();
  await scenario.advance(SETTLE_MS);
  const exported = (id: number) => {
    const { raftStore, grpc } = scenario.node(id).running!;
    const sources = { node: raftStore!.node, raftStore: raftStore!, admin: grpc!.admin };
    return scenario.administer(() => clusterFindings(sources));
  };
  expect(await exported(4)).toBeNull();
  for (const id of [1, 2]) scenario.kill(id);
  await scenario.advance(SETTLE_MS);
  expect((await exported(3))?.[0]?.kind).toBe('quorum-lost');
});

it('a stalled disk, until its node has been replaced', async () => {
  await open();
  await scenario.makeLeader(3);
  scenario.node(1).disk.faults.hangs = true;
  await scenario.set('k', 'v', [], scenario.node(3));
  await expectFinding('disk-stalled', [1], '`rkv node replace 1`', 'degraded');
  scenario.kill(1);
  scenario.node(1).disk.faults.hangs = false;
  scenario.node(1).loseDisk(scenario.cluster.groupIds);
  await expectFinding('node-down', [1], '`rkv node replace 1`', 'degraded');
  await scenario.administer(({ jobs }) =>
    jobs.start('r', { kind: 'replace', node: 1 }, TIMEOUT_MS),
  );
  await expectFinding('replacement-missing', [1], '--node-id 1 --join', 'degraded');
  await scenario.start(1);
  await expectResolved();
});

it('a node that will not return', async () => {
  await open();
  scenario.kill(1);
  await expectFinding('node-down', [1], 'add another and run `rkv node remove 1`', 'degraded');
  await scenario.addNode();
  await scenario.advance(SETTLE_MS);
  await scenario.administer(({ jobs }) => jobs.start('d', { kind: 'drain', node: 1 }, TIMEOUT_MS));
  await scenario.advance(SETTLE_MS);
  await scenario.administer((admin) => admin.removeNode(1, TIMEOUT_MS));
  await expectResolved();
});

it('a full disk', async () => {
  await open();
  const { faults } = scenario.node(1).disk;
  const { freeBytes } = faults;
  faults.freeBytes = 0.5 * Number(scenario.cluster.plan.options.diskReserveBytes);
  await expectFinding('disk-full', [1], 'Grow the volume', 'degraded');
  faults.freeBytes = freeBytes;
  await expectResolved();
});

it('disks that are all slow', async () => {
  await open();
  const kindsAt = async (ms: number) => {
    for (const { disk } of scenario.cluster.nodes)
      Object.assign(disk.faults, { minLatencyMs: ms, maxLatencyMs: ms });
    for (let i = 0; i < 30; i++) {
      await scenario.set('k', 'v');
      await scenario.advance(200);
    }
    return kinds();
  };
  expect(await kindsAt(150)).toEqual(['slow-sync', 'slow-sync', 'slow-sync']);
  expect(await kindsAt(1)).toEqual([]);
});

it('a wrong clock', async () => {
  await open();
  scenario.node(1).hardwareClock.wallOffset += 60_000;
  await expectFinding('clock-skew', [1], 'time synchronization', 'ok');
  scenario.node(1).hardwareClock.wallOffset -= 60_000;
  await expectResolved();
});

it('a balancer that is paused and off', async () => {
  await open({ balanceMs: 0 });
  await scenario.administer((admin) => admin.balance('pause', TIMEOUT_MS));
  await expectFinding('balancer-paused', [], '`rkv balance resume`', 'ok');
  await scenario.administer((admin) => admin.balance('resume', TIMEOUT_MS));
  await expectFinding('balancer-off', [], '`rkv config set balanceMs 5s`', 'ok');
  await configure({ balanceMs: '5s' });
  await expectResolved();
});

it('a held version', async () => {
  simulateNextRelease();
  await open({ holdClusterVersion: true });
  for (const { id, deps } of scenario.cluster.nodes) {
    await expectFinding('version-held', [1, 2, 3].slice(id - 1), 'without `--hold-cluster', 'ok');
    expect(await kinds()).toEqual(['version-held']);
    scenario.kill(id);
    Object.assign(deps.options, { holdClusterVersion: false });
    await scenario.start(id);
  }
  await expectResolved();
});

it('an online restore, whose checkpoint is on another node', async () => {
  await open({ shards: 4, balanceMs: 0 });
  await scenario.makeLeader(1);
  await scenario.execute({ ...command('set', RESTORE_PROGRESS_KEY, '{}'), database: 5 });
  await expectFinding('partly-restored', [], 'run it again', 'degraded');
});

it('tells a dead importer from one that copies or lags', async () => {
  await open();
  const request = { backupId: IMPORT_BACKUP_ID, revision: 0, wallOffsetMs: 0 };
  const { id } = await scenario.administer(({ restore }) => restore.start(request, TIMEOUT_MS));
  const pollFor = async (ms: number) => {
    for (let left = ms; left > 0; left -= 1000) {
      await scenario.administer(() =>
        scenario.node(1).running!.grpc!.admin.restore.get(TIMEOUT_MS),
      );
      await scenario.advance(1000);
    }
    return kinds();
  };
  expect(await pollFor(70_000)).toEqual(['importing']);
  await scenario.advance(SETTLE_MS);
  await expectFinding('importer-stopped', [], '`rkv migrate follow --from URL` again', 'degraded');

  const appliedUntil = scenario.node(1).running!.raftStore!.clusterClock.now();
  const header = importHeader(id, null, {
    phase: 'following',
    appliedUntil,
  } as unknown as Checkpoint);
  await scenario.execute(encodeExec({ watched: [], commands: [header] }, 0));
  expect(await pollFor(30_000)).toEqual(['importing']);
  expect(await pollFor(40_000)).toEqual(['import-behind']);
  await scenario.administer(({ restore }) => restore.abort(TIMEOUT_MS, id));
  await expectResolved();
});
