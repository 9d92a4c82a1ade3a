/** Deploys the packed tarball to three hosts over ssh. Each test continues from the previous one. */
import { existsSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { waitFor } from '../../integration/support.js';
import { keepLogsOnFailure } from '../../support/failure-logs.js';
import { canDeployOverSsh, SshCluster } from './ssh-cluster.js';

describe.skipIf(!canDeployOverSsh())('deploy.sh', () => {
  let cluster: SshCluster;
  let tarball: string;
  let failedRequests: () => Promise<readonly string[]>;

  beforeAll(async () => {
    cluster = new SshCluster();
    await cluster.start();
    tarball = await cluster.pack();
  }, 1_800_000);
  keepLogsOnFailure(() => cluster.journals());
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

  it('runs the node in the sandbox of the unit', async () => {
    const pid = (await cluster.pids())[1];
    const status = await cluster.host(2).sh(`cat /proc/${pid}/status`);
    expect(status).toMatch(/^CapBnd:\s0+$/m);
    expect(status).toMatch(/^NoNewPrivs:\s1$/m);
    const write = cluster.host(2).sh(`nsenter -t ${pid} -m touch /opt/rkv/file`);
    await expect(write).rejects.toThrow('Read-only file system');
    // A long script needs a worker thread and WebAssembly under the system call filter.
    const script = 'local sum = 0 for i = 1, 2e7 do sum = sum + 1 end return sum';
    expect(await cluster.rkv(`exec EVAL '${script}' 0 --timeout 60s`)).toBe('20000000');
  });

  it('is restarted by systemd after a crash, but not with an invalid configuration', async () => {
    const host = cluster.host(2);
    const show = (property: string) => host.sh(`systemctl show --value -p ${property} rkv`);
    await host.sh('systemctl kill -s KILL rkv');
    await waitFor('a restart', async () => (await show('NRestarts')) === '1');
    await cluster.rkv('health --wait 60s');

    await host.sh('echo "logLevel: loud" >> /etc/rkv/rkv.yaml; systemctl restart rkv');
    await waitFor('systemd to give up', async () => (await show('ActiveState')) === 'failed');
    await host.sh(`sed -i '$d' /etc/rkv/rkv.yaml; systemctl start rkv`);
    await cluster.rkv('health --wait 60s');
    expect(await failedRequests()).toEqual([]);
  });

  it('keeps serving when a zone loses power', async () => {
    await cluster
      .host(1)
      .sh('ip link set eth0 down; systemctl kill -s KILL rkv; systemctl stop rkv');
    expect(await failedRequests()).toEqual([]);
    await expect
      .poll(() => cluster.rkv('health'), { timeout: 30_000 })
      .toBe('degraded: down: node 1');
  });

  it('takes a node back at a new IP address, which DNS publishes after it has started', async () => {
    await cluster.host(1).setAddress('10.0.0.101');
    await cluster.host(1).sh(`
      systemctl restart rkv
      pid=$(systemctl show --value -p MainPID rkv)
      until journalctl _PID=$pid | grep -q 'is up'; do sleep 0.1; done`);
    cluster.network.publish({ db1: ['10.0.0.101'], 'db1.test': ['10.0.0.101'] });
    await cluster.rkv('health --wait 60s');
    // Every quorum now needs the node that moved.
    await cluster.host(3).sh('systemctl stop rkv');
    expect(await failedRequests()).toEqual([]);
  });
});
