/** Builds the Dockerfile and runs compose.yaml with Podman. Each test continues from the last. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { canCreateHosts, Network } from '../../integration/deployment/network.js';
import { waitFor } from '../../integration/support.js';
import { canRun } from '../../support/dependencies.js';
import { keepLogsOnFailure } from '../../support/failure-logs.js';
import { buildImage, canBuildImage } from './image.js';

const NODES = ['rkv1', 'rkv2', 'rkv3'];
const canRunContainers =
  canCreateHosts() && canBuildImage() && canRun('sh', ['-c', 'command -v docker-compose']);

describe.skipIf(!canRunContainers)('containers', () => {
  let dir: string;
  let env: Record<string, string>;
  let network: Network;

  /** The engine runs on the test workstation, so that its bridges and firewall rules stay there. */
  const sh = (script: string) => network.workstation.sh(script, env);
  const compose = (args: string) => sh(`docker-compose ${args}`);
  const rkv = (port: number, args: string) =>
    sh(`node bin/run.js ${args} --endpoints localhost:${port} \
      --cacert ${dir}/state/ca.crt --password-file ${dir}/state/admin-password`);

  async function up(): Promise<void> {
    await compose('up --detach --no-build');
    // Without systemd, Podman does not schedule health checks.
    for (const node of NODES)
      await waitFor(node, () => sh(`podman healthcheck run rkv-${node}-1`), 120_000);
  }

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rkv-podman-'));
    const tags = ['secrets', ...NODES].map((service) => `docker.io/library/rkv-${service}`);
    env = { ...(await buildImage(dir, tags)), DOCKER_HOST: 'unix:///run/podman.sock' };
    network = new Network();
    await network.start();
    void network.workstation.spawn(['podman', 'system', 'service', '-t0', env.DOCKER_HOST!], env);
    await waitFor('Podman', () => compose('ls'));
  }, 1_800_000);

  keepLogsOnFailure(() => compose('logs'));

  afterAll(async () => {
    await network?.workstation.spawn(['podman', 'rm', '--all', '--force', '--time', '0'], env);
    await network?.close();
    if (existsSync(dir)) rmSync(dir, { recursive: true });
  });

  it('starts a cluster with TLS and a password on the published ports', async () => {
    await up();
    await compose(`cp rkv1:/etc/rkv ${dir}/state`);
    await rkv(7410, 'set first 1');
    expect(await rkv(7430, 'get first')).toBe('1');
    await expect(sh('node bin/run.js get first --endpoints localhost:7410')).rejects.toThrow('TLS');
  });

  it('serves while a container is dead, and catches it up when it is recreated', async () => {
    await compose('kill rkv1');
    await compose('rm --force rkv1');
    await rkv(7420, 'set second 2 --timeout 30s');
    await up();
    await rkv(7410, 'health --wait 60s');
    expect(await rkv(7410, 'get second')).toBe('2');
  });

  it('keeps the data when every container is killed and recreated', async () => {
    await compose('kill');
    await compose('down');
    await up();
    expect([await rkv(7410, 'get first'), await rkv(7420, 'get second')]).toEqual(['1', '2']);
    await compose('down');
  });

  it('stays within a memory limit on a read-only root, and stops cleanly', async () => {
    await sh(`podman run --detach --name single --read-only --read-only-tmpfs=false --cap-drop all \
      --memory 512m --memory-swap 512m --publish 127.0.0.1:7410-7412:7410-7412 \
      rkv-rkv1 serve --insecure-listen --advertise-host localhost`);
    const cli = (args: string) => sh(`node bin/run.js ${args} --endpoints localhost:7410`);
    await cli('health --wait 60s');
    const limits =
      'cat /sys/fs/cgroup/memory.max || cat /sys/fs/cgroup/memory/memory.limit_in_bytes';
    expect(await sh(`podman exec single sh -c '${limits}'`)).toBe(String(512 * 2 ** 20));
    await expect(sh('podman exec single touch /tmp/file')).rejects.toThrow('Read-only file system');
    // More data than the container has memory.
    await sh(`node --input-type=module -e "
      import { randomBytes } from 'node:crypto';
      import { Redis } from 'ioredis';
      const redis = new Redis(7411);
      let next = 0;
      await Promise.all(Array.from({ length: 64 }, async () => {
        while (next < 150_000) await redis.set('key:' + next++, randomBytes(4096));
      }));
      await redis.set('last', 'written');
      redis.disconnect();"`);
    expect(await cli('get last')).toBe('written');
    await sh('podman stop --time 30 single');
    expect(await sh("podman inspect -f '{{.State.OOMKilled}} {{.State.ExitCode}}' single")).toBe(
      'false 0',
    );
  });
});
