/** `rkv serve --ordinal` and `rkv node resize`. Lost volumes are in test/long/ordinals.test.ts. */
import { readdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { expect, it } from 'vitest';
import { OrdinalNodes } from './ordinal-nodes.js';
import { useSandbox, waitFor } from './support.js';

const sandbox = useSandbox('each');

it('shrinks reversibly, and grows again on the volumes of removed nodes', {
  tags: ['nightly'],
}, async () => {
  const nodes = await OrdinalNodes.create(sandbox);
  nodes.size = 5;
  await nodes.up(1, 2, 3, 4, 5);
  const client = await nodes.connect();
  await client.set('key', 'value');
  const voters = async () => {
    const { meta, shards } = await client.admin.status();
    return [meta, ...shards].map(({ members }) =>
      members
        .flatMap(({ node, role }) => (role === 'voter' ? [node] : []))
        .sort()
        .join(''),
    );
  };
  const states = async () => (await client.admin.status()).nodes.map(({ state }) => state).join();
  expect(await voters()).toEqual(['12345', '123', '123']);
  expect(await nodes.rkv('shard move 1 --from 1 --to 4')).toMatchObject({ code: 0 });

  expect(await nodes.rkv('node resize 3 --drain-only')).toMatchObject({ code: 0 });
  expect(await voters()).toEqual(['123', '123', '123']);
  const { stderr } = await nodes.rkv('node resize 4 --wait 1s');
  const [, advice] = /stop node 5 \(try: rkv (.*)\)/.exec(stderr) ?? expect.fail(stderr);
  expect(await states()).toBe('up,up,up,up,draining');

  await nodes.kill(5);
  expect(await sandbox.rkv(advice!.split(' '))).toMatchObject({ code: 0 });
  expect(await states()).toBe('up,up,up,up');

  await nodes.kill(4);
  const { stdout } = await nodes.rkv('node resize 3 -o json');
  expect(JSON.parse(stdout)).toEqual({ nodes: [4], removed: true, notes: [] });
  expect(await nodes.rkv('node resize 2')).toMatchObject({ code: 7 });
  expect(await states()).toBe('up,up,up');

  expect(await nodes.rkv('node resize 4 --wait 1ms')).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('start the node with --ordinal 4'),
  });
  // As in a Helm upgrade, the resize begins before the node has joined.
  const growing = nodes.rkv('node resize 4');
  nodes.start(4);
  expect(await growing).toMatchObject({ code: 0 });
  await nodes.logged('node 6 is up', 4);
  await nodes.kill(4);
  nodes.start(4);
  await nodes.logged('node 6 is up', 4);
  expect(await readdir(dirname(nodes.dir(4)))).toEqual(['data', expect.stringMatching(/removed/)]);
  expect((await nodes.rkv('get key')).stdout).toContain('value');
});

it('shrinks over HTTP', async () => {
  const nodes = await OrdinalNodes.create(sandbox);
  nodes.size = 4;
  await nodes.up(1, 2, 3, 4);
  const { admin } = await nodes.connect();
  const resize = (body: object) =>
    waitFor('the resize', async () => {
      const response = await nodes.resize(body);
      return response.status === 503 ? undefined : response;
    });
  expect(await resize({ count: 3, drainOnly: true })).toEqual({
    status: 200,
    json: { nodes: [4], removed: false, notes: [] },
  });
  const early = await nodes.resize({ count: 3 });
  expect([early.status, JSON.stringify(early.json)]).toEqual([
    503,
    expect.stringContaining('still running'),
  ]);

  await nodes.kill(4);
  expect(await resize({ count: 3 })).toEqual({
    status: 200,
    json: { nodes: [4], removed: true, notes: [] },
  });
  expect((await resize({ count: 2 })).status).toBe(409);
  expect((await nodes.resize({ count: 5 })).status).toBe(503);
  expect((await admin.status()).nodes.map(({ state }) => state)).toEqual(['up', 'up', 'up']);
});

it('needs a bootstrap list', async () => {
  const { code, stderr } = await sandbox.rkv(['serve', '--ordinal=1']);
  expect([code, stderr]).toEqual([2, expect.stringContaining('--ordinal needs --bootstrap')]);
});
