/**
 * Missing or foreign node data: unmounted volumes, lost disks, and moved or copied state
 * directories.
 */
import { existsSync } from 'node:fs';
import { cp, mkdir, readdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { sendControlRequest } from '../../src/launcher/control.js';
import { callSupervisor, down, prune } from '../../src/launcher/operations.js';
import { readRecord } from '../../src/launcher/record.js';
import { loadClusterSpec } from '../../src/launcher/spec.js';
import { up } from '../../src/launcher/up.js';
import { FAKE_SERVE, misbehave, TestHome, waitUntil } from './support.js';

let root: TestHome;
let home: TestHome;
beforeEach(async () => {
  root = await TestHome.create();
  home = root.nested('home');
});
afterEach(() => root.dispose());

const nodeViews = async (target = home) => (await target.status()).nodes;
const nodeStates = async (target = home) => (await nodeViews(target)).map(({ state }) => state);

/** Returns the error from `up`, after checking that it created no files. */
async function expectUpToFail(target = home) {
  const spec = await loadClusterSpec({ env: {}, flags: { name: 't' } });
  const readyFile = join(root.path, 'new', 'ready');
  const request = { spec, home: target.path, program: FAKE_SERVE, waitMs: 1000, readyFile };
  const before = await everyFile();
  const error = await up({ ...request, detach: false, onProgress: () => undefined }).then(
    () => expect.fail('the cluster started'),
    (thrown: unknown) => thrown,
  );
  expect(await everyFile()).toEqual(before);
  return error;
}

const everyFile = async () => (await readdir(root.path, { recursive: true })).sort();

it('a new cluster refuses the data of another and explains how to restore a backup', async () => {
  await (await home.up({ nodes: 3 })).stop();
  await rm(home.clusterPath('cluster.json'));
  expect(await expectUpToFail()).toMatchObject({
    code: 'CONFLICT',
    message: expect.stringContaining(
      `${home.clusterPath('node-1')} contains data of another cluster`,
    ),
    details: { hint: expect.stringContaining('cluster.json') },
  });
});

describe('an existing cluster', () => {
  it('refuses to start if its volume is not mounted', async () => {
    const [volume, away] = [join(root.path, 'volume'), join(root.path, 'away')];
    await (await home.up({ nodes: 3, dataDir: volume })).stop();
    await rename(volume, away);
    await mkdir(volume);
    expect(await expectUpToFail()).toMatchObject({
      code: 'CONFLICT',
      exitCode: 7,
      message: expect.stringContaining([1, 2, 3].map((id) => `${volume}/node-${id}`).join(', ')),
    });
    await rm(volume, { recursive: true });
    await rename(away, volume);
    await home.up({});
    expect((await readFile(join(volume, 'node-1', 'starts'))).length).toBe(2);
  });

  it('refuses to start with one of three data directories and suggests recovery', async () => {
    await (await home.up({ nodes: 3 })).stop();
    for (const id of [1, 2]) await rm(home.clusterPath(`node-${id}`), { recursive: true });
    expect(await expectUpToFail()).toMatchObject({
      exitCode: 7,
      message: expect.stringMatching(/node-1, \S+node-2$/),
      details: { hint: expect.stringContaining('rkv recover plan') },
    });
    expect(await home.startCount(3)).toBe(1);
  });

  it('starts without a node whose data is missing, and restarts it once the data is back', async () => {
    await (await home.up({ nodes: 3 })).stop();
    const [dir, away] = [home.clusterPath('node-2'), home.clusterPath('away')];
    await rename(dir, away);
    await home.up({});
    expect(await nodeStates()).toEqual(['up', 'failed', 'up']);
    const reason = expect.stringContaining(`${dir}; mount the volume, or replace the node`);
    expect((await nodeViews())[1]).toMatchObject({ reason });
    const expected = { exitCode: 7, message: reason };
    await expect(
      callSupervisor(home.cluster, { op: 'restart', node: 2, timeoutMs: 10_000 }),
    ).rejects.toMatchObject(expected);
    expect(existsSync(dir)).toBe(false);
    await rename(away, dir);
    await callSupervisor(home.cluster, { op: 'restart', node: 2, timeoutMs: 10_000 });
    expect(await nodeStates()).toEqual(['up', 'up', 'up']);
  });

  it('does not restart a node whose directory is gone until it is replaced', async () => {
    await home.up({ nodes: 3 });
    const dir = home.clusterPath('node-1');
    const pid = (await nodeViews())[0]?.pid ?? expect.fail('no pid');
    await rm(dir, { recursive: true });
    process.kill(pid, 'SIGKILL');
    await waitUntil('it to fail', async () => (await nodeStates())[0] === 'failed');
    expect(existsSync(dir)).toBe(false);
    const record = readRecord(home.path, 't') ?? expect.fail('no record');
    await sendControlRequest(record, { op: 'replace', node: 1, job: 7 });
    await waitUntil('its new disk', async () => (await nodeStates())[0] === 'up');
    expect(await readFile(home.clusterPath('node-1.log'), 'utf8')).toMatch(/ --join=\S+ \S+\n$/);
    // The replacement has been up, so its directory is now required.
    await rm(dir, { recursive: true });
    await expect(
      callSupervisor(home.cluster, { op: 'restart', node: 1, timeoutMs: 10_000 }),
    ).rejects.toMatchObject({ exitCode: 7 });
  });

  it("starts nodes on damaged directories, but not on another node's directory", async () => {
    await (await home.up({ nodes: 5 })).stop();
    await rename(home.clusterPath('node-1'), home.clusterPath('one'));
    await rename(home.clusterPath('node-2'), home.clusterPath('node-1'));
    await rename(home.clusterPath('one'), home.clusterPath('node-2'));
    for (const path of ['node-3/wal/1.wal', 'node-4/incoming/1']) {
      await mkdir(home.clusterPath(path), { recursive: true });
      await rm(home.clusterPath(path, '../../node.json'));
    }
    await home.up({});
    expect(await nodeStates()).toEqual(['failed', 'failed', 'up', 'up', 'up']);
    expect((await nodeViews())[0]?.reason).toContain('belongs to node 2 of cluster');
  });

  it('starts a node that never finished joining with an empty directory', async () => {
    const first = await home.up({ nodes: 1 });
    misbehave({ 10: { hang: true } });
    await expect(
      callSupervisor(home.cluster, { op: 'add', labels: {}, timeoutMs: 300 }),
    ).rejects.toMatchObject({ code: 'NOT_READY' });
    await first.stop();
    await rm(home.clusterPath('node-10'), { recursive: true, force: true });
    misbehave({});
    await home.up({});
    expect(await nodeStates()).toEqual(['up', 'up']);
  });

  it('needs no data directories with the memory engine', async () => {
    await (await home.up({ nodes: 1, engine: 'memory' })).stop();
    await rm(home.clusterPath('node-1'), { recursive: true });
    await home.up({});
    expect(await readFile(home.clusterPath('node-1.log'), 'utf8')).toMatch(/--bootstrap=1=\S+\n$/);
  });
});

describe('a state directory', () => {
  it('keeps its data when moved', async () => {
    await (await home.up({ nodes: 2 })).stop();
    const moved = root.nested('moved');
    await rename(home.path, moved.path);
    await moved.up({});
    expect(await moved.startCount(1)).toBe(2);
    expect(existsSync(home.path)).toBe(false);
  });

  it('can be copied, and the copy stopped or wiped, without affecting the original', async () => {
    const first = await home.up({ nodes: 2 });
    const [early, late] = [root.nested('early'), root.nested('late')];
    await cp(home.path, early.path, { recursive: true });
    expect(await early.status()).toMatchObject({ state: 'stopped', supervisor: null });
    await down(early.cluster, false);
    expect(await nodeStates()).toEqual(['up', 'up']);
    await first.stop();

    await cp(home.path, late.path, { recursive: true });
    await down(late.cluster, true);
    expect(existsSync(late.clusterPath())).toBe(false);
    await home.up({});
    expect(await home.startCount(1)).toBe(2);
  });
});

it('a copy neither uses nor deletes the external data directories of the original', async () => {
  const volume = join(root.path, 'volume');
  await (await home.up({ nodes: 1, dataDir: volume })).stop();
  const copy = root.nested('copy');
  await cp(home.path, copy.path, { recursive: true });
  expect(await expectUpToFail(copy)).toMatchObject({
    exitCode: 7,
    message: `cluster 't' is a copy of the one in ${home.clusterPath()}, which owns the data in ${volume}/node-1`,
    details: { hint: expect.stringContaining(`RKV_HOME=${home.path} `) },
  });
  expect((await prune(copy.path, ['t'])).removed).toEqual(['t']);
  await home.up({});
  expect((await readFile(join(volume, 'node-1', 'starts'))).length).toBe(2);
});
