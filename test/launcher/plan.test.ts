/** What a second `up` may say of a cluster that is recorded. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { RkvError } from '../../src/common/errors.js';
import { identifyProcess } from '../../src/common/lockfile.js';
import { initialRecord, planCluster, portLayouts } from '../../src/launcher/plan.js';
import { bind, consecutivePorts } from '../../src/launcher/ports.js';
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

/** The record of a cluster that was started once with these words. */
async function born(text: string | null, flags: SpecFlags = {}): Promise<ClusterRecord> {
  return { ...initialRecord(await plan(text, flags, null)), bootstrapped: true };
}

describe('a recorded cluster', () => {
  it('with nodes that came and went is known by their number, or by a list of just these', async () => {
    const { nodes, ...record } = await born(null, { nodes: 4 });
    const now = { ...record, nodes: nodes.filter(({ id }) => id !== 2) };
    expect((await plan(null, { nodes: 3 }, now)).nodes.map(({ id }) => id)).toEqual([1, 3, 4]);
    await plan('nodes: 3\n', {}, now);
    await plan('nodes:\n  - {id: 4}\n  - {id: 1}\n  - {id: 3}\n', {}, now);
    await expect(plan(null, { nodes: 4 }, now)).rejects.toThrow('has nodes 3, not 4');
    const others = 'nodes:\n  - {id: 1}\n  - {id: 2}\n  - {id: 3}\n';
    await expect(plan(others, {}, now)).rejects.toThrow('has nodes 1 3 4, not 1 2 3');
  });

  it('with more replicas than a new one has nodes is known by their number', async () => {
    const record = await born(null, { nodes: 5, replicas: 5 });
    expect((await plan(null, { replicas: 5 }, record)).nodes).toHaveLength(5);
    const usual = await born(null, { nodes: 5 });
    await expect(plan(null, { replicas: 5 }, usual)).rejects.toThrow('has replicas 3, not 5');
    await expect(plan(null, { replicas: 5 }, null)).rejects.toThrow('there are 3');
  });

  it('gets the labels of a file that lists its nodes', async () => {
    const record = await born('nodes:\n  - {id: 1, labels: {zone: a}}\n  - {id: 2}\n');
    const labelsOf = async (text: string | null) =>
      (await plan(text, {}, record)).nodes.map(({ labels }) => labels);
    expect(await labelsOf(null)).toEqual([{ zone: 'a' }, {}]);
    expect(await labelsOf('nodes: 2\n')).toEqual([{ zone: 'a' }, {}]);
    const other = 'nodes:\n  - {id: 1}\n  - {id: 2, labels: {zone: b}}\n';
    expect(await labelsOf(other)).toEqual([{}, { zone: 'b' }]);
  });

  it.each<[string, SpecFlags, string]>([
    ['more nodes', { nodes: 5 }, 'rkv node add --cluster default'],
    ['fewer nodes', { nodes: 3 }, 'rkv node remove 4 --cluster default'],
    ['more shards', { shards: 8 }, 'rkv shard split ID --cluster default'],
    ['fewer shards', { shards: 2 }, 'rkv shard merge INTO FROM --cluster default'],
  ])('that is asked for %s: the command that does it', async (_, flags, command) => {
    const record = await born(null, { nodes: 4 });
    const hint = `rkv cluster up -d --name default && ${command}`;
    await expect(plan(null, flags, record)).rejects.toMatchObject({ details: { hint } });
    const running = { ...record, supervisor: identifyProcess(process.pid) };
    await expect(plan(null, flags, running)).rejects.toMatchObject({ details: { hint: command } });
  });

  it('that is asked for fewer nodes than replicas: that it has to be a new one', async () => {
    const hint = expect.stringMatching(
      'each shard is kept 3 times: a smaller cluster is a new one',
    );
    for (const nodes of [1, 2]) {
      await expect(plan(null, { nodes }, await born(null))).rejects.toMatchObject({
        details: { hint },
      });
    }
  });

  it.each<[SpecFlags, boolean]>([
    [{ engine: 'memory' }, true],
    [{ replicas: 1 }, true],
    [{ basePort: 8000 }, false],
  ])('speaks of giving the data up only where nothing else helps: %o', async (flags, wipes) => {
    const record = await born(null);
    const error = await plan(null, flags, record).catch((thrown: RkvError) => thrown);
    expect(error).toMatchObject({ code: 'CONFLICT' });
    expect((error as RkvError).details.hint?.includes('--wipe')).toBe(wipes);
  });

  it('keeps its data directories', async () => {
    const text = 'nodes:\n  - {id: 1, dataDir: /d}\n  - {id: 2}\n';
    const record = await born(text, { dataDir: '/all' });
    await plan(text, {}, record);
    await plan(text, { dataDir: '/all' }, record);
    const refusal = { code: 'CONFLICT', exitCode: 7 };
    await expect(plan(text, { dataDir: '/new' }, record)).rejects.toMatchObject({
      ...refusal,
      message:
        "node 2 of cluster 'default' has the data directory /all/node-2, not /new/node-2; " +
        'up moves no node',
    });
    await expect(plan(text.replace('/d', '/e'), {}, record)).rejects.toMatchObject(refusal);
    const plain = await born(null, { nodes: 1 });
    await expect(plan(null, { dataDir: '/new' }, plain)).rejects.toMatchObject(refusal);
  });

  it('keeps its ports, those of single nodes beside a common base', async () => {
    const text = 'basePort: 8000\nnodes:\n  - {id: 1, ports: 9000}\n  - {id: 2}\n';
    const found = await born(text);
    const nodes = found.nodes.map((node) => ({
      ...node,
      ports: consecutivePorts(node.id === 1 ? 9000 : 8020),
    }));
    const record = { ...found, nodes };
    await plan(text, {}, record);
    await plan(text.replace('9000', 'auto'), {}, record);
    await expect(plan(text.replace('8000', '8100'), {}, record)).rejects.toThrow('not 8100');
    await expect(plan(text.replace('9000', '9100'), {}, record)).rejects.toMatchObject({
      code: 'CONFLICT',
      message: expect.stringContaining('9000 9001 9002 9003 9004, not 9100 9101'),
    });
  });
});

it.each([
  ['alone', '', 'fixed'],
  ['beside those of the system', '  - {id: 2, ports: auto}\n', 'system'],
  ['beside counted ones', '  - {id: 2}\n', 'search'],
])('ports that a file names %s are not tried again when one is taken', async (_, others, kind) => {
  const server = await bind(0);
  if (server === null) throw new Error('no port is free');
  const { port } = server.address() as { port: number };
  const found = await plan(`name: x\nnodes:\n  - {id: 1, ports: ${port - 1}}\n${others}`, {}, null);
  expect(found.ports.kind).toBe(kind);
  await expect(portLayouts(found).next()).rejects.toMatchObject({
    exitCode: 7,
    message: `node 1: port ${port} is taken`,
  });
  server.close();
});
