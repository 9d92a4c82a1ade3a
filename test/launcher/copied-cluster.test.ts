/** A cluster directory that was copied within the same RKV_HOME. */
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { dropLostNodes, listClusters } from '../../src/launcher/operations.js';
import { readRecord } from '../../src/launcher/record.js';
import { TestHome } from './support.js';

let home: TestHome;
beforeEach(async () => {
  home = await TestHome.create();
  await (await home.up({ nodes: 2 })).stop();
  await cp(home.clusterPath(), copyPath(), { recursive: true });
});
afterEach(() => home.dispose());

const copyPath = (...segments: string[]) => join(home.path, 'clusters', 'copy', ...segments);
const nodeIds = (name: string) => readRecord(home.path, name)?.nodes.map(({ id }) => id);

it('a copy is named after its directory', async () => {
  expect((await listClusters(home.path)).map(({ name }) => name)).toEqual(['copy', 't']);
});

it('recovering a copy does not change the record of the original', async () => {
  const cluster = { id: readRecord(home.path, 't')?.clusterId ?? '' };
  const recoveredFrom = (dir: string) => ({
    cluster,
    survivors: [{ node: 1, dir }],
    lost: [{ node: 2 }],
  });
  await cp(copyPath(), join(home.path, 'away'), { recursive: true });
  await dropLostNodes(recoveredFrom(join(home.path, 'away', 'node-1')), home.path);
  expect([nodeIds('copy'), nodeIds('t')]).toEqual([
    [1, 2],
    [1, 2],
  ]);
  await dropLostNodes(recoveredFrom(copyPath('node-1')), home.path);
  expect([nodeIds('copy'), nodeIds('t')]).toEqual([[1], [1, 2]]);
});
