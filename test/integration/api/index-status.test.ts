/** Which indexes a user finds in the status, the metrics and the dashboard's routes. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { statusTable } from '../../../src/cli/status-view.js';
import { type Client, connect, type IndexStatus } from '../../../src/index.js';
import { waitFor } from '../support.js';
import { send, useNode } from './support.js';

const password = 'secret';
const node = useNode();
let admin: Client;
let indexes: readonly IndexStatus[];

const get = (user: string, path: string) =>
  send(node.http, `GET ${path}`, undefined, {
    authorization: `Basic ${btoa(`${user}:${password}`)}`,
  });

beforeAll(async () => {
  admin = await connect({ endpoints: [node.grpc], user: 'admin', password });
  expect(await admin.admin.status()).not.toHaveProperty('indexes');
  await admin.call('HSET', ['shop:1', 'n', '1']);
  await admin.call('HSET', ['shop:2', 'n', 'two']);
  await admin.call('FT.CREATE', ['orders', 'PREFIX', '1', 'shop:', 'SCHEMA', 'n', 'NUMERIC']);
  await admin.call('FT.CREATE', ['salaries', 'PREFIX', '2', 'shop:x', 'hr:', 'SCHEMA', 'n', 'TAG']);
  const { users } = admin.admin;
  const readKeys = ['*'];
  await users.add('admin', { password, rights: ['+@all', 'admin'], readKeys, writeKeys: ['*'] });
  await users.add('shop', { password, rights: ['read'], readKeys: ['shop:*'] });
  await users.add('nobody', { password, rights: [], readKeys });
  await users.add('metrics', { password, rights: ['+ft._list'], readKeys });
  await waitFor('both indexes', async () => {
    indexes = (await admin.admin.status()).indexes ?? [];
    return (
      indexes.filter(({ state }) => state === 'ready').length === 2 &&
      indexes[0]!.documents + indexes[0]!.failures === 2
    );
  });
});

afterAll(() => admin?.close());

it('reports the same over gRPC and HTTP, and in the table', async () => {
  expect(indexes[0]).toMatchObject({ name: 'orders', documents: 1, failures: 1, progress: 1 });
  expect((await get('admin', '/v1/status')).json.indexes).toEqual(indexes);
  expect(statusTable(await admin.admin.status())).toMatch(
    /\n\nINDEX +STATE +DOCUMENTS +FAILURES +PENDING +SIZE +FILLING ON\norders +ready +1 +1 +0 +\d+ B +-\n/,
  );
});

it.each([
  ['shop', ['orders']],
  ['nobody', []],
  ['metrics', ['orders', 'salaries']],
])('shows %s only the names %j', async (user, names) => {
  const client = await connect({ endpoints: [node.grpc], user, password });
  const overGrpc = JSON.stringify(await client.admin.status().finally(() => client.close()));
  const [status, metrics] = [await get(user, '/v1/status'), await get(user, '/metrics')];
  for (const text of [overGrpc, status.text, metrics.text])
    expect([...new Set(text.match(/orders|salaries/g))]).toEqual(names);
  for (const { id, name } of indexes) {
    const isVisible = names.includes(name);
    expect(metrics.text).toContain(`rkv_index_documents{index="${isVisible ? name : id}",`);
    expect((await get(user, `/v1/index?id=${id}`)).status).toBe(isVisible ? 200 : 404);
  }
});

it('shows documents only to a user who may search them', async () => {
  const { id } = indexes[0]!;
  const search = `/v1/index/search?id=${id}&query=*&sortBy=&order=&offset=0`;
  const failure = `/v1/index/failure?id=${id}`;
  expect((await get('shop', search)).json.matches).toMatchObject([{ key: btoa('shop:1') }]);
  expect((await get('shop', failure)).json.key).toBe(btoa('shop:2'));
  for (const path of [search, failure, '/v1/kv/shop:1'])
    expect((await get('metrics', path)).status).toBe(403);
});
