/** Checks the metrics and configs/monitoring against a real cluster and a real Prometheus. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { type Client, connect } from '../../src/index.js';
import { METRICS } from '../../src/server/metrics/definitions.js';
import { command } from '../kv/support/memory-keyspace.js';
import { canRun } from '../support/dependencies.js';
import {
  type LocalCluster,
  PROJECT,
  releaseBasePort,
  reserveBasePort,
  useSandbox,
  waitFor,
} from './support.js';

const WAIT = { timeout: 40_000, interval: 250 };
const CONFIGS = join(PROJECT, 'configs/monitoring');
const readConfig = (name: string) => parse(readFileSync(join(CONFIGS, name), 'utf8'));
const rules: { alert: string; expr: string }[] = readConfig('alerts.yaml').groups[0].rules;
const panels: { targets?: { expr: string }[] }[] = readConfig('grafana-dashboard.json').panels;
const panelQueries = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));

it('has a runbook entry for every alert', () => {
  const runbook = readFileSync(join(PROJECT, 'docs/guide/runbook.md'), 'utf8');
  expect(runbook.match(/(?<=^## )Rkv.*/gm)).toEqual(rules.map(({ alert }) => alert));
});

describe.skipIf(!canRun('prometheus', ['--version']))('monitoring', () => {
  const sandbox = useSandbox('all');
  let cluster: LocalCluster;
  let redis: Redis;
  let client: Client;
  let prometheus: ChildProcess | undefined;
  let basePort: number;

  const scrape = async (node = cluster.nodes[0]!) =>
    (await fetch(`http://${node.addresses.http}/metrics`)).text();
  const scrapeAll = async () => (await Promise.all(cluster.nodes.map(scrape))).join('');

  async function query(expression: string): Promise<number[]> {
    const response = await fetch(
      `http://127.0.0.1:${basePort + 1}/api/v1/query?query=${encodeURIComponent(expression)}`,
    );
    if (!response.ok) throw new Error(`${expression}: ${await response.text()}`);
    const { data } = (await response.json()) as { data: { result: { value: string[] }[] } };
    return data.result.map(({ value }) => Number(value[1]));
  }

  const eventually = (expression: string) =>
    expect.poll(() => query(expression), { ...WAIT, message: expression });

  beforeAll(async () => {
    cluster = await sandbox.up(['--shards', '2']);
    redis = new Redis(`redis://${cluster.nodes[0]!.addresses.redis}`);
    client = await connect({ endpoints: [cluster.nodes[0]!.addresses.grpc!] });
    await redis.call('FT.CREATE', 'orders', 'PREFIX', 1, 'order:', 'SCHEMA', 'total', 'NUMERIC');
    basePort = await reserveBasePort();
    const config = readConfig('prometheus.yaml');
    config.global = { scrape_interval: '1s', evaluation_interval: '1s' };
    config.rule_files = [join(CONFIGS, 'alerts.yaml')];
    config.scrape_configs[0].static_configs[0].targets = cluster.nodes.map(
      ({ addresses }) => addresses.http,
    );
    writeFileSync(sandbox.path('prometheus.yaml'), stringify(config));
    const flags = [
      `--config.file=${sandbox.path('prometheus.yaml')}`,
      `--storage.tsdb.path=${sandbox.path('tsdb')}`,
      `--web.listen-address=127.0.0.1:${basePort + 1}`,
    ];
    prometheus = spawn('prometheus', flags, { stdio: 'ignore' });
    await waitFor('the first scrapes', async () => (await query('sum(up)'))[0] === 3);
  });

  afterAll(async () => {
    redis?.disconnect();
    await client?.close();
    if (prometheus?.kill('SIGKILL')) await once(prometheus, 'exit');
    releaseBasePort(basePort);
  });

  it('passes promtool', async () => {
    execFileSync('promtool', ['check', 'config', join(CONFIGS, 'prometheus.yaml')]);
    execFileSync('promtool', ['test', 'rules', join(import.meta.dirname, 'backup-alerts.yaml')]);
    execFileSync('promtool', ['check', 'metrics'], { input: await scrape() });
  });

  it('exports every metric that is documented or used by an alert', async () => {
    const documented = METRICS.map(({ name, type }) =>
      type === 'histogram' ? `${name}_count` : name,
    );
    const used = rules.flatMap(({ expr }) => expr.match(/rkv_\w+/g) ?? []);
    for (const name of [...documented, ...used]) await eventually(name).not.toEqual([]);
  });

  it('counts the requests and errors of each API', async () => {
    await redis.set('a', 'text');
    await expect(redis.incr('a')).rejects.toThrow();
    await cluster.rkv('incr', 'a');
    await fetch(`http://${cluster.nodes[1]!.addresses.http}/v1/increment/a`, { method: 'POST' });
    await eventually('sum by (api) (rkv_request_errors_total{code="NOT_INTEGER"})').toEqual([
      1, 1, 1,
    ]);
    // Scrapes and status requests are not counted.
    await eventually('sum by (api) (rkv_requests_total{api!="resp"})').toEqual([1, 1]);
    await eventually('sum(rkv_request_duration_seconds_bucket{api="http",le="+Inf"})').toEqual([1]);
    await eventually('count(rkv_wal_fsync_duration_seconds_sum > 0)').toEqual([3]);
    await eventually('sum(rkv_shard_keys{shard!="0"})').toEqual([3]);
  });

  it('counts known commands by name', async () => {
    await redis.multi().strlen('a').strlen('a').exec();
    await redis.config('RESETSTAT');
    await expect(redis.call('bogus')).rejects.toThrow();
    await client.execute(command('bogus')).catch(() => undefined);
    await eventually('sum by (api) (rkv_commands_total{command=~".*incr.*"})').toEqual([1, 1, 1]);
    await eventually('count(rkv_command_seconds_total{command=~".*incr.*"} > 0)').toEqual([3]);
    const text = await scrapeAll();
    expect(text).toContain('rkv_commands_total{api="resp",command="strlen"} 2\n');
    expect(text).not.toContain('bogus');
  });

  it('counts connections', async () => {
    const second = redis.duplicate();
    await second.ping();
    expect(await scrape()).toContain('rkv_connections{api="resp"} 2\n');
    second.disconnect();
    await expect.poll(() => scrape(), WAIT).toContain('rkv_connections{api="resp"} 1\n');
    expect(await scrape()).toContain('rkv_connections_accepted_total{api="resp"} 2\n');
    await eventually('count(sum by (api) (rkv_connections) > 0)').toEqual([3]);
  });

  it('counts jobs', async () => {
    await cluster.rkv('shard', 'split', '3');
    await expect.poll(() => scrape(), WAIT).toContain('rkv_jobs{kind="split",state="done"} 1\n');
  });

  it('reports memory by component', async () => {
    await eventually('count(0 < rkv_memory_used_bytes{component="wal_cache"})').toEqual([3]);
    await eventually('count(rkv_memory_used_bytes <= rkv_memory_budget_bytes)').toEqual([18]);
  });

  it('reports the last restorable point, and an archiver that has stopped', async () => {
    const follow = ['backup', 'follow', 'archive', '--cluster', cluster.name];
    const archiver = sandbox.start(follow);
    await eventually('count(time() - rkv_archive_last_point_timestamp_seconds < 300)').toEqual([3]);
    archiver.kill();
    await once(archiver, 'exit');
    await eventually('min(rkv_findings{kind="archiver-stopped"})').toEqual([1]);
    await redis.set('a', 'not archived');
    await eventually('count(rkv_memory_used_bytes{component="change_buffer"} > 0)').toEqual([3]);
  });

  it('returns data for every Grafana panel', async () => {
    await expect(redis.incr('a')).rejects.toThrow();
    for (const template of panelQueries) {
      await eventually(
        template.replaceAll('$job', 'rkv').replaceAll('$__rate_interval', '1m'),
      ).not.toEqual([]);
    }
  });

  it('reports an index until it is dropped', async () => {
    await redis.hset('order:1', 'total', 5);
    await redis.hset('order:2', 'total', 'five');
    for (const name of ['rkv_index_documents', 'rkv_index_failed_documents'])
      await eventually(`sum(max by (shard) (${name}{index="orders"}))`).toEqual([1]);
    await redis.call('FT.DROPINDEX', 'orders');
    await expect.poll(scrapeAll, WAIT).not.toContain('index="');
  });

  it('reports measured values in INFO, which can be reset independently', async () => {
    await redis.config('RESETSTAT');
    await redis.get('a');
    await redis.mget('a', 'missing');
    const info = await redis.info();
    expect(info).toContain('keyspace_hits:2\r\nkeyspace_misses:1\r\n');
    expect(info).toMatch(/aof_current_size:[1-9]/);
    expect(await scrape()).toContain('rkv_request_errors_total{api="resp",code="NOT_INTEGER"} 2');
  });

  it('logs each flush once, although there are no users', async () => {
    const flushes = () =>
      cluster.nodes
        .flatMap(({ log }) => readFileSync(log, 'utf8').split('\n'))
        .filter((line) => line.includes('admin action'));
    const script = "redis.call('flushdb')";
    await redis.function(
      'LOAD',
      `#!lua name=l\nredis.register_function('f', function() ${script} end)`,
    );
    await redis.script('FLUSH');
    await redis.pipeline([['multi'], ['flushall'], ['discard']]).exec();
    const routes = [
      () => redis.flushall(),
      () => redis.flushdb('ASYNC'),
      () => redis.multi().flushdb().exec(),
      () => redis.multi().client('ID').flushall().exec(),
      () => redis.eval(script, 0),
      () => expect(redis.eval(`${script} error('late')`, 0)).rejects.toThrow('late'),
      () => redis.fcall('f', 0),
      () => client.execute(command('flushall')),
      () => client.execute(command('rkv.exec', 0, 0, 'flushdb', 0)),
      () => client.execute(command('eval', script, 0)),
    ];
    for (const [i, flush] of routes.entries()) {
      await flush();
      await expect
        .poll(flushes, { ...WAIT, interval: 20, message: `${flush}` })
        .toHaveLength(i + 1);
    }
    for (const line of flushes()) expect(line).toMatch(/127\.0\.0\.1:\d+.*flush(db|all)/);
  });

  it('alerts when the quorum is lost, and not for a single failure', {
    tags: ['nightly'],
  }, async () => {
    await eventually('ALERTS{severity="critical"}').toEqual([]);
    // The shards and the metadata group.
    const groups = (await client.admin.status()).shards.length + 1;
    await cluster.rkv('shard', 'transfer', '1', '--to', '2');
    await sandbox.rkv(['cluster', 'kill', '2', '--name', cluster.name]);
    await eventually('count(ALERTS{alertname="RkvPeerUnreachable"})').toEqual([2]);
    await eventually('rkv_raft_leader_changes_total > 1').not.toEqual([]);
    expect(await query('ALERTS{alertname="RkvQuorumLost"}')).toEqual([]);

    await sandbox.rkv(['cluster', 'kill', '3', '--name', cluster.name]);
    await eventually('count(ALERTS{alertname="RkvQuorumLost",alertstate="firing"})').toEqual([
      groups,
    ]);
  });
});
