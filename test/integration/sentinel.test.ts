/** Sentinel discovery on real nodes: the protocol, and five client libraries through four faults. */
import { readFile, writeFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { execa } from 'execa';
import { Redis } from 'ioredis';
import { createSentinel } from 'redis';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../scripts/lib/free-port.js';
import { installSubproject } from '../../scripts/lib/subproject.js';
import { splitAddress } from '../../src/common/address.js';
import { healFaults, injectFault } from '../../src/launcher/operations.js';
import { PYTHON, PYTHON_REDIS, REDIS_SERVER, RedisServer } from '../redis/differential/server.js';
import { type Plain, RespClient } from '../redis/support/resp-client.js';
import { canRunNightly } from '../support/dependencies.js';
import { kill, type LocalCluster, useSandbox, waitFor } from './support.js';

const sandbox = useSandbox('all');
const NAME = 'mymaster';
const IDS = [1, 2, 3, 4];
const LONG_MS = 120_000;
const LIBRARIES = ['ioredis', 'ioredis-detector', 'node-redis', 'redis-py'];
const JOB_QUEUES = ['bullmq', 'celery', 'celery-results'];
let cluster: LocalCluster;

const addressOf = (id: number): string => cluster.nodes[id - 1]!.addresses.redis!;
const sentinelOf = (id: number): string => cluster.nodes[id - 1]!.addresses.sentinel!;
const portOf = (id: number): number => splitAddress(addressOf(id)).port;
const without = (id: number): number[] => IDS.filter((other) => other !== id);

async function open(address: string): Promise<RespClient> {
  const client = (await RespClient.connect(address)).failAfter(30_000);
  onTestFinished(() => client.close());
  return client;
}

async function call(id: number, line: string): Promise<Plain> {
  const address = line.startsWith('SENTINEL') ? sentinelOf(id) : addressOf(id);
  const client = (await RespClient.connect(address)).failAfter(10_000);
  return client.call(...line.split(' ')).finally(() => client.close());
}

async function masterAccordingTo(id: number): Promise<number | undefined> {
  const reply = await call(id, `SENTINEL get-master-addr-by-name ${NAME}`);
  return IDS.find((candidate) => addressOf(candidate) === (reply as string[] | null)?.join(':'));
}

/** Waits until the nodes name the same one of themselves. */
const agreedMaster = (ids = IDS): Promise<number> =>
  waitFor('an agreed master', async () => {
    const [first, ...others] = await Promise.all(ids.map(masterAccordingTo));
    return ids.includes(first!) && others.every((other) => other === first) && first;
  });

/** Blocks the traffic on these links, and returns a function that restores it. */
function partition(links: { from: number; to: number }[]): () => Promise<unknown> {
  const at = { home: sandbox.home, name: cluster.name };
  const fault = injectFault(at, { kind: 'partition', links, clog: true, forMs: 2 * LONG_MS });
  return () => Promise.all([healFaults(at), fault]);
}

async function rkv(...args: (string | number)[]): Promise<void> {
  const { code, stderr } = await cluster.rkv(...args.map(String));
  expect(code, stderr).toBe(0);
}

function useFourNodes(): void {
  beforeAll(async () => {
    cluster = await sandbox.up(['-n', '4', '--proxied']);
  });
  afterAll(() => rkv('cluster', 'down'));
}

/**
 * Keeps the clients writing through each of four faults. The last one drains a node for good.
 *
 * A fault hits the master, whose sentinel is also the first in the clients' list. That is the worst
 * case. Clients reorder their lists after a failure, so each test starts new ones.
 */
function testFaults(allClients: string[]): void {
  let acknowledged: Map<string, string[]>;
  let firstListed: number;
  let errors = '';

  async function storedBy(client: string, node: number): Promise<string[]> {
    if (client !== 'celery') return (await call(node, `SMEMBERS written:${client}`)) as string[];
    const tasks = (await call(node, 'LRANGE backlog 0 -1')) as string[];
    return tasks.map((task) => JSON.parse(task).headers.id);
  }

  /** Waits for new writes from the clients, and finds all acknowledged ones through `node`. */
  async function expectProgress(node: number, clients = allClients): Promise<void> {
    const check = async (client: string): Promise<void> => {
      const numbers = acknowledged.get(client)!;
      const target = numbers.length + 3;
      await waitFor(`writes of ${client}`, () => numbers.length >= target, LONG_MS);
      const expected = [...numbers];
      const missing = async () => {
        const stored = new Set(await storedBy(client, node));
        return expected.filter((n) => !stored.has(n));
      };
      // BullMQ acknowledges a job before its worker has run it.
      await expect.poll(missing, { timeout: LONG_MS, message: client }).toEqual([]);
    };
    await Promise.all(clients.map(check)).catch((cause) => {
      throw new Error(`${cause}\n${errors.slice(-5000)}`, { cause });
    });
  }

  /** Runs `fault` on the master, which stays broken until the function that it returns is called. */
  async function survive(
    fault: (id: number) => Promise<() => unknown>,
    clients = allClients,
  ): Promise<void> {
    const old = firstListed;
    await expectProgress(old);
    expect(await agreedMaster()).toBe(old);
    const repair = await fault(old);
    try {
      await expectProgress(await agreedMaster(without(old)), clients);
    } finally {
      await repair();
    }
    if (clients !== allClients) await expectProgress(await agreedMaster());
  }

  beforeEach(async () => {
    const cwd = await installSubproject('test/applications');
    firstListed = await agreedMaster();
    await waitFor('a flush', async () => (await call(firstListed, 'FLUSHALL')) === '+OK');
    acknowledged = new Map(allClients.map((client) => [client, []]));
    errors = '';
    const stop = new AbortController();
    const programs: Promise<unknown>[] = [];
    // Unlike Debian's old redis-py, recent ones retry a dead sentinel by default.
    const env = { PYTHONPATH: process.env.REDIS_PY_PATH ?? '' };
    const ports = [firstListed, ...without(firstListed)].map(
      (id) => splitAddress(sentinelOf(id)).port,
    );
    const workers = allClients.includes('celery-results') ? ['celery-worker'] : [];
    for (const client of [...allClients, ...workers]) {
      const command = /celery|py/.test(client)
        ? [PYTHON, 'sentinel.py']
        : [process.execPath, 'sentinel.js'];
      const options = { cwd, env, cancelSignal: stop.signal, killSignal: 'SIGKILL' } as const;
      const program = execa({
        ...options,
        reject: false,
        buffer: false,
      })`${command} ${client} ${ports}`;
      createInterface(program.stdout).on('line', (n) => acknowledged.get(client)?.push(n));
      createInterface(program.stderr).on('line', (line) => (errors += `${client}: ${line}\n`));
      programs.push(program);
    }
    return async () => {
      stop.abort();
      await Promise.all(programs);
    };
  });

  // A Celery worker has no timeout for its BRPOP, so it waits until the node closes the connection.
  it('resume after SIGSTOP', { tags: ['nightly'] }, () =>
    survive(
      async (id) => {
        const pid = (await sandbox.cluster(cluster.name)).nodes[id - 1]!.pid!;
        kill(pid, 'SIGSTOP');
        return () => kill(pid, 'SIGCONT');
      },
      allClients.filter((client) => client !== 'celery-results'),
    ),
  );

  it('resume after kill -9', () =>
    survive(async (id) => {
      await rkv('cluster', 'kill', id);
      return () => rkv('cluster', 'restart', id);
    }));

  it('resume after a partition', { tags: ['nightly'] }, () =>
    survive(async (id) => {
      const links = without(id).flatMap((other) => [
        { from: id, to: other },
        { from: other, to: id },
      ]);
      return partition(links);
    }),
  );

  it('leave a node that is drained', { tags: ['nightly'] }, () =>
    survive(async (id) => {
      await rkv('node', 'drain', id);
      const isIdle = (line: string) => /cmd=(p?subscribe|ping|client)/.test(line);
      await waitFor('the clients to leave', async () =>
        String(await call(id, 'CLIENT LIST'))
          .trim()
          .split('\n')
          .filter((line) => line.includes(` laddr=${addressOf(id)} `))
          .every(isIdle),
      );
      return () => undefined;
    }),
  );
}

describe('four nodes', () => {
  useFourNodes();

  it.skipIf(!REDIS_SERVER)('replies like Redis Sentinel', async () => {
    const master = await RedisServer.start();
    onTestFinished(() => master.stop());
    const [port, absent] = [await freePort(), await freePort()];
    const config = [
      `port ${port}`,
      `sentinel monitor ${NAME} 127.0.0.1 ${master.port} 1`,
      `sentinel known-replica ${NAME} 127.0.0.1 ${absent}`,
      `sentinel known-sentinel ${NAME} 127.0.0.1 ${absent} ${'a'.repeat(40)}`,
      'sentinel down-after-milliseconds mymaster 600000',
    ];
    await writeFile(sandbox.path('sentinel.conf'), config.join('\n'));
    const sentinel = execa({
      reject: false,
    })`redis-server ${sandbox.path('sentinel.conf')} --sentinel`;
    onTestFinished(async () => void (sentinel.kill('SIGKILL') && (await sentinel)));
    const theirs = await waitFor('Redis Sentinel', () => open(`127.0.0.1:${port}`));
    const ours = await open(sentinelOf(2));

    /** Keeps errors, field names and types, and the first element of a list of instances. */
    const shape = (reply: Plain, isName = false): unknown => {
      if (typeof reply === 'string' && /^[+-]/.test(reply)) return reply.replace(/\d+/, 'N');
      if (!Array.isArray(reply)) return isName || reply === null ? reply : typeof reply;
      const [first] = reply;
      if (Array.isArray(first) && first.length > 2) return [shape(first)];
      const hasNames = reply.length > 2 || !/^\d/.test(String(first));
      return reply.map((item, i) => shape(item, hasNames && i % 2 === 0));
    };
    const compare = async (line: string, view = (reply: Plain): unknown => reply) => {
      const ask = async (client: RespClient) => view(await client.call(...line.split(' ')));
      expect.soft(await ask(ours), line).toEqual(await ask(theirs));
    };
    for (const line of ['ROLE', 'PING', 'GET k', 'MULTI', 'PUBLISH c m', 'INFO keyspace'])
      await compare(line);
    await compare('HELLO', (reply) => String(reply).replace(/[\d.]+/g, 'N'));
    await compare('INFO all', (reply) => String(reply).match(/^(#|redis_mode).*/gm));
    await compare('INFO sentinel', (reply) => String(reply).replace(/\d+/g, 'N'));
    await compare('COMMAND LIST', (reply) =>
      (reply as string[]).filter((name) => !/\||shutdown/.test(name)).sort(),
    );
    const probe = async (address: string) => (await open(address)).call('SENTINEL', 'MASTERS');
    expect(await probe(addressOf(2))).toBe(await probe(`127.0.0.1:${master.port}`));

    const byName = 'get-master-addr-by-name master replicas slaves sentinels ckquorum'.split(' ');
    const lines = [
      ...byName.flatMap((name) => [`${name} ${NAME}`, `${name} other`, name]),
      ...['masters', 'masters x', 'myid', 'failover other', 'nonsense'],
    ];
    for (const protocol of ['2', '3']) {
      for (const client of [ours, theirs]) await client.call('HELLO', protocol);
      for (const line of lines) await compare(`SENTINEL ${line}`, shape);
    }
    expect(await ours.call('SENTINEL', 'HELP')).toContain('+CKQUORUM <master-name>');
    expect(await ours.call('SENTINEL', 'REMOVE', NAME)).toMatch(/^-ERR .* not supported/);
  });

  it('announces a switch on every node, and disconnects the clients of the old master', async () => {
    const old = await agreedMaster();
    const subscribers = await Promise.all(IDS.map((id) => open(sentinelOf(id))));
    for (const subscriber of subscribers) await subscriber.call('SUBSCRIBE', '+switch-master');
    const bystander = await open(cluster.nodes[old - 1]!.addresses.redisCluster!);
    const client = await open(addressOf(old));
    expect(await client.call('PUBLISH', '+switch-master', 'forged')).toBe(0);

    expect(await call(without(old)[0]!, `SENTINEL FAILOVER ${NAME}`)).toBe('+OK');
    const master = await agreedMaster(without(old));
    const payload = Buffer.from(`${NAME} 127.0.0.1 ${portOf(old)} 127.0.0.1 ${portOf(master)}`);
    for (const subscriber of subscribers)
      expect(await subscriber.next()).toMatchObject({ items: [{}, {}, { bytes: payload }] });
    await client.whenClosed();
    expect(await bystander.call('PING')).toBe('+PONG');
  });

  it('replaces a master that hears its peers, but is not heard', async () => {
    const old = await agreedMaster();
    const client = await open(addressOf(old));
    const heal = partition(without(old).map((to) => ({ from: old, to })));
    try {
      await agreedMaster(without(old));
      await waitFor('the old master to disconnect its clients', () => client.closed);
      expect(await masterAccordingTo(old)).not.toBe(old);
    } finally {
      await heal();
    }
  });

  describe('client libraries', { skip: !PYTHON_REDIS }, () => testFaults(LIBRARIES));
});

const hasCelery = canRunNightly(PYTHON, ['-c', 'import celery, redis']);

describe('client libraries and job queues', { tags: ['nightly'], skip: !hasCelery }, () => {
  useFourNodes();
  testFaults([...LIBRARIES, ...JOB_QUEUES]);
});

it('works with TLS, a restricted user and another master name', { tags: ['nightly'] }, async () => {
  sandbox.env.RKV_SENTINEL_MASTER_NAME = 'shop';
  cluster = await sandbox.up(['--secure', '-n', '3', '--shards', '1']);
  expect(cluster).toMatchObject({ sentinelMasterName: 'shop' });
  const password = 'a long password';
  await writeFile(sandbox.path('password'), password);
  await rkv(
    ...'user add app --rights read,write --keys app:* --new-password-file password'.split(' '),
  );
  const tls = { ca: await readFile(`${cluster.dir}/certs/ca.crt`) };
  const sentinels = [1, 2].map((id) => splitAddress(sentinelOf(id)));
  const ioredis = (options: { role?: 'slave'; enableReadyCheck?: false }) => {
    const redis = new Redis({
      ...{ name: 'shop', sentinels, username: 'app', password, tls, ...options },
      ...{ sentinelUsername: 'app', sentinelPassword: password, sentinelTLS: tls },
      enableTLSForSentinelMode: true,
    });
    onTestFinished(() => redis.disconnect());
    return redis;
  };
  expect(await ioredis({}).incr('app:n')).toBe(1);
  expect(await ioredis({ role: 'slave', enableReadyCheck: false }).get('app:n')).toBe('1');

  const clientOptions = { username: 'app', password, socket: { tls: true as const, ...tls } };
  const nodeRedis = createSentinel({
    name: 'shop',
    sentinelRootNodes: sentinels,
    sentinelClientOptions: clientOptions,
    nodeClientOptions: clientOptions,
  });
  onTestFinished(() => nodeRedis.destroy());
  await nodeRedis.connect();
  expect(await nodeRedis.incr('app:n')).toBe(2);
});
