/**
 * Runs the shipped proxy, monitoring and backup settings against a cluster with TLS and access
 * control. Only addresses, paths and passwords are changed.
 */
import { copyFileSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { Redis } from 'ioredis';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { canRun, canRunNightly } from '../../support/dependencies.js';
import {
  type LocalCluster,
  PROJECT,
  releaseBasePort,
  reserveBasePort,
  useSandbox,
  waitFor,
} from '../support.js';

const PASSWORD = 'secret';
const sandbox = useSandbox('all');
let cluster: LocalCluster;
let port: number;

const read = (path: string) => readFileSync(join(PROJECT, path), 'utf8');
const write = (name: string, text: string) => writeFileSync(sandbox.path(name), text);
const withNodes = (text: string, api: string) =>
  text.replace(/db(\d)\.example\.net:\d+/g, (_, id) => cluster.nodes[id - 1]!.addresses[api]!);

/** Runs a program until the test ends. Returns a function that gives its output so far. */
function start(program: string, args: string[], env = {}): () => string {
  const child = execa(program, args, { cwd: sandbox.path(), env, reject: false, all: true });
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await child;
  });
  let output = '';
  child.all.on('data', (chunk) => {
    output += chunk;
  });
  return () => output;
}

beforeAll(async () => {
  cluster = await sandbox.up(['--secure', '--shards', '1']);
  copyFileSync(join(cluster.dir, 'certs/ca.crt'), sandbox.path('ca.crt'));
  const users = { haproxy: '+info', metrics: '', backup: 'backup', app: 'read,write' };
  await Promise.all(
    Object.entries(users).map(([user, rights]) => {
      const add = `user add ${user} --new-password-file - --cluster ${cluster.name} --rights`;
      return sandbox.json([...add.split(' '), rights], { input: PASSWORD });
    }),
  );
  port = await reserveBasePort();
  return () => releaseBasePort(port);
});

it.runIf(canRun('prometheus', ['--version']))(
  'is scraped by Prometheus',
  { tags: ['nightly'] },
  async () => {
    write('prometheus.yaml', withNodes(read('configs/monitoring/prometheus-tls.yaml'), 'http'));
    write('alerts.yaml', read('configs/monitoring/alerts.yaml'));
    write('metrics-password', `${PASSWORD}\n`);
    const address = `127.0.0.1:${port + 1}`;
    start('prometheus', ['--config.file=prometheus.yaml', `--web.listen-address=${address}`]);
    const query = 'count(rkv_tls_certificate_expiry_time_seconds>time())';
    await waitFor('three scrapes', async () =>
      (await (await fetch(`http://${address}/api/v1/query?query=${query}`)).text()).includes('"3"'),
    );
  },
);

it.runIf(canRun('nginx', ['-v']))('serves HTTP behind nginx', async () => {
  const location = /(?<=```nginx\n)[^`]+/
    .exec(read('docs/api.md'))![0]
    .replace('127.0.0.1:7412', cluster.nodes[0]!.addresses.http!)
    .replace('/etc/rkv', sandbox.path());
  const tempPaths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
  write(
    'nginx.conf',
    `daemon off; master_process off; pid nginx.pid; events {}
     http {
       access_log off;
       ${tempPaths.map((name) => `${name}_temp_path ${name};`).join(' ')}
       server { listen 127.0.0.1:${port + 2}; ${location} }
     }`,
  );
  start('nginx', ['-e', 'stderr', '-p', sandbox.path(), '-c', 'nginx.conf']);
  const url = `http://127.0.0.1:${port + 2}/rkv/v1/kv/proxied`;
  expect((await waitFor('nginx', () => fetch(url))).status).toBe(401);
  const headers = { authorization: `Basic ${btoa(`app:${PASSWORD}`)}` };
  expect((await fetch(url, { method: 'DELETE', headers })).ok).toBe(true);
});

const hasRestic = canRun('restic', ['backup', '--stdin-from-command', '--help']);

it.runIf(hasRestic)("is backed up by the timer's commands", { tags: ['nightly'] }, async () => {
  const variables = /rkv-backup\.env <<'END'\n(.*?)\nEND/s
    .exec(read('docs/guide/backup.md'))![1]!
    .replace('/etc/rkv-backup-ca.crt', 'ca.crt')
    .replace(/rest:.*/, 'repository')
    .replaceAll('...', PASSWORD);
  const commands = read('configs/systemd/rkv-backup.service').match(/(?<=^ExecStart=).*/gm)!;
  symlinkSync(join(PROJECT, 'bin/run.js'), sandbox.path('rkv'));
  const script = [withNodes(variables, 'grpc'), 'restic init', ...commands].join('\n');
  const env = { HOME: sandbox.path(), PATH: `${sandbox.path()}:${process.env.PATH}` };
  const { stdout } = await execa('sh', ['-aec', script], { cwd: sandbox.path(), env });
  expect(stdout).toMatch(/snapshot \w+ saved/);
});

it.runIf(canRunNightly('haproxy', ['-v']))(
  'fails over behind HAProxy, which verifies the nodes',
  { tags: ['nightly'] },
  async () => {
    const haproxy = (bindPort: number, env = {}) => {
      const config = withNodes(read('configs/haproxy.cfg'), 'redis').replace(
        ':6379',
        `:${bindPort}`,
      );
      // HAProxy starts with every server up, so only the log shows that a check has passed.
      write(`${bindPort}.cfg`, `${config}    option log-health-checks\n`);
      return start('haproxy', ['-db', '-n', '100', '-f', `${bindPort}.cfg`], {
        CHECK_PASSWORD: PASSWORD,
        CHECK_CA_FILE: 'ca.crt',
        ...env,
      });
    };
    const log = haproxy(port + 3);
    const wrongNameLog = haproxy(port + 4, { CHECK_SERVER_NAME: 'other' });
    await waitFor('the checks', () =>
      [1, 2, 3].every((id) => log().includes(`node${id} succeeded`)),
    );
    await waitFor('the wrong name to fail', () => wrongNameLog().includes('no server available'));

    const client = new Redis(`rediss://app:${PASSWORD}@127.0.0.1:${port + 3}`, {
      tls: { ca: readFileSync(sandbox.path('ca.crt')) },
    }).on('error', () => undefined);
    onTestFinished(() => client.disconnect());
    await client.set('k', 'v');
    const id = /rkv_node_id:(\d)/.exec(await client.info())![1]!;
    await cluster.rkv('cluster', 'kill', id);
    await waitFor('the failed check', () => log().includes(`node${id} is DOWN`));
    expect(await waitFor('another node', () => client.get('k'))).toBe('v');
  },
);
