/**
 * Real processes without /proc. The tests share one cluster and run in order.
 *
 * @module-tag nightly
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import type { ClusterStatus } from '../../src/api/status.js';
import { MACOS_ENV } from '../support/platform.js';
import { isAlive, kill, useSandbox } from './support.js';

const NAME = 'mac';
const AN_HOUR_AGO = new Date(Date.now() - 3_600_000);
const sandbox = useSandbox('all');
const up = () => sandbox.up(['-n', '1'], NAME);
const down = () => sandbox.rkv(['cluster', 'down']);
const path = (file: string) => join(sandbox.home, 'clusters', NAME, file);

beforeAll(async () => {
  Object.assign(sandbox.env, MACOS_ENV, { RKV_CLUSTER: NAME });
  await up();
  await sandbox.rkv(['set', 'k', 'v']);
});

/** Changes every recorded identity. */
function editIdentities(change: object, writtenAt = new Date()): void {
  for (const file of ['cluster.json', 'LOCK', 'node-1/LOCK'].map(path)) {
    const edited = JSON.parse(readFileSync(file, 'utf8'), (_, value) =>
      value?.pid ? { ...value, ...change } : value,
    );
    writeFileSync(file, JSON.stringify(edited));
    utimesSync(file, writtenAt, writtenAt);
  }
}

/** Kills the supervisor, and returns the PID of its node, which is suspended. */
async function orphanNode(): Promise<number> {
  const { supervisor, nodes } = JSON.parse(readFileSync(path('cluster.json'), 'utf8'));
  kill(nodes[0].process.pid, 'SIGSTOP');
  kill(supervisor.pid);
  await expect.poll(() => isAlive(supervisor.pid)).toBe(false);
  return nodes[0].process.pid;
}

/** Kills the cluster, and starts an unrelated program. */
async function reboot() {
  const node = await orphanNode();
  kill(node);
  await expect.poll(() => isAlive(node)).toBe(false);
  const bystander = spawn('sleep', ['600']);
  onTestFinished(() => void bystander.kill());
  return bystander;
}

it('monitors memory', async () => {
  const { nodes } = await sandbox.json<ClusterStatus>(['status']);
  expect(nodes[0]?.memory?.residentBytes).toBeGreaterThan(0);
});

it.each(['SIGTERM', 'SIGKILL'] as const)('%s to `rkv lock` ends other groups', async (signal) => {
  // With job control, each job has its own process group.
  const script = 'sleep 0.2; set -m; sleep 600 & echo started; wait';
  const holder = sandbox.start(['lock', signal, '--', 'bash', '-c', script]);
  await once(holder.stdout!, 'data');
  holder.kill(signal);
  // The stream ends once every descendant has exited.
  expect(await text(holder.stderr!)).not.toContain('rkv:');
});

it('kills a node that has outlived its supervisor', async () => {
  const node = await orphanNode();
  await up();
  await expect.poll(() => isAlive(node)).toBe(false);
});

it('starts although another program has the recorded PIDs', async () => {
  const bystander = await reboot();
  editIdentities({ pid: bystander.pid, startedAt: AN_HOUR_AGO.getTime() });
  await up();
  expect(bystander.signalCode).toBeNull();
});

it('never signals a PID that was recorded without a start time, and starts if it was reused', async () => {
  const bystander = await reboot();
  editIdentities({ pid: bystander.pid, startedAt: undefined });
  expect((await down()).stderr).toContain(`cannot tell whether process ${bystander.pid}`);
  editIdentities({}, AN_HOUR_AGO);
  await up();
  expect(bystander.signalCode).toBeNull();
});

it('uses and stops a running cluster that was recorded without start times', async () => {
  editIdentities({ startedAt: undefined });
  expect((await sandbox.rkv(['get', 'k'])).stdout.trim()).toBe('v');
  expect(await down()).toMatchObject({ code: 0 });
  expect(await sandbox.rkv(['get', 'k'])).toMatchObject({ code: 3 });
});
