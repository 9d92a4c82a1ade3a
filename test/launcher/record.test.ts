/** What a crash, a full disk or another version has left of a cluster. */
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { identifyProcess } from '../../src/common/lockfile.js';
import { down, listClusters } from '../../src/launcher/operations.js';
import { readRecord, writeRecord } from '../../src/launcher/record.js';
import { Home } from './support.js';

let home: Home;
beforeEach(async () => {
  home = await Home.create();
  await (await home.up({ nodes: 1 })).stop();
});
afterEach(() => home.dispose());

it.each([
  ['empty', () => '', 'damaged'],
  ['cut short', (text: string) => text.slice(0, 300), 'damaged'],
  ['of another version', () => '{"format": 99}', 'of another version'],
])('one that is %s says so, and only the whole cluster can be removed', async (_, of, why) => {
  const path = home.folder('cluster.json');
  await writeFile(path, of(await readFile(path, 'utf8')));
  expect(() => readRecord(home.path, 't')).toThrow(`${path} is ${why}`);
  await expect(down(home.cluster, false)).rejects.toMatchObject({ code: 'CONFLICT' });
  expect(await listClusters(home.path)).toMatchObject([{ name: 't', state: 'failed' }]);
  expect(existsSync(home.folder('node-1'))).toBe(true);
  expect(await down(home.cluster, true)).toMatchObject({ name: 't', nodes: [] });
  expect(existsSync(home.folder())).toBe(false);
});

it('the ready file of a killed supervisor goes with the next `down`, that of another stays', async () => {
  const readyFile = home.folder('ready');
  const record = readRecord(home.path, 't');
  if (record === null) throw new Error('no record');
  await writeFile(readyFile, '');
  await writeRecord(home.path, { ...record, readyFile });
  await down(home.cluster, false);
  expect(existsSync(readyFile)).toBe(true);
  const killed = { ...identifyProcess(process.pid), startTicks: 1 };
  await writeRecord(home.path, { ...record, readyFile, supervisor: killed });
  await down(home.cluster, false);
  expect(existsSync(readyFile)).toBe(false);
});
