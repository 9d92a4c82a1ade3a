/** What `rkv status` and the dashboard say about bottlenecks and placement. */
import { describe, expect, it } from 'vitest';
import type { NodeStatus } from '../../../src/api/status.js';
import { capacityFindings } from '../../../src/cluster/status/findings.js';
import {
  clusterStatus,
  type GroupReport,
  type NodeConditions,
  type NodeLoadReport,
} from '../../../src/cluster/status/reports.js';
import { defaultOptions, type Options } from '../../../src/config/options.js';
import { newMetadata } from '../metadata/support.js';

interface NodeSpec extends Partial<NodeLoadReport> {
  readonly status?: Partial<NodeStatus>;
  /** Of the 3,000 commands per second that the node executes. */
  readonly hotKeyRate?: number;
}

const SATURATED = { cpuPercent: 97 };
const diskWait = (diskWaitPercent: number) => ({
  storeReads: { diskWaitPercent, perSecond: 3000, meanMs: 15 },
});
const spanning = (multiBucket: number, crossShard = 0) => ({
  commands: { total: 1000, multiBucket, crossShard },
});

function report({ status: _status, hotKeyRate, ...load }: NodeSpec) {
  const hottest = [{ key: 'secret', database: 0, requestsPerSecond: hotKeyRate }];
  const group = { group: 1, commandsPerSecond: 3000, hottest } as unknown as GroupReport;
  return {
    conditions: {} as NodeConditions,
    groups: hotKeyRate === undefined ? [] : [group],
    load: {
      requests: 1000,
      followingRequests: 0,
      cpuPercent: 30,
      waitPercent: 0,
      cpuCores: 1,
      ...spanning(0),
      ...load,
    },
  };
}

/** Node 1 leads every shard, and the first shard is on nodes 1 to 3. */
function findings(
  specs: readonly NodeSpec[],
  {
    shardCount = 1,
    isPaused = false,
    ...options
  }: Partial<Options & { shardCount: number; isPaused: boolean }> = {},
) {
  const metadata = { ...newMetadata(specs.length, shardCount), balancing: !isPaused };
  const { nodes, shards, ...rest } = clusterStatus('c', metadata, new Map());
  return capacityFindings({
    status: {
      ...rest,
      nodes: nodes.map((node, i) => ({ ...node, state: 'up', ...specs[i]?.status })),
      shards: shards.map((shard) => ({ ...shard, leader: 1 })),
    },
    reports: new Map(
      specs.flatMap((spec, i) => (spec.status?.state === 'down' ? [] : [[i + 1, report(spec)]])),
    ),
    options: defaultOptions(options),
    metadata,
    now: 0,
  });
}

/** Three nodes with the same clients, of which the leader is saturated. */
const withClients = (spec: NodeSpec): NodeSpec[] => [{ ...spec, ...SATURATED }, spec, spec];

describe('bottlenecks', () => {
  it.each<[string, NodeSpec[], string[]]>([
    ['a hot key with CPU to spare', [{ hotKeyRate: 2900 }, {}, {}], []],
    ['a busy node without clients', withClients({ requests: 1 }), []],
    ['a saturated leader', [SATURATED, {}, {}], ['saturated-leader 1']],
    ['a saturated follower', [{}, SATURATED, {}], ['saturated-node 2']],
    ['a saturated disk', [diskWait(65), {}, {}], ['disk-bound-reads 1']],
    ['bursts of cold reads', [diskWait(30), {}, {}], []],
    ['a busy disk without clients', [{ ...diskWait(65), requests: 1 }], []],
    [
      'reads under an exhausted CPU quota',
      [{ ...SATURATED, ...diskWait(40) }],
      ['saturated-leader 1'],
    ],
    ['reads that wait for a core', [{ waitPercent: 50, ...diskWait(20) }], []],
    [
      'a saturated disk on a busy machine',
      [{ cpuPercent: 50, waitPercent: 30, ...diskWait(20) }],
      ['disk-bound-reads 1'],
    ],
    ['a single node', [{ ...SATURATED, ...spanning(900) }], ['saturated-leader 1']],
    ['a hot key', [{ ...SATURATED, hotKeyRate: 2000 }, {}, {}], ['hot-key 1']],
    ['a popular key', [{ ...SATURATED, hotKeyRate: 150 }, {}, {}], ['saturated-leader 1']],
    ['one busy endpoint', [{}, { ...SATURATED, requests: 9000 }, {}], ['clients-on-one-node 2']],
    [
      'clients that follow the leader',
      [{ ...SATURATED, followingRequests: 9000 }, {}, {}],
      ['saturated-leader 1'],
    ],
    ['pipelines', withClients(spanning(900)), ['cross-shard-requests 1']],
    ['a few pipelines', withClients(spanning(100)), ['saturated-leader 1']],
    ['too few cores', [{ cpuPercent: 50, waitPercent: 45 }, {}, {}], ['cpu-contention 1']],
    [
      'too few cores for pipelines that span shards',
      [{ cpuPercent: 50, waitPercent: 45, ...spanning(900, 900) }, spanning(900, 900), {}],
      ['cpu-contention 1', 'cross-shard-requests 1'],
    ],
  ])('%s', (_, specs, expected) => {
    expect(findings(specs).map(({ kind, nodes }) => `${kind} ${nodes}`)).toEqual(expected);
  });

  it('names a hot key only in the field that access control removes', () => {
    const { hotKey, ...rest } = findings([{ ...SATURATED, hotKeyRate: 2000 }, {}, {}])[0]!;
    expect(hotKey).toMatchObject({ key: 'secret' });
    expect(JSON.stringify(rest)).not.toContain('secret');
  });

  it('tells requests that span shards from those that would', () => {
    expect(findings(withClients(spanning(900)))[0]?.summary).toContain('would span');
    expect(findings(withClients(spanning(900, 800)))[0]?.summary).toContain('commands span');
  });

  it('suggests order per slot only where it would change something', () => {
    const pipelines = withClients(spanning(900));
    const following = withClients({ ...spanning(900), followingRequests: 9000 });
    expect(findings(pipelines)[0]?.remedy).toContain('redisOrder');
    expect(findings(pipelines, { redisOrder: 'slot' })[0]?.remedy).not.toContain('redisOrder');
    expect(findings(following)[0]?.remedy).not.toContain('redisOrder');
  });

  it.each([
    [{}, {}, 'rkv balance --dry-run'],
    [{}, { isPaused: true }, 'rkv balance resume'],
    [{}, { balanceMs: 0 }, 'balanceMs'],
    [{}, { splitLoad: 0 }, 'splitLoad'],
    [{}, { leaderZone: 'a' }, 'in the leader zone'],
    [{ cpuPercent: 84 }, {}, 'Add nodes'],
    [{ cpuPercent: 75 }, {}, 'on the same nodes would not help'],
  ])('relieves a leader whose peers have %j, given %j', (load, options, remedy) => {
    const peer = { cpuPercent: 10, ...load };
    expect(findings([SATURATED, peer, peer], options)[0]?.remedy).toContain(remedy);
  });

  it('leaves busy followers to the balancer once a second shard would get its own nodes', () => {
    expect(findings([SATURATED, {}, {}, {}, {}])[0]?.remedy).toContain('Add as many nodes');
    expect(findings([SATURATED, {}, {}, {}, {}, {}])[0]?.remedy).toContain('rkv balance');
  });
});

describe('placement', () => {
  it('says why each running node has no replicas', () => {
    const statuses: Partial<NodeStatus>[] = [
      { state: 'draining' },
      { nearlyFull: { freeBytes: 1, reserveBytes: 2 } },
      { labels: { votes: 'no' } },
      { state: 'down' },
    ];
    const specs = [{}, {}, {}, {}, {}, ...statuses.map((status) => ({ status }))];
    expect(findings(specs).map(({ summary }) => summary)).toEqual([
      'Nodes 4, 5 have no shard replicas, because the only shard is fully replicated.',
      'Node 6 has no shard replicas, because of a drain.',
      'Node 7 has no shard replicas, for lack of disk space.',
      'Node 8 has no shard replicas, because a zone gets only one read replica of each shard.',
    ]);
  });

  it('blames a paused balancer if there are enough replicas for every node', () => {
    expect(findings([{}, {}, {}, {}, {}], { shardCount: 2, isPaused: true })).toMatchObject([
      { kind: 'no-replicas', nodes: [5], remedy: expect.stringContaining('rkv balance resume') },
    ]);
  });

  it('warns of voters that share a host', () => {
    const onHosts = (hosts: string) =>
      findings([...hosts].map((host) => ({ status: { labels: { host } } })));
    expect(onHosts('aba')).toMatchObject([{ kind: 'shared-host', nodes: [1, 3] }]);
    expect(onHosts('abca')).toMatchObject([{ kind: 'no-replicas' }]);
  });
});

it.each([
  [{ isPatched: true, isCompressed: true }, 900, []],
  [{ isPatched: false, isCompressed: false }, 0, [/stock LevelDB.*overwritten values/]],
  [{ isPatched: false, isCompressed: true }, 900, [/stock LevelDB.*overwritten values/]],
])('checks for the stock LevelDB with %o and %d bytes of data', (tables, bytes, summaries) => {
  const metadata = newMetadata(1, 1);
  const { nodes, ...rest } = clusterStatus('c', metadata, new Map());
  const groups = [{ bytes } as GroupReport];
  const found = capacityFindings({
    status: { nodes: [{ ...nodes[0], memory: { limitBytes: 1000 } } as NodeStatus], ...rest },
    reports: new Map([[1, { ...report({}), groups, tables: { ...tables, compressionRatio: 1 } }]]),
    options: defaultOptions(),
    metadata,
    now: 0,
  });
  expect(found).toMatchObject(summaries.map((text) => ({ summary: expect.stringMatching(text) })));
});
