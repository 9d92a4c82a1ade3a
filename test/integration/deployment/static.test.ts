/** Validates the deployment files with the tools that consume them. */

import { readdirSync, readFileSync } from 'node:fs';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { CHART, MANIFEST } from '../../../scripts/lib/manifest.js';
import { loadOptions } from '../../../src/config/load.js';
import { RELEASE } from '../../../src/config/release.js';
import { canRun, canRunNightly } from '../../support/dependencies.js';
import { PROJECT, waitFor } from '../support.js';
import { canCreateHosts, Network } from './network.js';

const run = execa({ cwd: PROJECT, all: true });

it.skipIf(!canRun('shellcheck', ['--version']))('passes ShellCheck', async () => {
  await run`shellcheck scripts/deploy.sh scripts/deploy/host.sh`;
});

it.skipIf(!canRun('systemd-analyze', ['--version']))('has valid, hardened units', async () => {
  for (const name of readdirSync(`${PROJECT}/configs/systemd`)) {
    const unit = `configs/systemd/${name}`;
    // Unknown settings only cause warnings.
    expect((await run`systemd-analyze verify ${unit}`).all).not.toContain(name);
    if (name.endsWith('.service'))
      await run`systemd-analyze security --offline=true --threshold=20 ${unit}`;
  }
});

it.skipIf(!canRun('docker-compose', ['version']))('has a valid Compose file', async () => {
  expect((await run`docker-compose config --quiet`).all).toBe('');
});

it('has a Kubernetes manifest that starts this release with valid options', async () => {
  const objects = parseAllDocuments(readFileSync(MANIFEST, 'utf8')).map((item) => item.toJS());
  const [node] = objects.find(({ kind }) => kind === 'StatefulSet').spec.template.spec.containers;
  expect(node.image).toBe(`rkv:${RELEASE}`);
  const env = Object.fromEntries(node.env.map(({ name, value }) => [name, value]));
  expect((await loadOptions({ env })).options).toMatchObject({
    adminPasswordFile: '/etc/rkv/password',
    tlsKeyFile: '/etc/rkv/tls.key',
  });
});

const hasKubernetes = canRunNightly('sh', [
  '-c',
  'command -v helm && command -v etcd && command -v kube-apiserver && command -v kubectl',
]);

it.skipIf(!hasKubernetes || !canCreateHosts())(
  'is accepted by a Kubernetes API server as a restricted workload',
  { tags: ['nightly'] },
  async () => {
    const network = new Network();
    onTestFinished(() => network.close());
    await network.start();
    const { workstation } = network;
    await workstation.sh(`
    cd /run
    ssh-keygen -q -t ecdsa -m PEM -N '' -f key
    echo test,test,1,system:masters > tokens
    etcd > etcd.log 2>&1 &
    kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir . --advertise-address 10.0.0.1 \
      --token-auth-file tokens --service-cluster-ip-range 10.1.0.0/24 --service-account-issuer test \
      --service-account-key-file key --service-account-signing-key-file key > api.log 2>&1 &`);
    const kubectl = (args: string) =>
      workstation.sh(
        `kubectl -s https://127.0.0.1:6443 --insecure-skip-tls-verify --token test ${args}`,
        { HOME: '/run' },
      );
    const probe = 'sleep 0.3; curl -fsk --oauth2-bearer test https://127.0.0.1:6443/readyz';
    await waitFor('the API server', () => workstation.sh(probe), 90_000);
    await kubectl('create namespace rkv');
    await kubectl('label namespace rkv pod-security.kubernetes.io/warn=restricted');
    const output = await kubectl('apply --validate=strict -f configs/kubernetes 2>&1');
    expect(output).toContain('statefulset.apps/rkv created');
    expect(output).not.toContain('PodSecurity');

    // No controller runs that would create this account.
    await kubectl('create serviceaccount default -n rkv');
    const values =
      'backup.enabled=true,backup.claimName=b,archiver.enabled=true,archiver.location=/backups/a,tls.enabled=false,zones.enabled=false';
    await workstation.sh(`helm template other ${CHART} -n rkv --set ${values} > /run/other.yaml`);
    const withHooks = await kubectl('apply --validate=strict -f /run/other.yaml 2>&1');
    expect(withHooks).toContain('job.batch/other-rkv-drain created');
    expect(withHooks).toContain('deployment.apps/other-rkv-archiver created');
    expect(withHooks).not.toContain('PodSecurity');
  },
);

it.skipIf(!canRun('actionlint', ['-version']))('has valid workflows', async () => {
  const names = ['ci', 'nightly', 'platforms', 'pull-request', 'release'];
  const workflows = names.map((name) => `.github/workflows/${name}.yml`);
  await run`actionlint ${workflows}`;
});
