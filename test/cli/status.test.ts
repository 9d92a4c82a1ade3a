/** Output and exit codes of the status, health, shard and node commands. */
import type { Command } from '@oclif/core';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import Health from '../../commands/health.js';
import NodeList from '../../commands/node/list.js';
import ShardList from '../../commands/shard/list.js';
import ShardTransfer from '../../commands/shard/transfer.js';
import Status from '../../commands/status.js';
import type { ClusterStatus, NodeStatus, ShardStatus } from '../../src/api/status.js';
import { RkvError } from '../../src/common/errors.js';
import { type FakeNode, startFakeNode } from '../client/support/fake-node.js';
import { runCommand } from './support/run.js';

const shard = (id: number, overrides: Partial<ShardStatus> = {}): ShardStatus => ({
  id,
  slots: id === 0 ? [0, 0] : [(id - 1) * 4096, id * 4096 - 1],
  rangeEpoch: 1,
  membersEpoch: 1,
  state: 'serving',
  leader: 1,
  term: 3,
  commit: 120,
  applied: 119,
  keys: 10,
  bytes: 2048,
  readsPerSecond: id,
  writesPerSecond: 0,
  members: [
    {
      node: 1,
      replica: 1,
      role: 'voter',
      state: 'replicate',
      match: 120,
      applied: 119,
      lag: 1,
      digest: { index: 100, value: 'ab' },
    },
  ],
  ...overrides,
});

const status = (overrides: Partial<ShardStatus> = {}): ClusterStatus => ({
  cluster: { name: 'default', id: 'c1', version: 1, health: 'ok', nextNode: 4 },
  meta: shard(0),
  nodes: [
    {
      id: 1,
      state: 'up',
      addresses: {
        grpc: '127.0.0.1:7410',
        redis: '127.0.0.1:7411',
        http: '127.0.0.1:7412',
        peer: '127.0.0.1:7413',
        redisCluster: null,
        sentinel: null,
      },
      labels: {},
      leaders: 3,
      replicas: 3,
      version: '0.1.0',
      pid: 7,
      uptimeMs: 61_000,
      cpuPercent: 12,
      availableBytes: 2 ** 35,
    },
  ],
  shards: [shard(1), shard(2, overrides)],
});

let node: FakeNode;

beforeAll(async () => {
  node = await startFakeNode();
});

afterAll(() => node.close());
beforeEach(() => node.setStatus(status()));

const run = (command: typeof Command, ...argv: string[]) =>
  runCommand(command, ['--endpoints', node.address, ...argv]);

describe('status', () => {
  it('prints one line of JSON when piped', async () => {
    const result = await run(Status);
    expect(result).toEqual({ stdout: `${JSON.stringify(status())}\n`, stderr: '', code: 0 });
    expect((await run(Status, '-o', 'json')).stdout).toBe(result.stdout);
  });

  it('shows cordons and pins', async () => {
    const pinned = status({ pinnedTo: 3 });
    node.setStatus({ ...pinned, nodes: [{ ...pinned.nodes[0]!, cordoned: true }] });
    const { stdout, code } = await run(Status, '-o', 'table');
    expect(code).toBe(0);
    expect(stdout).toMatch(/^1 +up,cordoned /m);
    expect(stdout).toMatch(/LEADER +PINNED TO.*8191 +serving +1 +3 /s);
  });

  it('prints tables with -o table', async () => {
    const { stdout, code } = await run(Status, '-o', 'table');
    expect(code).toBe(0);
    expect(stdout).toMatchInlineSnapshot(`
      "cluster default (c1), version 1: ok

      NODE  STATE  HOST       CPU  FREE DISK  LEADERS  REPLICAS  UPTIME  VERSION
      1     up     127.0.0.1  12%  32.0 GiB   3        3         1m1s    0.1.0

      SHARD  SLOTS      STATE    LEADER  LAG  KEYS  SIZE     READS/S  WRITES/S  NODES  MISSING
      meta   -          serving  1       1    10    2.0 KiB  0        0         1      -
      1      0-4095     serving  1       1    10    2.0 KiB  1        0         1      -
      2      4096-8191  serving  1       1    10    2.0 KiB  2        0         1      -
      "
    `);
  });

  it('adds ports, terms and log indexes with --wide', async () => {
    const raftCells = / serving +1 +3 +120 +119 +1 /;
    const { stdout } = await run(Status, '-o', 'table', '--wide');
    expect(stdout).toMatch(/ 7410 +7411 +7412 +7413 +12% /);
    expect(stdout).toMatch(raftCells);
    expect((await run(ShardList, '-o', 'table', '--wide')).stdout).toMatch(raftCells);
  });

  it.each([
    ['none', 0],
    ['3d2h ago', Date.now() - 74 * 3_600_000],
  ])('shows the last backup as %s', async (text, lastBackupAt) => {
    node.setStatus({ ...status(), cluster: { ...status().cluster, lastBackupAt } });
    expect((await run(Status, '-o', 'table')).stdout).toContain(`\nlast backup: ${text}\n`);
  });

  it.each([
    ['none yet (archiver running)', { running: true }],
    ['0s ago (archiver running)', { running: true, lastPointAgeMs: 0 }],
    ['1m5s ago (archiver stopped)', { running: false, lastPointAgeMs: 65_000 }],
  ])('shows the last restorable point as %s', async (text, state) => {
    const archive = { startedAt: 1, ...state };
    node.setStatus({ ...status(), cluster: { ...status().cluster, archive } });
    expect((await run(Status, '-o', 'table')).stdout).toContain(`restorable point: ${text}\n`);
    expect(JSON.parse((await run(Status, '-o', 'json')).stdout).cluster.archive).toEqual(archive);
  });

  it('names missing replicas, and shows no figures for them', async () => {
    const live = shard(1).members[0]!;
    const down = { ...live, node: 2, state: 'down', applied: 0, lag: 120 } as const;
    const shards = [
      shard(1, { members: [live, down] }),
      shard(2, { state: 'no-leader', leader: null, keys: 0, members: [down] }),
    ];
    node.setStatus({ ...status(), shards });
    expect((await run(ShardList, '-o', 'table')).stdout).toMatchInlineSnapshot(`
      "SHARD  SLOTS      STATE      LEADER  LAG  KEYS  SIZE     READS/S  WRITES/S  NODES  MISSING
      1      0-4095     serving    1       1    10    2.0 KiB  1        0         1 2    2
      2      4096-8191  no-leader  -       -    -     -        -        -         2      2
      "
    `);
  });

  it('ends with the findings, and escapes the name of a hot key', async () => {
    const hotKey = { key: 'a\nb', database: 2, requestsPerSecond: 900 };
    const findings = [
      { kind: 'hot-key', nodes: [1], summary: 'Busy.', remedy: 'Cache it.', hotKey },
    ] as const;
    node.setStatus({ ...status(), findings });
    const { stdout, code } = await run(Status, '-o', 'table');
    expect(stdout).toMatch(/\n\nhot-key: Busy.\n {2}Key: .*b.* \(database 2\)\n {2}Cache it.\n$/);
    expect(code).toBe(0);
    expect(JSON.parse((await run(Status)).stdout).findings).toEqual(findings);
  });

  it.each([
    ['Run `rkv node remove 2`.', 'Run `rkv node remove 2 FLAGS`.'],
    ['`rkv slowlog`, or `rkv migrate abort`', '`rkv slowlog FLAGS`, or `rkv migrate abort FLAGS`'],
    ['Run `rkv recover plan DIR`.', 'Run `rkv recover plan DIR`.'],
    ['Ask `rkv status --endpoints HOST:GRPC`.', 'Ask `rkv status --endpoints HOST:GRPC`.'],
    ['Run `rkv backup verify LOCATION`.', 'Run `rkv backup verify LOCATION`.'],
    ['Run `rkv backup list LOCATION`.', 'Run `rkv backup list LOCATION`.'],
  ])('aims the advice %j at the same cluster', async (remedy, expected) => {
    const findings = [{ kind: 'node-down', nodes: [2], summary: 'Down.', remedy }] as const;
    node.setStatus({ ...status(), findings });
    const { stdout } = await run(Status, '-o', 'table');
    expect(stdout).toContain(`  ${expected.replaceAll('FLAGS', `--endpoints ${node.address}`)}\n`);
    expect(JSON.parse((await run(Status)).stdout).findings).toEqual(findings);
  });

  it('shows the full address of a listener on a different host', async () => {
    const base = status();
    const [entry] = base.nodes as [NodeStatus];
    const addresses = { ...entry.addresses, redis: null, peer: '10.0.0.1:7413' };
    node.setStatus({ ...base, nodes: [{ ...entry, addresses }] });
    const { stdout } = await run(NodeList, '-o', 'table');
    expect(stdout.split('\n')[1]).toMatch(/^1 +up +127\.0\.0\.1 +7410 +- +7412 +10\.0\.0\.1:7413 /);
  });

  it('shows why the cluster is degraded, if known', async () => {
    const [member] = shard(2).members;
    const base = status({ members: [{ ...member, state: 'snapshot' } as never] });
    const degraded = { ...base, cluster: { ...base.cluster, health: 'degraded' as const } };
    node.setStatus(degraded);
    const { stdout } = await run(Status, '-o', 'table');
    expect(stdout).toContain('version 1: degraded, replica catching up: shard 2\n');
    node.setStatus({ ...degraded, shards: [] });
    expect((await run(Status, '-o', 'table')).stdout).toContain('version 1: degraded\n');
  });

  it('exits with 5 when a shard has no leader', async () => {
    node.setStatus(status({ state: 'no-leader', leader: null }));
    expect((await run(Status)).code).toBe(5);
    expect((await run(Status, '-o', 'table')).stdout).toContain('ok, no leader: shard 2');
  });
});

describe('health --wait', () => {
  it('succeeds only once every voter has applied the committed entries', async () => {
    expect(await run(Health, '--wait', '300ms')).toMatchObject({
      stdout: 'degraded: catching up: node 1\n',
      code: 5,
    });
    const waiting = run(Health, '--wait', '1m');
    node.setStatus({ ...status(), meta: shard(0, { commit: 119 }), shards: [] });
    expect(await waiting).toMatchObject({ stdout: 'ok\n', code: 0 });
  });

  it('names a slow node, but does not wait for it to recover', async () => {
    const { cluster, nodes } = status();
    node.setStatus({
      cluster: { ...cluster, health: 'degraded' },
      nodes: [{ ...nodes[0]!, slow: { cause: 'disk', delayMs: 200, peerDelayMs: 1 } }],
      meta: shard(0, { commit: 119 }),
      shards: [],
    });
    expect(await run(Health, '--wait', '10s')).toMatchObject({
      stdout: 'degraded: slow: node 1 (disk)\n',
      code: 0,
    });
  });

  it('reports a node that stays unreachable', async () => {
    const result = await runCommand(Health, ['--endpoints', '127.0.0.1:1', '--wait', '300ms']);
    expect(result).toMatchObject({ stdout: expect.stringContaining('refused'), code: 5 });
  });
});

describe('health', () => {
  it('is ok when a write and a read went through every shard', async () => {
    expect(await run(Health)).toEqual({ stdout: 'ok\n', stderr: '', code: 0 });
    expect((await run(Health, '--json')).stdout).toBe('{"health":"ok","reason":null}\n');
  });

  it('exits with 5 and the reason when a shard has no leader', async () => {
    node.setStatus(status({ state: 'no-leader', leader: null }));
    expect(await run(Health)).toMatchObject({
      stdout: 'unavailable: no leader: shard 2\n',
      code: 5,
    });
  });

  it.each([
    ['OUTCOME_UNKNOWN', 'shard 2 did not acknowledge a write'],
    ['NO_LEADER', 'an election'],
  ] as const)('exits with 5 when the probe fails with %s', async (code, reason) => {
    node.failProbes(new RkvError(code, 'an election', { shard: 2 }));
    const result = await run(Health);
    node.failProbes(null);
    expect(result).toEqual({ stdout: `unavailable: ${reason}\n`, stderr: '', code: 5 });
  });

  it('reports a down node as degraded and exits with 0', async () => {
    const base = status();
    node.setStatus({
      ...base,
      cluster: { ...base.cluster, health: 'degraded' },
      nodes: base.nodes.map((entry) => ({ ...entry, state: 'down' })),
    });
    expect(await run(Health)).toMatchObject({ stdout: 'degraded: down: node 1\n', code: 0 });
  });
});

describe('a node whose disk is nearly full', () => {
  const fullStatus = (overrides: Partial<ShardStatus> = {}): ClusterStatus => {
    const base = status(overrides);
    const nearlyFull = { freeBytes: 90 * 1024 ** 2, reserveBytes: 256 * 1024 ** 2 };
    return {
      ...base,
      cluster: { ...base.cluster, health: 'degraded' },
      nodes: base.nodes.map((entry) => ({ ...entry, nearlyFull })),
    };
  };
  const warning = 'disk nearly full: node 1 (90.0 MiB free)';

  it('is reported with its free space, with exit code 0', async () => {
    node.setStatus(fullStatus());
    expect(await run(Health)).toMatchObject({ stdout: `degraded: ${warning}\n`, code: 0 });
    const { stdout, code } = await run(Status, '-o', 'table');
    expect([code, stdout.split('\n')[0]]).toEqual([
      0,
      `cluster default (c1), version 1: degraded, ${warning}`,
    ]);
    expect((await run(NodeList, '-o', 'table')).stdout).toContain(`\n${warning}\n`);
  });

  it('is reported alongside other problems', async () => {
    node.setStatus(fullStatus({ state: 'no-leader', leader: null }));
    expect(await run(Health)).toMatchObject({
      stdout: `unavailable: no leader: shard 2; ${warning}\n`,
      code: 5,
    });
  });
});

describe('shards and nodes', () => {
  it('lists them', async () => {
    const { shards, nodes } = status();
    expect((await run(ShardList)).stdout).toBe(`${JSON.stringify({ shards })}\n`);
    expect((await run(NodeList)).stdout).toBe(`${JSON.stringify({ nodes })}\n`);
    const hot = JSON.parse((await run(ShardList, '--hot')).stdout);
    expect(hot.shards.map((entry: ShardStatus) => entry.id)).toEqual([2, 1]);
    expect((await run(ShardList, '-o', 'table')).stdout).not.toContain('meta');
  });

  it('names the hottest keys of busy shards', async () => {
    const rate = { database: 0, requestsPerSecond: 1_200 };
    const hottest = [
      { key: 'user:1', ...rate },
      { keyBase64: '/w==', ...rate, requestsPerSecond: 300 },
    ];
    node.setStatus(status({ hottest }));
    const shown = JSON.parse((await run(ShardList, '--hot')).stdout);
    expect(shown.shards[0].hottest).toEqual(hottest);
    const { stdout } = await run(ShardList, '--hot', '-o', 'table');
    expect(stdout.slice(stdout.indexOf('SHARD  HOT'))).toMatchInlineSnapshot(`
      "SHARD  HOT KEY      DATABASE  REQUESTS/S
      2      user:1       0         1200
      2      base64 /w==  0         300
      "
    `);
    expect((await run(ShardList, '-o', 'table')).stdout).not.toContain('user:1');
  });

  it('transfers leadership, with an exit code for each failure', async () => {
    expect(await run(ShardTransfer, '1', '--to', '2', '--json')).toEqual({
      stdout: '{"shard":1,"leader":2}\n',
      stderr: '',
      code: 0,
    });
    expect((await run(ShardTransfer, '7', '--to', '2')).code).toBe(1);
    expect((await run(ShardTransfer, '1', '--to', '9')).code).toBe(7);
    expect((await run(ShardTransfer, '1')).code).toBe(2);
  });
});

describe('health with an index that is filling', () => {
  const summary = 'An index cannot answer queries until filled (40% done).';
  const filling: ClusterStatus = {
    ...status(),
    cluster: { ...status().cluster, health: 'degraded' },
    meta: shard(0, { commit: 119 }),
    shards: [],
    findings: [{ kind: 'index-unavailable', nodes: [1], summary, remedy: '' }],
  };
  const stdout = 'degraded: an index cannot answer queries until filled (40% done).\n';

  it.each([
    [[], 0],
    [['--wait', '1m'], 0],
    [['--indexes'], 5],
    [['--indexes', '--wait', '1ms'], 5],
  ])('%j exits with %i', async (argv, code) => {
    node.setStatus(filling);
    expect(await run(Health, ...argv)).toMatchObject({ stdout, code });
  });

  it('waits for it with --indexes', async () => {
    const fetchStatus = vi.spyOn(node.admin, 'status').mockResolvedValueOnce(filling);
    onTestFinished(() => fetchStatus.mockRestore());
    node.setStatus({ ...filling, cluster: status().cluster, findings: [] });
    expect(await run(Health, '--indexes', '--wait=1m')).toMatchObject({ stdout: 'ok\n', code: 0 });
  });
});
