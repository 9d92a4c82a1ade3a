/**
 * Operates the Helm chart on a real Kubernetes cluster, as docs/guide/kubernetes.md describes. Each
 * test continues from the last, and a client in a pod writes throughout.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { parse } from 'yaml';
import type { ClusterStatus } from '../../../src/api/status.js';
import { PROJECT } from '../../integration/support.js';
import { keepLogsOnFailure } from '../../support/failure-logs.js';
import { buildImage, canBuildImage } from './image.js';
import { canRunKubernetes, KubernetesCluster, NODES } from './kubernetes-cluster.js';

const CHART = 'configs/helm/rkv';
const IMAGE = 'localhost/rkv';
const PODS = 'pods -l app.kubernetes.io/component=node';
const TIMEOUT = '--timeout 8m';

const eventually = <T>(check: () => Promise<T>) =>
  vi.waitFor(check, { timeout: 300_000, interval: 4000 });

/** What Kubernetes would change on this machine if it were not isolated. */
async function machineState(): Promise<string> {
  const { stdout } = await execa`sh -c ${`
    sysctl -a --pattern 'panic|overcommit|keys.root|conntrack_(max|buckets)|ip_forward|all.route_localnet'
    find /sys/fs/cgroup -name kubepods
    find /run /var/lib /var/log -maxdepth 1 -name 'kube*' -o -name pods
    iptables-legacy-save | grep KUBE
    ip -brief link`}`;
  return stdout;
}

describe.skipIf(!canRunKubernetes() || !canBuildImage())('the Helm chart on Kubernetes', () => {
  let dir: string;
  let cluster: KubernetesCluster;
  let stateBefore: string;

  const kubectl = (args: string) => cluster.sh(`kubectl ${args}`);
  const get = (objects: string, path: string) => kubectl(`get ${objects} -o jsonpath='{${path}}'`);
  /** kubectl's own wait can hang if the StatefulSet recreates a pod under the same name. */
  const deletePods = async (pods: string, flags = '') => {
    const uids = async (objects: string) => (await get(objects, '..metadata.uid')).split(' ');
    const deleted = await uids(pods);
    await kubectl(`delete ${pods} --wait=false ${flags}`);
    await eventually(async () =>
      expect((await uids(PODS)).filter((uid) => deleted.includes(uid))).toEqual([]),
    );
  };
  const upgrade = (values: string, timeout = TIMEOUT) =>
    cluster.sh(`helm upgrade rkv ${CHART} --reuse-values --set ${values} --wait ${timeout}`);
  const status = async (): Promise<ClusterStatus> =>
    JSON.parse(await kubectl('exec rkv-2 -- rkv status -o json'));

  const podCount = async () => Number(await get('statefulset rkv', '.spec.replicas'));
  const rkv = (args: string) => kubectl(`exec rkv-1 -- rkv ${args}`);
  const backupDir = async () =>
    get(`pv ${await get('pvc backups', '.spec.volumeName')}`, '.spec.local.path');

  /** Starts a job from one of the chart's CronJobs, and returns its log. Throws the log if it fails. */
  async function runJob(name: 'backup' | 'restore'): Promise<string> {
    await kubectl(`create job ${name} --from cronjob/rkv-${name}`);
    const conditions = () => get(`job ${name}`, '.status.conditions[*].type');
    await eventually(async () => expect(await conditions()).toMatch(/Complete|Failed/));
    const [outcome, log] = [await conditions(), await kubectl(`logs job/${name}`)];
    await kubectl(`delete job ${name}`);
    if (outcome.includes('Failed')) throw new Error(log);
    return log;
  }

  async function restore(...args: string[]): Promise<string> {
    await cluster.sh(
      `helm upgrade rkv ${CHART} --reuse-values --no-hooks --set-json restore.args='${JSON.stringify(args)}'`,
    );
    return runJob('restore');
  }

  function expectZoneSpread({ nodes, shards }: ClusterStatus): void {
    const zoneOf = new Map(nodes.map(({ id, labels }) => [id, labels.zone]));
    for (const { members } of shards)
      expect(members.map(({ node }) => zoneOf.get(node)).sort()).toEqual(
        NODES.map(({ zone }) => zone),
      );
  }

  /** Reads back every acknowledged write. Returns their number, and the errors since the last call. */
  async function expectNoLostWrite(): Promise<{ keys: number; errors: string[] }> {
    const url = '/api/v1/namespaces/prod/pods/writer:8080/proxy/';
    const report = JSON.parse(await kubectl(`get --request-timeout 3m --raw ${url}`));
    expect(report.inconsistencies).toEqual([]);
    return report;
  }

  /** Waits until the members are exactly the pods, and each is ready and holds data. */
  function waitUntilHealthy(pods: number): Promise<ClusterStatus> {
    return eventually(async () => {
      expect(await get('statefulset rkv', '.status.readyReplicas')).toBe(String(pods));
      const current = await status();
      const holders = current.shards.flatMap(({ members }) => members.map(({ node }) => node));
      expect(
        current.nodes
          .map(({ id, labels, state }) => [labels.ordinal, state, holders.includes(id)])
          .sort(),
      ).toEqual(Array.from({ length: pods }, (_, index) => [String(index + 1), 'up', true]));
      expect(current.cluster.health).toBe('ok');
      expectZoneSpread(current);
      return current;
    });
  }

  /** Also requires that no write has failed or been lost. */
  async function expectHealthy(pods: number): Promise<ClusterStatus> {
    const healthy = await waitUntilHealthy(pods);
    expect((await expectNoLostWrite()).errors).toEqual([]);
    return healthy;
  }

  async function startWriter(): Promise<void> {
    const { podSecurityContext } = parse(readFileSync(join(PROJECT, CHART, 'values.yaml'), 'utf8'));
    const script = readFileSync(join(import.meta.dirname, 'fixtures/writer.mjs'), 'utf8');
    const container = {
      name: 'writer',
      image: `${IMAGE}:old`,
      command: ['node', '--input-type=module', '-e', script],
      env: [
        { name: 'LIBRARY', value: '/opt/rkv/dist/src/index.js' },
        { name: 'ENDPOINT', value: 'rkv.prod.svc:7410' },
        { name: 'CA', valueFrom: { secretKeyRef: { name: 'rkv-tls', key: 'ca.crt' } } },
        { name: 'PASSWORD', valueFrom: { secretKeyRef: { name: 'rkv-admin', key: 'password' } } },
      ],
      readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 2 },
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    };
    await cluster.create({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'writer' },
      spec: {
        restartPolicy: 'Never',
        securityContext: podSecurityContext,
        containers: [container],
      },
    });
    await kubectl('wait pod writer --for condition=Ready --timeout 2m');
  }

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rkv-kubernetes-'));
    stateBefore = await machineState();
    const images = [`${IMAGE}:old`, `${IMAGE}:new`];
    const podmanEnv = await buildImage(dir, images);
    cluster = new KubernetesCluster(dir);
    await cluster.start(podmanEnv, images);
  }, 1_800_000);

  keepLogsOnFailure(() =>
    cluster.sh(`
      kubectl get pods -o wide
      kubectl events
      kubectl logs -l app.kubernetes.io/name=rkv --prefix --tail=-1 --ignore-errors`),
  );

  afterAll(async () => {
    await cluster?.close();
    rmSync(dir, { recursive: true });
    expect(await machineState()).toBe(stateBefore);
  }, 600_000);

  it('installs as a restricted workload, with the first replicas spread over zones', async () => {
    await cluster.sh(`
      kubectl create namespace prod
      kubectl label namespace prod pod-security.kubernetes.io/enforce=restricted
      kubectl config set-context --current --namespace prod
      node bin/run.js cert ca --dir ${dir}/tls
      node bin/run.js cert node tls --dir ${dir}/tls --host '*.rkv-nodes.prod.svc' --host rkv.prod.svc
      env -C ${dir}/tls kubectl create secret generic rkv-tls --from-file ca.crt,tls.crt,tls.key
      kubectl create secret generic rkv-admin --from-literal password=correct-horse-battery
      helm install rkv ${CHART} --set image.repository=${IMAGE},image.tag=old --wait ${TIMEOUT}`);
    const first = await status();
    expectZoneSpread(first);
    expect(new Set(first.nodes.map(({ labels }) => labels.host)).size).toBe(3);
    for (const { memory } of first.nodes) expect(memory?.limitBytes).toBeLessThan(2 * 2 ** 30);
    expect(await get(PODS, '..containerStatuses[0].restartCount')).toBe('0 0 0');
    await startWriter();
    await expectHealthy(3);
  });

  it('passes helm test, and requires TLS and the password', async () => {
    expect(await cluster.sh(`helm test rkv ${TIMEOUT}`)).toMatch(/Phase:\s+Succeeded/);
    const getWithout = (variable: string) =>
      kubectl(`exec rkv-1 -- env -u ${variable} rkv get count`);
    await expect(getWithout('RKV_CACERT')).rejects.toThrow('TLS');
    await expect(getWithout('RKV_PASSWORD_FILE')).rejects.toThrow('requires a user name');
  });

  it('allows only one eviction at a time', async () => {
    const drain = async (pod: string, timeout: string) =>
      kubectl(`drain ${await get(`pod ${pod}`, '.spec.nodeName')} --delete-emptydir-data ${timeout} \
        --pod-selector app.kubernetes.io/component=node`);
    try {
      // The pod's volume ties it to the cordoned machine, so it stays down.
      await drain('rkv-1', TIMEOUT);
      await expect(drain('rkv-3', '--timeout 5s')).rejects.toThrow('disruption budget');
      expect((await expectNoLostWrite()).errors).toEqual([]);
    } finally {
      await kubectl(`uncordon ${NODES.map(({ name }) => name).join(' ')}`);
    }
    await expectHealthy(3);
  });

  it('upgrades the image one pod at a time', async () => {
    await cluster.sh(
      `helm upgrade rkv ${CHART} --reset-then-reuse-values --set image.tag=new --wait ${TIMEOUT}`,
    );
    expect((await get(PODS, '..containers[0].image')).split(' ')).toEqual(
      Array(3).fill(`${IMAGE}:new`),
    );
    await expectHealthy(3);
  });

  it('stops an upgrade with an invalid option at the first pod, and rolls back', async () => {
    await expect(upgrade('config.logLevel=loud', '--timeout 45s')).rejects.toThrow(
      'UPGRADE FAILED',
    );
    await eventually(async () => expect(await kubectl('logs rkv-3')).toContain("not 'loud'"));
    await cluster.sh(`helm rollback rkv --wait ${TIMEOUT}`);
    await expectHealthy(3);
  });

  it('brings back a pod that is deleted without a clean shutdown', async () => {
    await deletePods('pod rkv-3', '--now');
    await expectHealthy(3);
  });

  async function loseVolume(ordinal: number, pods: number): Promise<void> {
    const volume = () => get(`pvc data-rkv-${ordinal}`, '.spec.volumeName');
    const [lost, before] = [await volume(), await status()];
    await kubectl(`delete pvc data-rkv-${ordinal} --wait=false`);
    await deletePods(`pod rkv-${ordinal}`);
    expect((await expectHealthy(pods)).cluster.id).toBe(before.cluster.id);
    expect(await volume()).not.toBe(lost);
  }

  it('replaces the lost volume of the first pod', () => loseVolume(1, 3));

  it('splits the keyspace, so that added pods get replicas', async () => {
    await rkv('shard split 2');
    expect((await expectHealthy(3)).shards).toHaveLength(2);
  });

  it.each([
    ['up', 5],
    ['down', 3],
    ['up again', 5],
  ])('scales %s to %i pods without restarting the others', async (_, pods) => {
    const containers = () => get('pods rkv-1 rkv-2 rkv-3', '..containerStatuses[0].containerID');
    const before = await containers();
    await upgrade(`replicaCount=${pods}`);
    await expectHealthy(pods);
    expect(await containers()).toBe(before);
  });

  it('replaces the lost volume of a pod that joined later', () => loseVolume(5, 5));

  it('takes a scheduled backup that verifies', async () => {
    const { keys } = await expectNoLostWrite();
    await cluster.create({
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name: 'backups' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    });
    await kubectl('create secret generic rkv-backup --from-literal password=another-long-password');
    await upgrade(`backup.enabled=true,backup.claimName=backups,backup.schedule='* * * * *'`);
    await kubectl(
      `wait cronjob rkv-backup --for jsonpath='{.status.lastSuccessfulTime}' ${TIMEOUT}`,
    );
    const path = await backupDir();
    const backup = await cluster.sh(`set ${path}/*.rkvb; node bin/run.js backup verify $1 -o json`);
    expect(JSON.parse(backup).keys).toBeGreaterThan(keys);
    await expectHealthy(await podCount());
  });

  it('keeps every write when all pods are killed and get new addresses', async () => {
    await deletePods(PODS, '--now');
    // Requests fail during this outage.
    await expectNoLostWrite();
    await expectHealthy(5);
  });

  it('recovers from the only surviving volume in maintenance mode', async () => {
    await kubectl('delete pod writer --now');
    const { nodes, shards } = await status();
    // The pod that is alone in its zone has a replica of every shard.
    const survivor = nodes.find(({ id }) =>
      shards.every(({ members }) => members.some(({ node }) => node === id)),
    );
    const lostPods = nodes
      .filter((node) => node !== survivor)
      .map(({ labels }) => `rkv-${labels.ordinal}`);
    const onSurvivor = (script: string) =>
      kubectl(`exec rkv-${survivor?.labels.ordinal} -- sh -ec '${script}'`);
    const contents = () => onSurvivor('rkv exec dbsize; rkv get count');
    const setMaintenance = async (isOn: boolean) => {
      await cluster.sh(
        `helm upgrade rkv ${CHART} --reuse-values --no-hooks --set maintenance=${isOn}`,
      );
      await deletePods(PODS);
    };
    const before = await contents();

    // The survivor's pod stays until the others have new volumes, or one could take its zone.
    await kubectl(`delete pvc ${lostPods.map((pod) => `data-${pod}`).join(' ')} --wait=false`);
    await deletePods(`pods ${lostPods.join(' ')}`);
    await eventually(() => kubectl(`wait pods ${lostPods.join(' ')} --for condition=PodScheduled`));
    await setMaintenance(true);
    await eventually(() => onSurvivor('true'));
    await onSurvivor(
      'cd /var/lib/rkv; rkv recover plan data --out plan.json; rkv recover apply plan.json --yes',
    );
    await setMaintenance(false);
    await waitUntilHealthy(5);
    expect(await contents()).toBe(before);
  });

  describe('restoring a backup', () => {
    const contents = async () => [
      await rkv('exec dbsize'),
      await rkv('exec mget key:0 key:9 key:19'),
    ];
    let file: string;
    let before: string[];

    it('keeps the last good backup after all volumes are lost', async () => {
      await kubectl('delete pod writer --now --ignore-not-found');
      await rkv('user add app --rights read --new-password-file /etc/rkv/password');
      before = await contents();
      await upgrade(`backup.keep=1,backup.schedule='0 0 31 2 *'`);
      await kubectl('delete jobs --all --cascade=foreground');
      await runJob('backup');
      file = await cluster.sh(`ls ${await backupDir()}`);
      expect(file).toMatch(/^\w+\.rkvb$/);

      await cluster.sh(`
        helm get values rkv -o yaml > ${dir}/values.yaml
        helm uninstall rkv --wait ${TIMEOUT}
        kubectl delete pvc -l app.kubernetes.io/instance=rkv,app.kubernetes.io/component=node
        helm install rkv ${CHART} -f ${dir}/values.yaml --set replicaCount=3 --wait ${TIMEOUT}`);
      expect(await runJob('backup')).toContain(`kept ./${file} (recent)`);
      await expect(restore()).rejects.toThrow(new RegExp(`${file}: ok.*\\n.*\\(0 keys`));
    });

    it('loads it into the new cluster, with its users', async () => {
      await restore('restore', file, '--add-users');
      expect(await contents()).toEqual(before);
      expect(await rkv('user list')).toContain('app');
      await waitUntilHealthy(3);
    });

    it('brings back deleted keys while the cluster serves, but only when told to', async () => {
      await rkv('del --prefix key:');
      await rkv('set count newer');
      await expect(restore('restore', file)).rejects.toThrow('--existing');
      await restore('restore-keys', file, '--existing=replace', '--prefix=key:');
      expect(await contents()).toEqual(before);
      expect(await rkv('get count')).toContain('newer');

      await rkv('set key:0 newer');
      await upgrade('backup.keep=2');
      expect(await get('jobs', '..metadata.name')).not.toContain('restore');
      expect(await rkv('get key:0')).toContain('newer');
    });
  });
});
