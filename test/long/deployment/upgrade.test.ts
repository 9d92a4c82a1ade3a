/** Changes a deployed cluster under load with scripts/deploy.sh. The tests run in order. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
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
    await cluster.prepare(tarball);
    await cluster.deploy('install', '--package', tarball);
    failedRequests = cluster.network.startLoad('db1.test:7410', cluster.state);
  }, 1_800_000);
  afterEach(async () => expect(await failedRequests()).toEqual([]));
  keepLogsOnFailure(() => cluster.journals());
  afterAll(() => cluster.network.close());

  it('restarts nothing if nothing has changed, or with the wrong state directory', async () => {
    const before = await cluster.pids();
    await cluster.deploy('install', '--package', tarball);
    const other = `${cluster.state}.other`;
    const { stderr } = await cluster.tryDeploy('install', '--package', tarball, '--state', other);
    expect(stderr).toContain('trusts a CA other than');
    expect(await cluster.pids()).toEqual(before);
  });

  it('stops at the first node that fails, and rolls it back on the next run', async () => {
    const [, ...others] = await cluster.pids();
    const inventory = readFileSync(cluster.inventory, 'utf8');
    writeFileSync(cluster.inventory, `${inventory}logLevel: loud\n`);
    const failed = await cluster.tryDeploy('upgrade', '--package', tarball, '--timeout', '5');
    expect(failed.exitCode).toBe(1);
    expect(failed.stderr).toMatch(/logLevel.*stopped at node 1/s);
    expect((await cluster.tryDeploy('restart', '--timeout', '1')).exitCode).toBe(1);

    writeFileSync(cluster.inventory, inventory);
    await cluster.deploy('upgrade', '--package', tarball);
    expect((await cluster.pids()).slice(1)).toEqual(others);
  });

  it('upgrades every node to a new release', async () => {
    await cluster.network.workstation.sh(`
      cd '${cluster.network.dir}'
      tar -xzf '${tarball}'
      sed -i -E 's/"version": ?"[^"]+"/"version": "99.0.0"/' package/package.json package/oclif.manifest.json
      tar -cf - package | gzip -1 > next.tgz`);
    tarball = join(cluster.network.dir, 'next.tgz');
    await cluster.prepare(tarball);
    await cluster.deploy('upgrade', '--package', tarball);
    expect((await cluster.deploy('status')).match(/99\.0\.0/g)).toHaveLength(3);
  });

  it('adds a host without restarting the others', async () => {
    const before = await cluster.pids();
    await cluster.addHost('a');
    await cluster.deploy('install', '--package', tarball);
    expect((await cluster.status()).nodes[3]).toMatchObject({ id: 4, state: 'up' });
    expect((await cluster.pids()).slice(0, 3)).toEqual(before);
  });

  it('replaces a lost disk', async () => {
    await cluster.host(3).sh('systemctl stop rkv; rm -r /var/lib/rkv');
    await cluster.rkv('node replace 3 --no-wait');
    await cluster.deploy('install', '--package', tarball);
    expect((await cluster.status()).nodes[2]).toMatchObject({ id: 3, state: 'up' });
  });
});
