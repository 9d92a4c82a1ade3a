/** Reconciling a spec with an existing cluster. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { RkvError } from '../../src/common/errors.js';
import { identifyProcess } from '../../src/common/platform.js';
import { planCluster, portLayouts } from '../../src/launcher/plan.js';
import { bind, consecutivePorts, portsForNode } from '../../src/launcher/ports.js';
import type { ClusterRecord } from '../../src/launcher/record.js';
import { loadClusterSpec, type SpecFlags } from '../../src/launcher/spec.js';

let home: string;
beforeAll(async () => {
  home = await mkdtemp(join(tmpdir(), 'rkv-plan-'));
});
afterAll(() => rm(home, { recursive: true }));

async function plan(text: string | null, flags: SpecFlags, record: ClusterRecord | null) {
  const file = join(home, 'cluster.yaml');
  if (text !== null) await writeFile(file, text);
  const spec = await loadClusterSpec({ file: text === null ? undefined : file, env: {}, flags });
  return planCluster(spec, record, { home, waitMs: 0 });
}

/** Returns the record of a cluster that was bootstrapped with this file and these flags. */
async function existingCluster(text: string | null, flags: SpecFlags = {}): Promise<ClusterRecord> {
  const { record } = await plan(text, flags, null);
  const nodes = record.nodes.map((node) => ({ ...node, ports: portsForNode(7400, node.id) }));
  return { ...record, nodes, bootstrapped: true };
}

it('refuses a leader zone that no node is in', async () => {
  const file = (zone: string) =>
    `nodes: [{id: 1, labels: {zone: a}}]\noptions: {leaderZone: ${zone}}\n`;
  await plan(file('a'), {}, null);
  await expect(plan(file('b'), {}, null)).rejects.toThrow('zone=b');
});

describe('an existing cluster', () => {
  it('with gaps in its node IDs matches the node count or the exact list', async () => {
    const { nodes, ...record } = await existingCluster(null, { nodes: 4 });
    const current = { ...record, nodes: nodes.filter(({ id }) => id !== 2) };
    expect((await plan(null, { nodes: 3 }, current)).record.nodes.map(({ id }) => id)).toEqual([
      1, 3, 4,
    ]);
    await plan('nodes: 3\n', {}, current);
    await plan('nodes:\n  - {id: 4}\n  - {id: 1}\n  - {id: 3}\n', {}, current);
    await expect(plan(null, { nodes: 4 }, current)).rejects.toThrow('nodes = 3 (you asked for 4)');
    const others = 'nodes:\n  - {id: 1}\n  - {id: 2}\n  - {id: 3}\n';
    await expect(plan(others, {}, current)).rejects.toThrow('nodes = 1 3 4 (you asked for 1 2 3)');
  });

  it('validates --replicas against its own size, not the default size', async () => {
    const record = await existingCluster(null, { nodes: 5, replicas: 5 });
    expect((await plan(null, { replicas: 5 }, record)).record.nodes).toHaveLength(5);
    const usual = await existingCluster(null, { nodes: 5 });
    await expect(plan(null, { replicas: 5 }, usual)).rejects.toThrow(
      'replicas = 3 (you asked for 5)',
    );
    await expect(plan(null, { replicas: 5 }, null)).rejects.toThrow('exceeds the node count (3)');
  });

  it('gets the labels of a file that lists its nodes', async () => {
    const record = await existingCluster('nodes:\n  - {id: 1, labels: {zone: a}}\n  - {id: 2}\n');
    const plannedLabels = async (text: string | null) =>
      (await plan(text, {}, record)).record.nodes.map(({ labels }) => labels);
    expect(await plannedLabels(null)).toEqual([{ zone: 'a' }, {}]);
    expect(await plannedLabels('nodes: 2\n')).toEqual([{ zone: 'a' }, {}]);
    const other = 'nodes:\n  - {id: 1}\n  - {id: 2, labels: {zone: b}}\n';
    expect(await plannedLabels(other)).toEqual([{}, { zone: 'b' }]);
  });

  it.each<[string, SpecFlags, string]>([
    ['more nodes', { nodes: 5 }, 'rkv node add --cluster default'],
    ['fewer nodes', { nodes: 3 }, 'rkv node remove 4 --cluster default'],
    ['more shards', { shards: 8 }, 'rkv shard split 8 --cluster default'],
    ['fewer shards', { shards: 1 }, 'rkv shard merge INTO FROM --cluster default'],
  ])('suggests the right command when asked for %s', async (_, flags, command) => {
    const record = await existingCluster(null, { nodes: 4, shards: 2 });
    const hint = `rkv cluster up -d --name default && ${command}`;
    await expect(plan(null, flags, record)).rejects.toMatchObject({ details: { hint } });
    const running = { ...record, supervisor: identifyProcess(process.pid) };
    await expect(plan(null, flags, running)).rejects.toMatchObject({ details: { hint: command } });
  });

  it('keeps its immutable shard option when asked for an equivalent one', async () => {
    expect((await plan(null, { shards: 1 }, await existingCluster(null))).record.options).toEqual(
      {},
    );
    const sharded = await existingCluster(null, { shards: 4 });
    expect((await plan('shards: auto\n', {}, sharded)).record.options).toEqual({ shards: 4 });
  });

  it('suggests a new cluster when asked for fewer nodes than replicas', async () => {
    const hint = expect.stringMatching('another --name for a new cluster; this one needs 3 nodes');
    for (const nodes of [1, 2]) {
      await expect(plan(null, { nodes }, await existingCluster(null))).rejects.toMatchObject({
        details: { hint },
      });
    }
  });

  it.each<[SpecFlags, boolean]>([
    [{ engine: 'memory' }, true],
    [{ replicas: 1 }, true],
    [{ basePort: 8000 }, false],
  ])('suggests --wipe only as a last resort: %o', async (flags, wipes) => {
    const record = await existingCluster(null);
    const error = await plan(null, flags, record).catch((thrown: RkvError) => thrown);
    expect(error).toMatchObject({ code: 'CONFLICT' });
    expect((error as RkvError).details.hint?.includes('--wipe')).toBe(wipes);
  });

  it('keeps its data directories', async () => {
    const text = 'nodes:\n  - {id: 1, dataDir: /d}\n  - {id: 2}\n';
    const record = await existingCluster(text, { dataDir: '/all' });
    await plan(text, {}, record);
    await plan(text, { dataDir: '/all' }, record);
    const conflict = { code: 'CONFLICT', exitCode: 7 };
    await expect(plan(text, { dataDir: '/new' }, record)).rejects.toMatchObject({
      ...conflict,
      message: `node 2 of cluster 'default' uses data directory ${resolve('/all/node-2')} (you asked for ${resolve('/new/node-2')}); cluster up cannot move a node`,
    });
    await expect(plan(text.replace('/d', '/e'), {}, record)).rejects.toMatchObject(conflict);
    const plain = await existingCluster(null, { nodes: 1 });
    await expect(plan(null, { dataDir: '/new' }, plain)).rejects.toMatchObject(conflict);
  });

  it('keeps its base port and per-node ports', async () => {
    const text = 'basePort: 8000\nnodes:\n  - {id: 1, ports: 9000}\n  - {id: 2}\n';
    const found = await existingCluster(text);
    const nodes = found.nodes.map((node) => ({
      ...node,
      ports: consecutivePorts(node.id === 1 ? 9000 : 8020),
    }));
    const record = { ...found, nodes };
    await plan(text, {}, record);
    await plan(text.replace('9000', 'auto'), {}, record);
    await expect(plan(text.replace('8000', '8100'), {}, record)).rejects.toThrow(
      'you asked for 8100',
    );
    await expect(plan(text.replace('9000', '9100'), {}, record)).rejects.toMatchObject({
      code: 'CONFLICT',
      message: expect.stringContaining('9000 9001 9002 9003 9004 9005 (you asked for 9100 9101'),
    });
  });
});

it.each([
  ['alone', '', []],
  ['mixed with ephemeral ports', '  - {id: 2, ports: auto}\n', ['auto']],
  ['mixed with base-derived ports', '  - {id: 2}\n', [null]],
])('an explicit port that is in use fails without retries (%s)', async (_, others, otherPorts) => {
  const server = await bind(0);
  if (server === null) throw new Error('no port is free');
  const { port } = server.address() as { port: number };
  // It must be the node's first port, since its neighbors may be in use as well.
  const found = await plan(`name: x\nnodes:\n  - {id: 1, ports: ${port}}\n${others}`, {}, null);
  expect(found.ports).toEqual([consecutivePorts(port), ...otherPorts]);
  await expect(portLayouts(found).next()).rejects.toMatchObject({
    exitCode: 7,
    message: `node 1: port ${port} is already in use; free it or choose another port`,
  });
  server.close();
});
