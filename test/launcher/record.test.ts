/** Damaged, incompatible and stale cluster records. */
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { identifyProcess } from '../../src/common/platform.js';
import { down, listClusters } from '../../src/launcher/operations.js';
import { readRecord, writeRecord } from '../../src/launcher/record.js';
import { TestHome } from './support.js';

let home: TestHome;
beforeEach(async () => {
  home = await TestHome.create();
  await (await home.up({ nodes: 1 })).stop();
});
afterEach(() => home.dispose());

it.each([
  ['empty', () => '', 'is damaged'],
  ['truncated', (text: string) => text.slice(0, 300), 'is damaged'],
  ['of another version', () => '{"format": 99}', 'was written by another version'],
])(
  'a record that is %s is reported, and the cluster can only be wiped',
  async (_, mutate, reason) => {
    const path = home.clusterPath('cluster.json');
    await writeFile(path, mutate(await readFile(path, 'utf8')));
    expect(() => readRecord(home.path, 't')).toThrow(`${path} ${reason}`);
    await expect(down(home.cluster, false)).rejects.toMatchObject({ code: 'CONFLICT' });
    expect(await listClusters(home.path)).toMatchObject([{ name: 't', state: 'failed' }]);
    expect(existsSync(home.clusterPath('node-1'))).toBe(true);
    expect(await down(home.cluster, true)).toMatchObject({ name: 't', nodes: [] });
    expect(existsSync(home.clusterPath())).toBe(false);
  },
);

it('`down` removes the ready file only if the supervisor was killed', async () => {
  const readyFile = home.clusterPath('ready');
  const record = readRecord(home.path, 't');
  if (record === null) throw new Error('no record');
  await writeFile(readyFile, '');
  await writeRecord(home.path, { ...record, readyFile });
  await down(home.cluster, false);
  expect(existsSync(readyFile)).toBe(true);
  const killed = { ...identifyProcess(process.pid), startTicks: 1, startedAt: 1 };
  await writeRecord(home.path, { ...record, readyFile, supervisor: killed });
  await down(home.cluster, false);
  expect(existsSync(readyFile)).toBe(false);
});
