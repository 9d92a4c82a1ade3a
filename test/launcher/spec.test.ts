/** Loading and validating the cluster spec. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { homedir, tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { recordPath } from '../../src/launcher/record.js';
import { loadClusterSpec, type SpecFlags } from '../../src/launcher/spec.js';

let dir: string;
beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-spec-'));
});
afterAll(() => rm(dir, { recursive: true }));

const load = async (text: string | null, flags: SpecFlags = {}, env = {}) => {
  const file = join(dir, 'cluster.yaml');
  if (text !== null) await writeFile(file, text);
  return loadClusterSpec({ file: text === null ? undefined : file, env, flags });
};

describe('cluster spec', () => {
  it('defaults to three nodes, an automatic shard count and three replicas', async () => {
    const spec = await load(null);
    expect(spec).toMatchObject({
      name: 'default',
      basePort: null,
      explicitNodes: false,
      notes: [],
    });
    expect(spec.nodes.map(({ id }) => id)).toEqual([1, 2, 3]);
    expect(spec.options).toMatchObject({ shards: 'auto', replicas: 3, engine: 'level' });
    expect(spec.explicitOptions).toEqual([]);
  });

  it('takes file < environment < flag', async () => {
    const text = 'name: x\nnodes: 5\nshards: 8\nreplicas: 5\noptions:\n  electionMs: 2s\n';
    const spec = await load(text, { name: 'y', replicas: 1 }, { RKV_SHARDS: '16' });
    expect(spec.name).toBe('y');
    expect(spec.nodes).toHaveLength(5);
    expect(spec.options).toMatchObject({ shards: 16, replicas: 1, electionMs: 2000 });
  });

  it('takes its name from the flag, else the variable, else the file', async () => {
    const env = { RKV_CLUSTER: 'y' };
    expect((await load('name: x\n', { name: 'z' }, env)).name).toBe('z');
    expect((await load('name: x\n', {}, env)).name).toBe('y');
    expect((await load('name: x\n', {}, { RKV_CLUSTER: '' })).name).toBe('x');
  });

  it('resolves file options against the working directory', async () => {
    const { options } = await load(null, {}, { RKV_ADMIN_PASSWORD_FILE: 'password' });
    expect(options.adminPasswordFile).toBe(`${process.cwd()}/password`);
  });

  it("resolves the file's paths against it", async () => {
    const nodes = 'nodes: [{dataDir: 007}, {dataDir: ~/b}, {id: "7", ports: "9000"}]\n';
    expect(await load(`${nodes}dataDir: all\noptions: {adminPasswordFile: pw}`)).toMatchObject({
      dataDir: join(dir, 'all'),
      options: { adminPasswordFile: join(dir, 'pw') },
      nodes: [
        { dataDir: join(dir, '007') },
        { dataDir: join(homedir(), 'b') },
        { id: 7, ports: { grpc: 9000 } },
      ],
    });
    expect((await load('nodes: "1"')).nodes).toHaveLength(1);
  });

  it('keeps a name as typed, unless that would leave a cluster behind', async () => {
    const env = { RKV_HOME: join(dir, 'home') };
    expect((await load('name: 007', {}, env)).name).toBe('007');
    const record = recordPath(env.RKV_HOME, '7');
    await mkdir(dirname(record), { recursive: true });
    await writeFile(record, '');
    await expect(load('name: 007', {}, env)).rejects.toThrow(/'007'.*'7', which exists/);
    expect((await load("name: '007'", {}, env)).name).toBe('007');
  });

  it('ignores variables that belong to one node', async () => {
    const env = { RKV_NODE_ID: '7', RKV_DATA_DIR: '/x', RKV_LISTEN_GRPC: 'nonsense' };
    const spec = await load(null, {}, env);
    expect(spec.options).toMatchObject({ nodeId: 1, dataDir: './data' });
  });

  it('reads nodes with labels, ports and directories', async () => {
    const spec = await load(
      'nodes:\n  - {id: 4, labels: {zone: a}, ports: auto}\n' +
        '  - {id: 5, ports: 9000}\n  - {id: 6, ports: {grpc: 9100, peer: 9200}, dataDir: /d}\n',
    );
    expect(spec.nodes).toEqual([
      { id: 4, labels: { zone: 'a' }, ports: 'auto', dataDir: null },
      {
        id: 5,
        labels: {},
        ports: {
          grpc: 9000,
          redis: 9001,
          http: 9002,
          peer: 9003,
          redisCluster: 9004,
          sentinel: 9005,
        },
        dataDir: null,
      },
      {
        id: 6,
        labels: {},
        ports: {
          grpc: 9100,
          redis: 9101,
          http: 9102,
          peer: 9200,
          redisCluster: 9104,
          sentinel: 9105,
        },
        dataDir: resolve('/d'),
      },
    ]);
  });

  it.each([
    [1, 0],
    [2, 1],
    [3, 0],
    [4, 0],
    [5, 0],
  ])('%d nodes default to three replicas, with %d warnings', async (nodes, notes) => {
    const spec = await load(null, { nodes });
    expect(spec.options.replicas).toBe(3);
    expect(spec.notes).toHaveLength(notes);
  });

  it('warns that two nodes are not fault tolerant', async () => {
    const [note] = (await load(null, { nodes: 2 })).notes;
    expect(note).toBe(
      '2 nodes: using replication factor 1, so a shard is unavailable while its node is down. Use three nodes to tolerate one failure.',
    );
  });
});

describe('invalid specs', () => {
  it.each<[string, string | null, SpecFlags, number, string]>([
    ['an unknown key', 'node: 3\n', {}, 2, ":1: unknown key 'node'; did you mean 'nodes'?"],
    [
      'an unknown option',
      'options:\n  election: 3\n',
      {},
      2,
      ":2: unknown key 'election'; did you mean",
    ],
    [
      'a per-node option',
      'options:\n  nodeId: 3\n',
      {},
      2,
      ':2: nodeId is set by rkv for each node',
    ],
    ['a wrong option', 'options:\n  electionMs: x\n', {}, 2, ':2: electionMs must be a duration'],
    ['an unknown node key', 'nodes:\n  - {id: 1, zone: a}\n', {}, 2, ":2: unknown key 'zone'"],
    ['a node twice', 'nodes:\n  - {id: 1}\n  - {id: 1}\n', {}, 2, ':3: node IDs must be unique'],
    [
      'a port twice',
      'nodes:\n  - ports: 80\n  - ports: 84\n',
      {},
      2,
      ':3: port 84 is listed twice',
    ],
    ['a wrong label', 'nodes:\n  - {labels: {zone: "a b"}}\n', {}, 2, "invalid label 'a b'"],
    ['an empty label', 'nodes:\n  - id: 1\n    labels:\n      zone:\n', {}, 2, ":4: 'zone' needs"],
    ['a list as label', 'nodes:\n  - {labels: {zone: [a]}}\n', {}, 2, ":2: 'zone' needs one value"],
    ['an empty directory', 'dataDir:\n', {}, 2, ':1: dataDir must be a non-empty string'],
    ['an empty --data-dir', null, { dataDir: '' }, 2, '--data-dir is empty'],
    ['no YAML', 'nodes: [1\n', {}, 2, 'cluster.yaml:2:'],
    ['nodes as text', 'nodes: three\n', {}, 2, ':1: nodes must be a number or a list'],
    [
      'a count that contradicts the list',
      'nodes:\n  - {id: 1}\n',
      { nodes: 2 },
      2,
      'the file lists 1 nodes',
    ],
    ['no nodes', null, { nodes: 0 }, 2, 'nodes must be an integer from 1 to 99, not 0'],
    ['an even factor', null, { replicas: 2 }, 2, 'replicas is odd'],
    [
      'more replicas than nodes',
      null,
      { nodes: 3, replicas: 5 },
      7,
      'replication factor 5 exceeds',
    ],
    ['too many nodes for a base', null, { nodes: 10 }, 2, 'a base port supports at most 9 nodes'],
    ['ports', null, { ports: 'many' }, 2, "--ports must be 'auto'"],
    ['ports and base', null, { ports: 'auto', basePort: 7500 }, 2, 'cannot be combined'],
    ['a base port', null, { basePort: 80 }, 2, 'the base port must be from 1024'],
    ['a name', null, { name: '../x' }, 2, "invalid cluster name '../x'"],
    ['an engine', null, { engine: 'rocks' }, 2, 'engine must be one of level, memory'],
  ])('%s', async (_, text, flags, exitCode, message) => {
    const error = (await load(text, flags).catch((thrown: unknown) => thrown)) as Error;
    expect(error).toMatchObject({ name: 'RkvError', exitCode });
    expect(error.message).toContain(message);
  });

  it('allows ten nodes with ephemeral ports', async () => {
    expect((await load(null, { nodes: 10, ports: 'auto' })).nodes).toHaveLength(10);
  });
});
