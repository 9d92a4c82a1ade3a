/**
 * Renders the Helm chart.
 *
 * @module-tag nightly
 */
import { readFileSync } from 'node:fs';
import { execa } from 'execa';
import { describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { CHART, MANIFEST, renderManifest } from '../../../scripts/lib/manifest.js';
import { loadOptions } from '../../../src/config/load.js';
import { RELEASE } from '../../../src/config/release.js';
import { canRunNightly } from '../../support/dependencies.js';

const ARCHIVER = 'archiver.enabled=true,archiver.location=s3://b/p';
const EVERYTHING = `${ARCHIVER},backup.enabled=true,backup.claimName=b,serviceMonitor.enabled=true,prometheusRule.enabled=true`;

async function render(...flags: string[]) {
  const { stdout } = await execa`helm template rkv ${CHART} ${flags}`;
  return parseAllDocuments(stdout).map((document) => document.toJS());
}

const find = async (kind: string, name: string, ...flags: string[]) =>
  (await render(...flags)).find((item) => item.kind === kind && item.metadata.name === name);

const podTemplate = async (...flags: string[]) =>
  (await find('StatefulSet', 'rkv', ...flags)).spec.template;

describe.skipIf(!canRunNightly('helm', ['version']))('the Helm chart', () => {
  it('passes the linter', async () => {
    await execa`helm lint --strict ${CHART} --set ${EVERYTHING}`;
  });

  it('is the source of the plain manifest (npm run gen manifest)', async () => {
    const manifest = await renderManifest();
    expect(readFileSync(MANIFEST, 'utf8')).toBe(manifest);
    expect(manifest).toContain(`image: rkv:${RELEASE}\n`);
  });

  it('restarts no pod to scale', async () => {
    expect(await podTemplate('--is-upgrade', '--set=replicaCount=5')).toEqual(await podTemplate());
  });

  it('passes options in a form that the node accepts', async () => {
    const config = { splitBytes: 5_000_000_000, logLevel: 'debug', holdClusterVersion: true };
    const { spec } = await podTemplate(`--set-json=config=${JSON.stringify(config)}`);
    const variables: { name: string; value: string }[] = spec.containers[0].env;
    const env = Object.fromEntries(variables.map(({ name, value }) => [name, value]));
    expect((await loadOptions({ env })).options).toMatchObject(config);
  });

  it("keeps the nodes' key from jobs, and the admin password from backups and scrapes", async () => {
    const objects = await render('--set', EVERYTHING);
    const objectsWith = (text: string) =>
      objects
        .filter((item) => JSON.stringify(item).includes(text))
        .map(({ kind, metadata }) => `${kind}/${metadata.name}`)
        .sort();
    expect(objectsWith('tls.key')).toEqual(['StatefulSet/rkv']);
    expect(objectsWith('rkv-admin')).toEqual([
      'CronJob/rkv-restore',
      'Job/rkv-drain',
      'Job/rkv-reconcile',
      'Pod/rkv-test',
      'StatefulSet/rkv',
    ]);
  });

  it('admits only nodes to the peer port, and only labeled pods to the others', async () => {
    const { metadata, spec } = await podTemplate();
    const ports: { name: string; containerPort: number }[] = spec.containers[0].ports;
    const select = (isPeer: boolean) =>
      ports
        .filter(({ name }) => (name === 'peer') === isPeer)
        .map(({ containerPort }) => ({ port: containerPort }));
    const podSelector = { matchLabels: metadata.labels };
    const { labels } = (await find('Job', 'rkv-drain')).spec.template.metadata;
    const from = [labels, { 'rkv-client': 'true' }].map((matchLabels) => ({
      podSelector: { matchLabels },
    }));
    expect((await find('NetworkPolicy', 'rkv')).spec).toEqual({
      podSelector,
      policyTypes: ['Ingress'],
      ingress: [
        { ports: select(true), from: [{ podSelector }] },
        { ports: select(false), from },
      ],
    });
  });

  it('also admits the listed clients', async () => {
    const app = { podSelector: { matchLabels: { app: 'shop' } } };
    const policy = await find(
      'NetworkPolicy',
      'rkv',
      `--set-json=networkPolicy.clients=${JSON.stringify([app])}`,
    );
    expect(policy.spec.ingress[1].from.slice(2)).toEqual([app]);
  });

  it('gives nodes without TLS a peer secret, and no other pod', async () => {
    const objects = await render('--set', `${EVERYTHING},tls.enabled=false`);
    const [secret, nodes, ...others] = objects.filter((item) =>
      JSON.stringify(item).includes('rkv-peer'),
    );
    expect([secret.kind, secret.immutable, nodes.kind, others]).toEqual([
      'Secret',
      true,
      'StatefulSet',
      [],
    ]);
    expect(atob(secret.data.secret)).toMatch(/^\w{48}$/);
    const { containers, volumes } = nodes.spec.template.spec;
    expect(containers[0].env).toContainEqual({
      name: 'RKV_PEER_SECRET_FILE',
      value: '/etc/rkv/peer-secret',
    });
    expect(volumes[0].projected.sources).toContainEqual({
      secret: { name: 'rkv-peer', items: [{ key: 'secret', path: 'peer-secret' }] },
    });
    expect(
      await find('Secret', 'rkv-peer', '--set=tls.enabled=false,auth.peerSecretName=own'),
    ).toBeUndefined();
  });

  it('has the alerts of configs/monitoring (npm run gen docs)', async () => {
    const alerts = parse(readFileSync(`${CHART}/../../monitoring/alerts.yaml`, 'utf8'));
    expect((await find('PrometheusRule', 'rkv', '--set', EVERYTHING)).spec).toEqual(alerts);
  });

  it('stops a backup that hangs', async () => {
    const { spec } = await find('CronJob', 'rkv-backup', '--set', EVERYTHING);
    expect(spec.jobTemplate.spec.activeDeadlineSeconds).toBe(12 * 3600);
  });

  it('runs one archiver, creates its user, and gives a restore the same access to S3', async () => {
    const values = `--set=${ARCHIVER},archiver.args={--retain=30d},backup.serviceAccountName=role,backup.envFrom[0].secretRef.name=aws`;
    const { spec } = await find('Deployment', 'rkv-archiver', values);
    expect(spec).toMatchObject({ replicas: 1, strategy: { type: 'Recreate' } });
    expect(spec.template.spec.containers[0].args.slice(2)).toEqual(['--retain=30d']);
    const restore = (await find('CronJob', 'rkv-restore', values)).spec.jobTemplate.spec;
    const env = expect.arrayContaining([{ name: 'ARCHIVE', value: 's3://b/p' }]);
    for (const { template } of [spec, restore]) {
      const containers = [{ env, envFrom: [{ secretRef: { name: 'aws' } }] }];
      expect(template.spec).toMatchObject({ serviceAccountName: 'role', containers });
      expect(JSON.stringify(template)).not.toContain('/backups');
      expect(template.spec.containers[0].resources.limits.memory).toBe('1Gi');
    }
    const hook = JSON.stringify(await find('Job', 'rkv-reconcile', values));
    expect(hook).toMatch(/post-install.*ensure_user backup.*rkv-backup/);
  });

  it.each([
    ['s3://b/p', false],
    ['/backups/archive', true],
  ])('mounts the claim in an archiver for %s: %s', async (location, isMounted) => {
    const values = `--set=${EVERYTHING},archiver.location=${location}`;
    const archiver = await find('Deployment', 'rkv-archiver', values);
    expect(JSON.stringify(archiver).includes('claimName')).toBe(isMounted);
  });

  it('passes the arguments of a restore literally, and starts none', async () => {
    const args = JSON.stringify(['a.rkvb', '--prefix=$(HOME) "x', '--database', 1]);
    const { spec } = await find(
      'CronJob',
      'rkv-restore',
      '--set=backup.claimName=b',
      `--set-json=restore.args=${args}`,
    );
    expect(spec.suspend).toBe(true);
    const [container] = spec.jobTemplate.spec.template.spec.containers;
    expect(container.args.slice(2)).toEqual(['a.rkvb', '--prefix=$$(HOME) "x', '--database', '1']);
  });

  it.each([
    ['2Gi', '2GiB', '2049 mib'],
    ['2G', '2gb', '1.9GiB'],
    ['1.5Gi', 1536 * 2 ** 20, 1536 * 2 ** 20 + 1],
    [1e9, 0, '1001MB'],
    ['1e9', '900MiB', '1GiB'],
  ])('with a memory limit of %s, accepts %s and rejects %s', async (limit, fits, exceeds) => {
    const withMemory = (memory: string | number) =>
      render(
        `--set-json=resources.limits.memory=${JSON.stringify(limit)},config.memory=${JSON.stringify(memory)}`,
      );
    await withMemory(fits);
    await expect(withMemory(exceeds)).rejects.toThrow('is above resources.limits.memory');
  });

  it.each([
    ['replicaCount=2', 'replicaCount'],
    ['replicas=5', 'replicas'],
    ['config.replicas=5', 'at least config.replicas'],
    ['config.loglevel=debug', 'config.loglevel is not an option'],
    ['config.nodeId=1', 'nodeId'],
    ['config.memory=1Gi', 'config.memory must be a size'],
    ['restore.args={a.rkvb}', 'backup.claimName'],
    ['resources.limits=null', 'limits'],
    ['backup.enabled=true', 'backup.claimName'],
    ['archiver.enabled=true', 'set archiver.location'],
    ['archiver.location=/backups/a', 'needs backup.claimName'],
    ['archiver.location=/tmp/a,backup.claimName=b', 'location'],
  ])('rejects %s', async (values, reason) => {
    const stderr = expect.stringContaining(reason);
    await expect(render('--set', values)).rejects.toMatchObject({ stderr });
  });
});
