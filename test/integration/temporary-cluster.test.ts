/** `rkv/testing`, `rkv cluster run`, and the CLI in the environments where they are used. */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { createConnection } from 'node:net';
import { networkInterfaces, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { Cluster, Redis } from 'ioredis';
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  onTestFinished,
} from 'vitest';
import { connect } from '../../src/client/connect.js';
import { listen, listenForClients } from '../../src/common/listener.js';
import { readRecord } from '../../src/launcher/record.js';
import { startCluster, type TestCluster } from '../../src/testing.js';

const BIN = join(import.meta.dirname, '../../bin/run.js');
const hasIpv6 = Object.values(networkInterfaces())
  .flat()
  .some((entry) => entry?.address === '::1');
const CONTAINER_USER = { uid: 12_345, gid: 12_345 };
/** Needs root, and a checkout that other users can read. */
const canSwitchUser = spawnSync(process.execPath, ['--check', BIN], CONTAINER_USER).status === 0;

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rkv-run-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

/** Runs the CLI without HOME or SHELL. */
const rkv = (args: string[], env = {}, user = {}) =>
  execa(process.execPath, [BIN, ...args], {
    env: { PATH: process.env.PATH, TMPDIR: dir, ...env },
    extendEnv: false,
    reject: false,
    ...user,
  });

describe('startCluster', () => {
  let cluster: TestCluster;
  const record = () => readRecord(cluster.env.RKV_HOME!, cluster.env.RKV_CLUSTER!)!;
  beforeAll(async () => {
    cluster = await startCluster({ timeoutMs: 60_000 });
  });
  afterAll(() => cluster?.stop());

  it('has the settings of a Sentinel client', async () => {
    const redis = new Redis(cluster.sentinel);
    onTestFinished(() => redis.disconnect());
    expect(await redis.set('sentinel', 'v')).toBe('OK');
  });

  it('has the seeds of a Redis Cluster client', async () => {
    const redis = new Cluster(cluster.redisClusterNodes);
    onTestFinished(() => redis.disconnect());
    expect(await redis.set('seeded', 'v')).toBe('OK');
    const seeds = record().nodes.map(({ ports }) => `127.0.0.1:${ports!.redisCluster}`);
    expect(cluster.env.REDIS_CLUSTER_NODES).toBe(seeds.join(','));
  });

  it.runIf(hasIpv6)('serves every client port on ::1', async () => {
    const { grpc, http, redis, redisCluster, sentinel } = record().nodes[0]!.ports!;
    await (await connect({ endpoints: [`[::1]:${grpc}`] })).close();
    expect((await fetch(`http://[::1]:${http}/livez`)).status).toBe(200);
    for (const port of [redis, redisCluster, sentinel]) {
      const socket = createConnection(port, '::1').end('PING\r\n');
      expect(`${await once(socket, 'data')}`).toBe('+PONG\r\n');
    }
    const client = new Redis({ host: '::1', port: redis });
    onTestFinished(() => client.disconnect());
    const info = await client.client('INFO');
    expect(info).toContain(` laddr=[::1]:${redis} `);
    const address = / addr=(\[::1\]:\d+) /.exec(info)![1]!;
    expect(await client.call('CLIENT', 'KILL', 'ADDR', address, 'SKIPME', 'no')).toBe(1);
  });

  it('kills and restarts a node, even after the control socket is deleted', async () => {
    const client = await connect({ endpoints: cluster.endpoints, timeoutMs: 30_000 });
    onTestFinished(() => client.close());
    await client.mset([...'abcdefgh'].map((name) => [`user:${name}`, name] as const));
    await cluster.killNode(1);
    await expect(fetch(cluster.httpUrl)).rejects.toThrow();
    rmSync(dirname(record().control!), { recursive: true });
    await cluster.restartNode(1);
    expect(await (await fetch(`${cluster.httpUrl}/v1/kv/user:a`)).text()).toBe('a');
  });

  it('is reachable through CLI aliases and leading flags', async () => {
    const env = { RKV_HOME: cluster.env.RKV_HOME };
    const listed = await rkv(['--name', record().name, 'ls', 'user:', '--limit', '2'], env);
    expect(listed.stdout).toBe('user:a\ta\nuser:b\tb');
    const typo = await rkv(['put', 'k', 'v', '--cluster', 'typo'], env);
    expect(typo.stderr).toContain(`running clusters: ${record().name}`);
  });

  it('leaves nothing behind', async () => {
    const { nodes, control } = record();
    const pids = nodes.map((node) => node.process!.pid);
    await cluster.stop();
    for (const pid of pids) expect(() => process.kill(pid, 0)).toThrow('ESRCH');
    expect([cluster.env.RKV_HOME!, dirname(control!)].filter(existsSync)).toEqual([]);
  });
});

it.runIf(hasIpv6)('refuses a client port that is taken on ::1 only', async () => {
  const other = await listen('[::1]:0', () => {});
  onTestFinished(() => other.close());
  await expect(listenForClients(`127.0.0.1:${other.port}`, () => {})).rejects.toThrow('EADDRINUSE');
});

describe('cluster run', () => {
  const RUN = ['cluster', 'run', '-n', '1', '--'];

  it('passes the addresses and arguments to the command, then cleans up', async () => {
    const script =
      '"$0" put k v && "$0" cluster stop >&2 && echo $RKV_HTTP_URL $REDIS_URL $REDIS_SENTINEL_NAME@$REDIS_SENTINELS "$@"';
    const result = await rkv([...RUN, 'sh', '-c', script, BIN, '--help', '--', '-n']);
    expect(result.exitCode, result.stderr).toBe(0);
    expect(result.stdout).toMatch(
      /^OK\nhttp:\S+:\d+ redis:\/\/(\S+:\d+) mymaster@(?!\1 )\S+:\d+ --help -- -n$/,
    );
    expect(readdirSync(dir)).toEqual([]);
  });

  it("forwards a signal, exits with the command's status and keeps the logs", async () => {
    const script = 'trap "exit 42" TERM; kill $PPID; while sleep 0.1; do :; done';
    const { exitCode, stderr } = await rkv([...RUN, 'sh', '-c', script]);
    expect(exitCode).toBe(42);
    const kept = readdirSync(/node logs are in (.+)/.exec(stderr)![1]!);
    expect(kept.filter((name) => name.startsWith('node-'))).toEqual(['node-1.log']);
  });

  it('cleans up if it is interrupted during startup', async () => {
    const running = rkv([...RUN, 'sleep', '60']);
    await expect.poll(() => readdirSync(dir), { timeout: 30_000, interval: 10 }).not.toEqual([]);
    running.kill('SIGINT');
    expect((await running).exitCode).toBe(130);
    expect(readdirSync(dir)).toEqual([]);
  });

  it('exits with 127 if the command does not exist', { tags: ['nightly'] }, async () => {
    expect((await rkv([...RUN, 'no-such-program'])).exitCode).toBe(127);
    expect(readdirSync(dir)).toEqual([]);
  });
});

describe.runIf(process.platform === 'linux')('interrupting a command', () => {
  /** Lingers after the first signal, so that a duplicate has time to arrive. */
  const REPORT_SIGNALS = `
    setInterval(() => {}, 1000);
    for (const name of ['SIGINT', 'SIGTERM'])
      process.on(name, () => {
        console.log('received', name);
        setTimeout(() => process.exit(), 500);
      });
    console.log('ready');`;

  it.each([
    ['Ctrl-C', 'cluster run -n 1 --'],
    ['Ctrl-C', 'lock job --'],
  ])('delivers one signal for %s to "rkv %s"', expectOneSignal);

  it.each([
    ['Ctrl-C', 'cluster run -n 1 -- setsid'],
    ['Ctrl-C', 'watch k --initial --'],
    ['kill', 'cluster run -n 1 --'],
  ])('delivers one signal for %s to "rkv %s"', { tags: ['nightly'] }, expectOneSignal);

  async function expectOneSignal(source: string, args: string) {
    const env = { TMPDIR: dir, SHELL: '/bin/sh', BIN, NODE: process.execPath, REPORT_SIGNALS };
    if (!args.startsWith('cluster')) {
      const cluster = await startCluster({ nodes: 1 });
      try {
        await rkv(['set', 'k', 'v'], cluster.env);
        await interrupt(source, args, { ...env, ...cluster.env });
      } finally {
        await cluster.stop();
      }
    } else await interrupt(source, args, env);
  }

  async function interrupt(source: string, args: string, env: Record<string, string>) {
    const line = `exec "$BIN" ${args} "$NODE" -e "$REPORT_SIGNALS"`;
    const options = { env, reject: false, detached: true };
    // script(1) provides a terminal.
    const running =
      source === 'kill'
        ? execa('sh', ['-c', line], options)
        : execa('script', ['-qc', line, '/dev/null'], options);
    onTestFinished(() => void running.kill());
    let output = '';
    running.stdout.on('data', (chunk) => {
      output += chunk;
    });
    await expect.poll(() => output, { timeout: 30_000 }).toContain('ready');
    if (source === 'kill') running.kill('SIGINT');
    else running.stdin.write('\x03');
    await running;
    expect(output.match(/received \w+/g)).toEqual(['received SIGINT']);
  }
});

it.runIf(canSwitchUser)(
  'runs a cluster as a user without a passwd entry',
  { tags: ['nightly'] },
  async () => {
    chmodSync(dir, 0o1777);
    const up = await rkv(
      ['cluster', 'start', '-d', '-n', '1', '--ports', 'auto'],
      {},
      CONTAINER_USER,
    );
    const down = await rkv(['cluster', 'stop', '--wipe'], { HOME: '/' }, CONTAINER_USER);
    expect(up.stderr).toContain('set RKV_HOME to keep the data');
    expect([up.exitCode, down.exitCode]).toEqual([0, 0]);
  },
);

it('completes commands in bash', async () => {
  const env = { HOME: dir };
  await rkv(['autocomplete', 'bash'], env);
  const { stdout: setup } = await rkv(['autocomplete', 'script', 'bash'], env);
  const complete = 'COMP_WORDS=(rkv cluster ru); COMP_CWORD=2; _rkv_autocomplete; echo $COMPREPLY';
  expect((await execa('bash', ['-c', `${setup}\n${complete}`])).stdout).toBe('run');
});
