/** A cluster directory that was copied within the same RKV_HOME. */
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { dropLostNodes, listClusters } from '../../src/launcher/operations.js';
import { readRecord } from '../../src/launcher/record.js';
import { Home } from './support.js';

let home: Home;
beforeEach(async () => {
  home = await Home.create();
  await (await home.up({ nodes: 2 })).stop();
  await cp(home.folder(), copy(), { recursive: true });
});
afterEach(() => home.dispose());

const copy = (...parts: string[]) => join(home.path, 'clusters', 'copy', ...parts);
const nodesOf = (name: string) => readRecord(home.path, name)?.nodes.map(({ id }) => id);

it('a copy is named after its directory', async () => {
  expect((await listClusters(home.path)).map(({ name }) => name)).toEqual(['copy', 't']);
});

it('recovering a copy does not change the record of the original', async () => {
  const cluster = { id: readRecord(home.path, 't')?.clusterId ?? '' };
  const from = (dir: string) => ({ cluster, survivors: [{ node: 1, dir }], lost: [{ node: 2 }] });
  await cp(copy(), join(home.path, 'away'), { recursive: true });
  await dropLostNodes(from(join(home.path, 'away', 'node-1')), home.path);
  expect([nodesOf('copy'), nodesOf('t')]).toEqual([
    [1, 2],
    [1, 2],
  ]);
  await dropLostNodes(from(copy('node-1')), home.path);
  expect([nodesOf('copy'), nodesOf('t')]).toEqual([[1], [1, 2]]);
});
