/**
 * Cluster discovery and MOVED. Node 1 leads shard 1, node 2 leads shard 2, and shard 3 has no
 * leader.
 */
import { afterEach, describe, expect, it } from 'vitest';
import { startRespServer } from '../../src/redis/server.js';
import { FakeRouter, SHARDS, serverOptions, startFakeServer } from './support/fake-server.js';
import { type Plain, RespClient } from './support/resp-client.js';

const cleanups: (() => void | Promise<void>)[] = [];

afterEach(async () => {
  for (const end of cleanups.splice(0).reverse()) await end();
});

async function open() {
  const fake = await startFakeServer();
  cleanups.push(() => fake.server.close(0));
  const plain = await RespClient.connect(fake.address);
  const cluster = await RespClient.connect(fake.clusterAddress);
  cleanups.push(() => plain.close());
  cleanups.push(() => cluster.close());
  return { fake, plain, cluster };
}

/** Slot 12182: shard 2, led by node 2. */
const REMOTE_KEY = 'foo';
/** Slot 5061: shard 1, led here. */
const LOCAL_KEY = 'bar';
/** Slot 15495: shard 3, which has no known leader. */
const LEADERLESS_KEY = 'a';

describe('discovery', () => {
  const REFUSAL = '-ERR This instance has cluster support disabled';

  it.each(['NODES', 'SLOTS', 'SHARDS', 'INFO', 'REPLICAS x', 'SLAVES x'])(
    'refuses CLUSTER %s on the standard port, and names the cluster port',
    async (line) => {
      const { plain } = await open();
      expect(await plain.call('CLUSTER', ...line.split(' '))).toBe(
        `${REFUSAL} on this port; cluster clients must use port 7414`,
      );
    },
  );

  it("refuses in Redis's exact words if the node has no cluster port", async () => {
    const options = serverOptions(new FakeRouter('manual'));
    const peers = options.node
      .nodes()
      .map((it) => (it.id === 1 ? { ...it, redisCluster: null } : it));
    const node = { ...options.node, nodes: () => peers };
    const server = await startRespServer({ ...options, node });
    cleanups.push(() => server.close(0));
    const plain = await RespClient.connect(server.address!);
    cleanups.push(() => plain.close());
    expect(await plain.call('CLUSTER', 'SLOTS')).toBe(REFUSAL);
  });

  it('describes the topology on the cluster port, and serves the other subcommands on both', async () => {
    const { plain, cluster } = await open();
    const slots = (await cluster.call('CLUSTER', 'SLOTS')) as Plain[][];
    const id = await plain.call('CLUSTER', 'MYID');
    expect(id).toMatch(/^[0-9a-f]{40}$/);
    expect(slots[0]?.slice(0, 3)).toEqual([0, 8191, ['127.0.0.1', 7414, id, []]]);
    const where = (node: Plain | undefined): Plain => (node as Plain[]).slice(0, 2);
    expect(slots[1]?.slice(2).map(where)).toEqual([['127.0.0.1', 7424]]);
    const nodes = String(await cluster.call('CLUSTER', 'NODES'));
    expect(nodes.split('\n')[0]).toBe(
      `${id} 127.0.0.1:7414@17414 myself,master - 0 0 1 connected 0-8191`,
    );
    // A node with a wildcard listener is advertised by its peer host.
    expect(nodes.split('\n')[2]).toMatch(
      / 10\.0\.0\.3:7434@17434 master,fail - 0 0 3 disconnected/,
    );
    expect(String(await cluster.call('CLUSTER', 'INFO'))).toContain('cluster_state:fail\r\n');
    const shards = (await cluster.call('CLUSTER', 'SHARDS')) as Plain[][];
    expect(shards.map((shard) => shard[1])).toEqual([
      [0, 8191],
      // A shard without a leader goes to a live voter.
      [8192, 16383],
    ]);
    const links = (await plain.call('CLUSTER', 'LINKS')) as Plain[][];
    const other = (slots[1]?.[2] as Plain[] | undefined)?.[2] ?? expect.fail('no second node');
    const link = (direction: string, events: string): Plain[] => [
      ...['direction', direction, 'node', other],
      ...['create-time', 1_700_000_000_000, 'events', events],
    ];
    expect(links).toEqual([link('to', 'w'), link('from', 'r')]);
    expect(await cluster.call('CLUSTER', 'REPLICAS', other as string)).toEqual([]);
    expect(await plain.call('CLUSTER', 'COUNT-FAILURE-REPORTS', other as string)).toBe(0);
    expect(await cluster.call('CLUSTER', 'SLAVES', 'x')).toBe('-ERR Unknown node x');
    expect(await plain.call('CLUSTER', 'KEYSLOT', '{foo}bar')).toBe(12182);
    expect(await plain.call('CLUSTER', 'MEET', '1.1.1.1', '1')).toMatch(/^-ERR .*rkv node add$/);
  });

  it('never lists a node as both master and replica', async () => {
    const advertisedPorts = async (leaders: readonly number[]): Promise<Plain[][]> => {
      const options = serverOptions(new FakeRouter('manual'));
      const shards = SHARDS.map((shard, i) => ({ ...shard, leader: leaders[i] ?? null }));
      const node = { ...options.node, shards: () => shards };
      const server = await startRespServer({ ...options, node });
      cleanups.push(() => server.close(0));
      const client = await RespClient.connect(server.clusterAddress ?? '');
      cleanups.push(() => client.close());
      const slots = (await client.call('CLUSTER', 'SLOTS')) as Plain[][];
      return slots.map((run) => run.slice(2).map((item) => (item as Plain[])[1] as Plain));
    };
    expect(await advertisedPorts([1, 2, 3])).toEqual([[7414], [7424], [7434]]);
    // A node that may lead a shard again must not be listed as a replica.
    expect(await advertisedPorts([1, 2, 2])).toEqual([[7414], [7424]]);
    // With a single master, clients need the replicas to fail over.
    expect(await advertisedPorts([1, 1, 1])).toEqual([[7414, 7424, 7434]]);
  });

  it.each([
    {
      leaders: [1, 2, 1],
      slots: [
        [0, 8191, 12288, 16383],
        [8192, 12287],
      ],
      ports: [[7414], [7424]],
    },
    { leaders: [2, 2, 2], slots: [[0, 16383]], ports: [[7424, 7414, 7434]] },
  ])(
    'lists each node once in CLUSTER SHARDS, with leaders $leaders',
    async ({ leaders, slots, ports }) => {
      const options = serverOptions(new FakeRouter('manual'));
      const shards = SHARDS.map((shard, i) => ({
        ...shard,
        leader: leaders[i]!,
        nodes: [1, 2, 3],
      }));
      const node = { ...options.node, shards: () => shards };
      const server = await startRespServer({ ...options, node });
      cleanups.push(() => server.close(0));
      const client = await RespClient.connect(server.clusterAddress!);
      cleanups.push(() => client.close());
      const entries = (await client.call('CLUSTER', 'SHARDS')) as Plain[][][][];
      expect(entries.map((entry) => entry[1])).toEqual(slots);
      expect(entries.map((entry) => entry[3]!.map((member) => member[3]))).toEqual(ports);
    },
  );

  it('describes the followers of a sole leader as its replicas', async () => {
    const options = serverOptions(new FakeRouter('manual'), 2);
    const shards = SHARDS.map((shard) => ({ ...shard, leader: 1 }));
    const node = { ...options.node, shards: () => shards };
    const server = await startRespServer({ ...options, node });
    cleanups.push(() => server.close(0));
    const client = await RespClient.connect(server.clusterAddress ?? '');
    cleanups.push(() => client.close());
    const [master, ...replicas] = String(await client.call('CLUSTER', 'NODES'))
      .trim()
      .split('\n');
    const masterId = master!.slice(0, 40);
    const ownId = String(await client.call('CLUSTER', 'MYID'));
    expect(replicas[0]).toBe(
      `${ownId} 127.0.0.1:7424@17424 myself,slave ${masterId} 0 0 1 connected`,
    );
    expect(await client.call('CLUSTER', 'REPLICAS', masterId)).toEqual(replicas);
    expect(await client.call('CLUSTER', 'REPLICAS', ownId)).toBe(
      '-ERR The specified node is not a master',
    );
    expect(await client.call('CLUSTER', 'MYSHARDID')).toBe(masterId);
  });

  it("counts only the keys of the node's own slots on the cluster port", async () => {
    const { fake, plain, cluster } = await open();
    // Every slot has one key.
    fake.router.execute = (_, done) => done([null, [Buffer.from(LOCAL_KEY)]]);
    expect(await plain.call('CLUSTER', 'COUNTKEYSINSLOT', '12182')).toBe(1);
    expect(await cluster.call('CLUSTER', 'COUNTKEYSINSLOT', '12182')).toBe(0);
    expect(await cluster.call('CLUSTER', 'GETKEYSINSLOT', '5061', '9')).toEqual([LOCAL_KEY]);
  });

  it('tells each client which mode it is in', async () => {
    const { plain, cluster } = await open();
    expect(String(await plain.call('INFO', 'cluster'))).toContain('cluster_enabled:0');
    expect(String(await cluster.call('INFO', 'cluster'))).toContain('cluster_enabled:1');
    const hello = (await cluster.call('HELLO')) as Plain[];
    expect(hello[hello.indexOf('mode') + 1]).toBe('cluster');
    expect(await cluster.call('SELECT', '1')).toBe('-ERR SELECT is not allowed in cluster mode');
  });

  it('restricts cluster clients to database 0', async () => {
    const { cluster } = await open();
    const noMove = '-ERR MOVE is not allowed in cluster mode';
    await cluster.call('SET', LOCAL_KEY, '1');
    expect(await cluster.call('MOVE', LOCAL_KEY, '1')).toBe(noMove);
    expect(await cluster.call('COPY', LOCAL_KEY, LOCAL_KEY, 'DB', '1')).toBe(
      '-ERR Copying to another database is not allowed in cluster mode',
    );
    await cluster.call('MULTI');
    expect(await cluster.call('MOVE', LOCAL_KEY, '1')).toBe('+QUEUED');
    expect(await cluster.call('EXEC')).toEqual([noMove]);
  });
});

describe('MOVED', () => {
  it('is sent only to cluster clients, for keys led by another node', async () => {
    const { plain, cluster } = await open();
    const moved = '-MOVED 12182 127.0.0.1:7424';
    expect(await plain.call('SET', REMOTE_KEY, '1')).toBe('+OK');
    expect(await cluster.call('SET', REMOTE_KEY, '1')).toBe(moved);
    expect(await cluster.call('MGET', '{foo}1', '{foo}2')).toBe(moved);
    expect(await cluster.call('SET', LOCAL_KEY, '1')).toBe('+OK');
    expect(await cluster.call('SET', LEADERLESS_KEY, '1')).toBe('+OK');
    expect(await cluster.call('MGET', LOCAL_KEY, REMOTE_KEY)).toEqual(['1', '1']);
    expect(await cluster.call('PING')).toBe('+PONG');
  });

  it('is skipped for reads of a local replica after READONLY', async () => {
    const { cluster } = await open();
    expect(await cluster.call('READONLY')).toBe('+OK');
    expect(await cluster.call('GET', REMOTE_KEY)).toBeNull();
    expect(await cluster.call('SET', REMOTE_KEY, '1')).toMatch(/^-MOVED/);
    expect(await cluster.call('READWRITE')).toBe('+OK');
    expect(await cluster.call('GET', REMOTE_KEY)).toMatch(/^-MOVED/);
    expect(await cluster.call('ASKING')).toBe('+OK');
  });

  it('redirects WATCH, but not a client that is already watching', async () => {
    const options = serverOptions(new FakeRouter(() => 0));
    const leads = new Map([[REMOTE_KEY, 2]]);
    const leaderOf = () => leads.get(REMOTE_KEY) ?? null;
    const server = await startRespServer({ ...options, node: { ...options.node, leaderOf } });
    cleanups.push(() => server.close(0));
    const client = await RespClient.connect(server.clusterAddress ?? '');
    cleanups.push(() => client.close());
    const moved = '-MOVED 12182 127.0.0.1:7424';
    expect(await client.call('WATCH', REMOTE_KEY)).toBe(moved);
    leads.set(REMOTE_KEY, 1);
    expect(await client.call('WATCH', REMOTE_KEY)).toBe('+OK');
    leads.set(REMOTE_KEY, 2);
    const scenario = [['GET', REMOTE_KEY], ['MULTI'], ['SET', REMOTE_KEY, '1'], ['EXEC']];
    expect(await client.pipeline(scenario)).toEqual([null, '+OK', '+QUEUED', ['+OK']]);
    expect(await client.call('GET', REMOTE_KEY)).toBe(moved);
  });

  it('aborts an open transaction', async () => {
    const { cluster } = await open();
    const replies = await cluster.pipeline([['MULTI'], ['SET', REMOTE_KEY, '1'], ['EXEC']]);
    expect(replies).toEqual([
      '+OK',
      '-MOVED 12182 127.0.0.1:7424',
      '-EXECABORT Transaction discarded because of previous errors.',
    ]);
  });
});
