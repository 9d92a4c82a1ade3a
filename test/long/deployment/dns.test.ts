/**
 * Runs the commands, environment and probes of the Dockerfile and the Compose file as plain
 * processes on test hosts. This covers what compose.test.ts cannot: slow or changing DNS.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFailed } from 'vitest';
import { parse } from 'yaml';
import { keepResult } from '../../../scripts/lib/test-results.js';
import {
  canCreateHosts,
  FIXTURES,
  type Host,
  Network,
} from '../../integration/deployment/network.js';
import { PROJECT, waitFor } from '../../integration/support.js';
import { failurePath } from '../../support/failure-logs.js';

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
    onTestFailed(async ({ task }) =>
      keepResult(`${failurePath(task)}/nodes.log`, `${(await child).all}\n`),
    );
    return child;
  }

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
});
