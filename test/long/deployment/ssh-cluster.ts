/** Hosts with a real systemd and sshd, and a workstation that runs scripts/deploy.sh against them. */
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect } from 'vitest';
import type { ClusterStatus } from '../../../src/api/status.js';
import { canCreateHosts, type Host, Network } from '../../integration/deployment/network.js';
import { PROJECT, waitFor } from '../../integration/support.js';
import { canRun } from '../../support/dependencies.js';
import { canBuildDebian, debianTree } from './debian.js';

const DEPLOY = join(PROJECT, 'scripts/deploy.sh');

export const canDeployOverSsh = (): boolean =>
  canCreateHosts() && canBuildDebian() && canRun('systemd-nspawn', ['--version']);

export class SshCluster {
  readonly network = new Network();
  readonly hosts: Host[] = [];
  readonly inventory = join(this.network.dir, 'inventory');
  readonly state = `${this.inventory}.state`;
  readonly #sshConfig = join(this.network.dir, 'ssh_config');
  readonly #key = join(this.network.dir, 'key');

  /** Creates three empty hosts in three zones. */
  async start(): Promise<void> {
    await this.network.start();
    await execa('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', this.#key]);
    writeFileSync(
      this.#sshConfig,
      `IdentityFile ${this.#key}
       UserKnownHostsFile ${this.network.dir}/known_hosts
       StrictHostKeyChecking accept-new
       KexAlgorithms curve25519-sha256
       LogLevel ERROR\n`,
    );
    for (const zone of ['a', 'b', 'c']) await this.addHost(zone);
  }

  /** Creates a host and lists it in the inventory. The ssh user needs sudo, except on host 1. */
  async addHost(zone: string): Promise<void> {
    const id = this.hosts.length + 1;
    const ip = `10.0.0.1${id}`;
    const host = await this.network.addHost(`db${id}`, ip, await debianTree());
    this.hosts.push(host);
    this.network.publish({ [`db${id}`]: [ip], [`db${id}.test`]: [ip] });
    appendFileSync(this.inventory, `${id} db${id}.test ${zone} deployer@db${id}\n`);
    await waitFor(`sshd on host ${id}`, () => host.sh('systemctl is-active ssh'), 120_000);
    await host.sh(`
      useradd ${id === 1 ? '-o -u 0' : ''} -m -s /bin/sh -p '*' deployer
      echo 'deployer ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers
      mkdir /home/deployer/.ssh
      echo '${readFileSync(`${this.#key}.pub`, 'utf8')}' > /home/deployer/.ssh/authorized_keys`);
  }

  host(id: number): Host {
    return this.hosts[id - 1] as Host;
  }

  /** Packs the current build and returns the tarball's path. */
  async pack(): Promise<string> {
    const { dir } = this.network;
    const args = ['pack', '--silent', '--ignore-scripts', '--pack-destination', dir];
    return join(dir, (await execa('npm', args, { cwd: PROJECT })).stdout);
  }

  /** Runs outside the test network, which has no route to the npm registry. */
  async prepare(tarball: string): Promise<void> {
    await execa(DEPLOY, ['prepare', this.inventory, '--package', tarball]);
  }

  tryDeploy(command: string, ...args: string[]) {
    const common = ['--ssh-config', this.#sshConfig, '--timeout', '60'];
    return this.network.workstation.spawn([DEPLOY, command, this.inventory, ...common, ...args]);
  }

  async deploy(command: string, ...args: string[]): Promise<string> {
    const { exitCode, all } = await this.tryDeploy(command, ...args);
    expect(exitCode, all).toBe(0);
    return all;
  }

  /** Runs the CLI on the workstation, as admin. */
  rkv(args: string): Promise<string> {
    return this.network.workstation.sh(`node bin/run.js ${args}`, {
      RKV_ENDPOINTS: 'db2.test:7410',
      RKV_CACERT: join(this.state, 'ca.crt'),
      RKV_PASSWORD_FILE: join(this.state, 'admin-password'),
    });
  }

  async status(): Promise<ClusterStatus> {
    return JSON.parse(await this.rkv('status --json'));
  }

  /** The logs of all nodes, with an error message in place of a host that is down. */
  async journals(): Promise<string> {
    const read = (host: Host) => host.sh('journalctl --no-pager -u rkv').catch(String);
    return (await Promise.all(this.hosts.map(read))).join('\n');
  }

  /** The process ID of the node on each host, or 0 if it is stopped. */
  pids(): Promise<string[]> {
    return Promise.all(this.hosts.map((host) => host.sh('systemctl show --value -p MainPID rkv')));
  }
}
