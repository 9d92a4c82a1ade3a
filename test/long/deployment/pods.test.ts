/**
 * Runs the commands, environment and probes of the Dockerfile, the Compose file and the StatefulSet
 * as plain processes on test hosts. This covers what compose.test.ts cannot: slow or changing DNS,
 * and the pods' lifecycle. No kubelet is involved.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFailed } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import type { ClusterStatus } from '../../../src/common/status.js';
import {
  canCreateHosts,
  FIXTURES,
  type Host,
  Network,
} from '../../integration/deployment/network.js';
import { PROJECT, waitFor } from '../../integration/support.js';

const read = (file: string): string => readFileSync(join(PROJECT, file), 'utf8');
const finalStage =
  read('Dockerfile')
    .replaceAll('\\\n', '')
    .split(/^FROM /m)
    .at(-1) ?? '';
const instruction = (name: string): string =>
  new RegExp(`^${name} (.*)`, 'm').exec(finalStage)?.[1] ?? '';
const IMAGE_ENV = Object.fromEntries(
  instruction('ENV')
    .split(/ +/)
    .map((pair) => pair.split(/=(.*)/, 2)),
);
const [USER = ''] = instruction('USER').split(':');
const ENTRYPOINT: string[] = JSON.parse(instruction('ENTRYPOINT'));
const IDS = [1, 2, 3];

describe.skipIf(!canCreateHosts())('containers', () => {
  let network: Network;
  let secrets: string;
  let hosts: Map<number, Host>;
  const host = (id: number) => hosts.get(id) as Host;

  /** Creates a host with the image's files, taken from the current build. */
  async function addContainer(id: number): Promise<void> {
    hosts.set(id, await network.addHost(`container${id}`, `10.0.0.1${id}`));
    await host(id).sh(`
      install -D -m 644 -t /opt/rkv package.json oclif.manifest.json
      for dir in bin dist proto node_modules; do
        mkdir /opt/rkv/$dir
        mount --bind -o ro $dir /opt/rkv/$dir
      done
      ${instruction('RUN')}
      mount --bind '${secrets}' /etc/rkv`);
  }

  function run(id: number, argv: string[], env = {}, writable = instruction('VOLUME')) {
    const confine = ['unshare', '--mount', 'sh', join(FIXTURES, 'confine.sh'), USER, writable];
    const child = host(id).spawn([...confine, ...argv], { ...IMAGE_ENV, ...env });
    onTestFailed(async () => void process.stderr.write(`${(await child).all}\n`));
    return child;
  }

  const signal = (id: number, name: string) =>
    host(id).sh(
      `pid=$(cat /run/rkv.pid); kill -${name} $pid; while kill -0 $pid; do sleep 0.05; done`,
    );

  beforeEach(async () => {
    network = new Network();
    await network.start();
    secrets = join(network.dir, 'secrets');
    hosts = new Map();
    await network.workstation.sh(`install -d -o ${USER} '${secrets}'`);
    for (const id of IDS) await addContainer(id);
  });
  afterEach(() => network.close());

  it('forms the Compose cluster although DNS is slower than the dial timeout', async () => {
    const { services } = parse(read('compose.yaml'), { merge: true });
    const setUp = [...services.secrets.entrypoint, ...services.secrets.command];
    for (const _ of ['first start', 'second start']) {
      expect((await run(1, setUp, {}, '/etc/rkv')).exitCode).toBe(0);
    }
    network.publish(Object.fromEntries(IDS.map((id) => [`rkv${id}`, [`10.0.0.1${id}`]])), 4000);
    for (const id of IDS) {
      const { command, environment } = services[`rkv${id}`];
      void run(id, [...ENTRYPOINT, ...command], environment);
    }
    const { healthcheck, environment } = services.rkv1;
    const isHealthy = async () => !(await host(1).spawn(healthcheck.test.slice(1))).failed;
    expect(await isHealthy()).toBe(false);
    await host(1).sh('rkv health --wait 60s', { ...IMAGE_ENV, ...environment });
    await waitFor('the health check to pass', isHealthy);
  });

  it('waits for the name in a listen address to point to its own host', async () => {
    network.publish({ 'db.test': ['10.0.0.99'] });
    const flags = ['--insecure-listen', '--advertise-host=db.test', '--listen-grpc=db.test:7410'];
    let log = '';
    run(1, [...ENTRYPOINT, 'serve', ...flags]).all.on('data', (chunk) => {
      log += chunk;
    });
    await waitFor('the node to wait', () => log.includes('waiting for a name'));
    network.publish({ 'db.test': ['10.0.0.11'] });
    expect(await host(2).sh('rkv health --wait 60s --endpoints db.test:7410')).toBe('ok');
  });

  it('bootstraps, updates, reschedules and scales the StatefulSet', async () => {
    const objects = parseAllDocuments(read('configs/kubernetes/rkv.yaml')).map((doc) => doc.toJS());
    const { data: config } = objects.find(({ kind }) => kind === 'ConfigMap');
    const { spec } = objects.find(({ kind }) => kind === 'StatefulSet');
    const [container] = spec.template.spec.containers;
    const domain = `${spec.serviceName}.prod.svc`;
    const startPod = (id: number, overrides = {}) => {
      const fields = { POD_NAME: `rkv-${id}`, POD_NAMESPACE: 'prod', ZONE: id < 4 ? `z${id}` : '' };
      void run(id, [...container.command, ...container.args], {
        ...config,
        ...fields,
        ...overrides,
      });
    };
    const { scheme, path, port: portName } = container.readinessProbe.httpGet;
    const { containerPort } = container.ports.find(
      ({ name }: { name: string }) => name === portName,
    );
    const probe = `sleep 0.2; curl -fsk ${scheme}://127.0.0.1:${containerPort}${path}`;
    const waitUntilReady = (id: number) => waitFor(`pod ${id}`, () => host(id).sh(probe), 60_000);
    const assign = async (id: number, ip: string) => {
      await host(id).setAddress(ip);
      network.publish({ [`rkv-${id}.${domain}`]: [ip] });
    };
    const rkv = (args: string) => host(1).sh(`rkv ${args}`, { ...IMAGE_ENV, ...config });
    await host(1).sh(`
      cd /etc/rkv
      rkv cert ca --dir .
      rkv cert node node --dir . --host '*.${domain}'
      echo correct-horse-battery > admin-password
      chgrp ${USER} *
      chmod 440 *`);

    // The pods run before their names exist.
    for (const id of IDS) startPod(id);
    for (const id of IDS) await waitFor('the peer port', () => host(id).sh('ss -ltn | grep :7413'));
    for (const id of IDS) await assign(id, `10.0.0.1${id}`);
    for (const id of IDS) await waitUntilReady(id);
    await rkv('set key value');

    // All pods crash and come back with each other's addresses.
    await Promise.all(IDS.map((id) => signal(id, 'KILL')));
    for (const id of IDS) await assign(id, `10.0.0.1${(id % 3) + 1}`);
    for (const id of IDS) startPod(id);
    for (const id of IDS) await waitUntilReady(id);
    expect(await rkv('get key')).toBe('value');

    // A rolling update, paced only by the readiness probe, gives every pod a new address.
    const failedRequests = network.startLoad(`rkv-1.${domain}:7410`, secrets);
    expect(await failedRequests()).toEqual([]);
    for (const id of [3, 2, 1]) {
      await signal(id, 'TERM');
      await assign(id, `10.0.0.2${id}`);
      startPod(id, { CLUSTER_STATE: 'existing' });
      await waitUntilReady(id);
    }
    expect(await failedRequests()).toEqual([]);

    await addContainer(4);
    await assign(4, '10.0.0.24');
    network.publish({ [domain]: [4, ...IDS].map((id) => `10.0.0.2${id}`) });
    startPod(4);
    await waitUntilReady(4);
    const { nodes }: ClusterStatus = JSON.parse(await rkv('status --json'));
    expect(nodes.map(({ labels }) => labels.zone)).toEqual(['z1', 'z2', 'z3', undefined]);
    expect(await failedRequests()).toEqual([]);
  });
});
