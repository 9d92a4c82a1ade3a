/** An RKV_HOME shared with another container or machine, whose PIDs cannot be checked. */
import { existsSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { identifyProcess } from '../../src/common/platform.js';
import { clusterLockPath } from '../../src/launcher/home.js';
import { down, prune } from '../../src/launcher/operations.js';
import { readRecord, writeRecord } from '../../src/launcher/record.js';
import { holdStore } from '../support/hold-store.js';
import { TestHome } from './support.js';

let home: TestHome;
beforeEach(async () => {
  home = await TestHome.create();
});
afterEach(() => home.dispose());

const IN_USE = { code: 'IN_USE', exitCode: 7, message: expect.stringContaining('container') };

/** Writes the record and lock of a supervisor in another PID namespace. */
async function runElsewhere(engine = 'level'): Promise<void> {
  await (await home.up({ nodes: 2, engine })).stop();
  const record = readRecord(home.path, 't');
  if (record === null) throw new Error('no record');
  const supervisor = { ...identifyProcess(process.pid), pidNamespace: 'pid:[1]' };
  await writeRecord(home.path, { ...record, state: 'running', supervisor });
  await writeFile(clusterLockPath(home.path, 't'), JSON.stringify({ ...supervisor, nonce: 'x' }));
}

it('does not delete a cluster that may be running elsewhere', async () => {
  await runElsewhere();
  expect(await prune(home.path, ['t'])).toMatchObject({ removed: [], firstError: IN_USE });
  await expect(down(home.cluster, true)).rejects.toMatchObject(IN_USE);
  expect(await home.startCount(2)).toBe(1);
  // Starting the cluster here takes it over, after which it can be wiped.
  await (await home.up({})).stop();
  await down(home.cluster, true);
  expect(existsSync(home.clusterPath())).toBe(false);
});

it('does not assume that a memory-engine cluster elsewhere has stopped', async () => {
  await runElsewhere('memory');
  await expect(down(home.cluster, false)).rejects.toMatchObject(IN_USE);
});

it('a held store lock protects the cluster regardless of the recorded processes', async () => {
  await runElsewhere();
  await mkdir(home.clusterPath('node-2', 'db'));
  const releaseStore = await holdStore(home.clusterPath('node-2', 'db'));
  const before = await readFile(home.clusterPath('cluster.json'), 'utf8');
  await expect(home.up({})).rejects.toMatchObject(IN_USE);
  await expect(down(home.cluster, false)).rejects.toMatchObject(IN_USE);
  expect(await readFile(home.clusterPath('cluster.json'), 'utf8')).toBe(before);
  const record = JSON.parse(before) as object;
  await writeFile(
    home.clusterPath('cluster.json'),
    JSON.stringify({ ...record, supervisor: null }),
  );
  await writeFile(clusterLockPath(home.path, 't'), '');
  expect(await prune(home.path, ['t'])).toMatchObject({ removed: [], firstError: IN_USE });
  await releaseStore();
  expect((await prune(home.path, ['t'])).removed).toEqual(['t']);
});
