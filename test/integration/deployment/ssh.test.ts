/** Deploys the packed tarball to three hosts over ssh. Each test continues from the previous one. */
import { existsSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { canDeployOverSsh, SshCluster } from './ssh-cluster.js';

describe.skipIf(!canDeployOverSsh())('deploy.sh', () => {
  let cluster: SshCluster;
  let tarball: string;
  let failedRequests: () => Promise<readonly string[]>;

  beforeAll(async () => {
    cluster = new SshCluster();
    await cluster.start();
    tarball = await cluster.pack();
  });
  afterAll(() => cluster.network.close());

  it('changes nothing in a dry run', async () => {
    const plan = await cluster.deploy('install', '--package', tarball, '--dry-run');
    expect(plan).toContain('[dry run] Start node 3 (db3.test)');
    expect(existsSync(cluster.state)).toBe(false);
    for (const host of cluster.hosts)
      await host.sh('test ! -e /opt/rkv; test ! -e /etc/rkv; ! id rkv');
  });

  it('installs a cluster in three zones that requires TLS and a password', async () => {
    await cluster.prepare(tarball);
    await cluster.deploy('install', '--package', tarball);
    const { nodes } = await cluster.status();
    expect(nodes.map(({ labels, addresses }) => `${labels.zone} ${addresses.redis}`)).toEqual([
      'a db1.test:7411',
      'b db2.test:7411',
      'c db3.test:7411',
    ]);
    const host = cluster.host(2);
    const get = ['rkv', 'get', 'key', '--endpoints', 'db1.test:7410'];
    expect((await host.spawn(get)).stderr).toContain('TLS');
    expect((await host.spawn([...get, '--cacert', '/etc/rkv/ca.crt'])).exitCode).toBe(4);
    expect(await host.sh('find /etc/rkv /var/lib/rkv -perm /o=rwx -o -name ca.key')).toBe('');
  });

  it('restarts every node under load without a failed request', async () => {
    failedRequests = cluster.network.startLoad('db1.test:7410', cluster.state);
    expect(await failedRequests()).toEqual([]);
    const before = await cluster.pids();
    await cluster.deploy('restart');
    expect((await cluster.pids()).filter((pid, index) => pid === before[index])).toEqual([]);
    expect(await failedRequests()).toEqual([]);
  });

  it('keeps serving when a zone loses power', async () => {
    await cluster.host(1).sh('ip link set eth0 down; kill -9 $(cat /run/rkv.pid)');
    expect(await failedRequests()).toEqual([]);
    await expect.poll(() => cluster.rkv('health')).toBe('degraded: down: node 1');
  });

  it('takes a node back at a new IP address, which DNS publishes after it has started', async () => {
    await cluster.host(1).setAddress('10.0.0.101');
    await cluster.host(1).sh(`
      rm /run/rkv.log
      systemctl restart rkv
      until grep -q 'is up' /run/rkv.log; do sleep 0.1; done`);
    cluster.network.publish({ db1: ['10.0.0.101'], 'db1.test': ['10.0.0.101'] });
    await cluster.rkv('health --wait 60s');
    // Every quorum now needs the node that moved.
    await cluster.host(3).sh('systemctl stop rkv');
    expect(await failedRequests()).toEqual([]);
  });
});
