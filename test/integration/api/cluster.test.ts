/** All APIs on one cluster. The tests run in order and take it from healthy to without quorum. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import { execa } from 'execa';
import { Redis } from 'ioredis';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { splitAddress } from '../../../src/common/address.js';
import { canRun } from '../../support/dependencies.js';
import { type LocalCluster, PROJECT, useSandbox, waitFor } from '../support.js';
import { grpcClient } from './grpc-client.js';
import { ALL_BYTES, percentEncode, send, waitUntilReady } from './support.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;
beforeAll(async () => {
  cluster = await sandbox.up(['--nodes', '4', '--shards', '1']);
});

const address = (node: number, api: string) => cluster.nodes[node - 1]!.addresses[api]!;
const http = (node: number, line: string, body?: object) => send(address(node, 'http'), line, body);
const kill = (node: number) => sandbox.json(['cluster', 'kill', `${node}`, '--name', cluster.name]);

interface Api {
  put(key: Buffer, value: Buffer): Promise<unknown>;
  get(keys: Buffer[]): Promise<unknown[]>;
}

function apisOf(node: number): Record<string, Api> {
  const grpc = grpcClient(address(node, 'grpc'));
  const redis = new Redis(splitAddress(address(node, 'redis'))).on('error', () => undefined);
  onTestFinished(() => redis.disconnect());
  const cli = (command: string, args: Buffer[]) =>
    sandbox.json<{ items: { valueBase64: string }[] }>([
      command,
      '--hex',
      `--endpoints=${address(node, 'grpc')}`,
      ...args.map((arg) => arg.toString('hex')),
    ]);
  return {
    cli: {
      put: (key, value) => cli('set', [key, value]),
      get: async (keys) =>
        (await cli('mget', keys)).items.map((item) => Buffer.from(item.valueBase64, 'base64')),
    },
    resp: { put: (key, value) => redis.set(key, value), get: (keys) => redis.mgetBuffer(keys) },
    http: {
      put: (key, value) => http(node, `PUT /v1/kv/${percentEncode(key)}`, value),
      get: (keys) =>
        Promise.all(
          keys.map(async (key) => (await http(node, `GET /v1/kv/${percentEncode(key)}`)).bytes),
        ),
    },
    grpc: {
      put: (key, value) => grpc.call('Kv/Put', { key, value }),
      get: (keys) =>
        Promise.all(keys.map(async (key) => (await grpc.call('Kv/Get', { key })).value)),
    },
  };
}

it('maintains a node by the guide, and unpins its leader', async () => {
  const cli = (line: string) =>
    sandbox.json([...line.split(/ +/), `--endpoints=${address(1, 'grpc')}`]);
  const shard = async () => (await http(1, 'GET /v1/shards')).json.shards[0];
  const guide = readFileSync(join(PROJECT, 'docs/guide/recovery.md'), 'utf8');
  const [cordon, health, uncordon] = guide
    .split('## Planned maintenance')[1]!
    .match(/(?<=^rkv )[\w -]+\w/gm)!;
  await cli('shard transfer 1 --to 2');
  expect(await cli(`${cordon} --timeout 30s`)).toEqual({ node: 2, cordoned: true });
  expect(await shard()).toMatchObject({ leader: 1, pinnedTo: 2 });
  expect((await http(1, 'POST /v1/nodes/2/cordon?timeout=30s')).json).toEqual({ node: 2 });
  await cli('shard unpin 1');
  await waitFor('the pin is gone', async () => (await shard()).pinnedTo === undefined);
  await sandbox.json(['cluster', 'restart', '2', '--name', cluster.name]);
  await cli(health!);
  await cli(uncordon!);
  expect((await http(1, 'POST /v1/shards/1/transfer?timeout=30s', { to: 1 })).status).toBe(200);
  expect((await http(1, 'POST /v1/shards/1/unpin')).json).toEqual({ shard: 1 });
  expect((await http(1, 'DELETE /v1/nodes/2/cordon')).json).toEqual({ node: 2 });
});

it('moves replicas, then drains and removes a node', async () => {
  const finish = async ({ id }: { id: number }) =>
    expect((await http(1, `GET /v1/jobs/${id}?wait=60s`)).json.job.state).toBe('done');
  await finish((await http(1, 'POST /v1/shards/1/move', { from: 3, to: 4 })).json.job);
  const grpc = grpcClient(address(1, 'grpc'));
  const move = { shard: 1, fromNode: 2, toNode: 3 };
  await finish(await grpc.call('Admin/StartJob', { job: { move } }));
  await finish((await http(1, 'POST /v1/nodes/4/drain')).json.job);
  expect((await http(1, 'DELETE /v1/nodes/4?timeout=30s')).status).toBe(200);
  await waitFor(
    'three nodes',
    async () => (await http(1, 'GET /v1/nodes')).json.nodes.length === 3,
  );
});

describe.runIf(canRun('curl', ['--version']) && canRun('grpcurl', ['-version']))(
  'documented examples',
  () => {
    const page = [
      'docs/api.md',
      'docs/guide/transactions.md',
      'docs/guide/watch.md',
      'docs/guide/locks.md',
    ]
      .map((path) => readFileSync(join(PROJECT, path), 'utf8'))
      .join('');
    const blocks = (language: string) =>
      [...page.matchAll(/```(\w+)\n(.*?)```/gs)]
        .filter((match) => match[1] === language)
        .map((match) => match[2]!);
    const localize = (code: string) =>
      code
        .replaceAll('127.0.0.1:7410', address(1, 'grpc'))
        .replaceAll('127.0.0.1:7412', address(1, 'http'));
    const steps = blocks('console').flatMap((block) => block.split(/^\$ /m).slice(1));

    // Whitespace in the documented output is ignored, and an ellipsis matches anything.
    it.each(steps.map((step) => step.split('\n') as [string, ...string[]]))(
      '%s',
      async (command, ...output) => {
        const { all } = await execa({ all: true, reject: false })`sh -c ${localize(command)}`;
        const pattern = output
          .join('')
          .replace(/\s/g, '')
          .replace(/[^\w…]/g, '\\$&')
          .replaceAll('…', '.*');
        expect(all.replace(/\s/g, '')).toMatch(new RegExp(`^${pattern}$`));
      },
    );

    it.each(blocks('ts'))('TypeScript example %#', async (code) => {
      await execa({ cwd: PROJECT, input: localize(code) })`${process.execPath} --input-type=module`;
    });
  },
);

it('reads the same bytes through every API and node, also after the leader is killed', async () => {
  const keys: Buffer[] = [];
  const values: Buffer[] = [];
  async function writeAndReadBack(writer: number, readers: number[]) {
    for (const [name, api] of Object.entries(apisOf(writer))) {
      const label = Buffer.from(`${name}${writer}`);
      keys.push(Buffer.concat([label, ALL_BYTES]));
      values.push(Buffer.concat([ALL_BYTES, label, Buffer.from('\r\n')]));
      await api.put(keys.at(-1)!, values.at(-1)!);
    }
    for (const node of readers) {
      for (const [name, api] of Object.entries(apisOf(node))) {
        expect(await api.get(keys), `${name} on node ${node}`).toEqual(values);
      }
    }
  }
  expect((await http(1, 'POST /v1/shards/1/transfer?timeout=30s', { to: 3 })).status).toBe(200);
  await writeAndReadBack(3, [1, 2, 3]);
  const incrementOnce = async (node: number) =>
    (
      await send(address(node, 'http'), 'POST /v1/increment/once', undefined, {
        'idempotency-key': 'failover',
      })
    ).json.value;
  expect(await incrementOnce(3)).toBe('1');
  await kill(3);
  await waitUntilReady(address(2, 'http'));
  expect([await incrementOnce(2), await incrementOnce(1)]).toEqual(['1', '1']);
  await writeAndReadBack(2, [1, 2]);
});

it('tells an unknown outcome from a refusal when quorum is lost', async () => {
  const grpc = grpcClient(address(1, 'grpc'));
  expect((await http(1, 'POST /v1/shards/1/transfer?timeout=30s', { to: 2 })).status).toBe(200);
  // A frozen leader keeps its connections, so node 1 forwards writes and gets no reply.
  process.kill((await http(2, 'GET /v1/nodes')).json.nodes[1].pid, 'SIGSTOP');
  const put = () =>
    Promise.all([
      http(1, 'PUT /v1/kv/b?timeout=500ms'),
      grpc.call('Kv/Put', { key: Buffer.from('b') }, 1000).catch((error) => error),
    ]);
  expect(await put().finally(() => kill(2))).toMatchObject([
    { status: 504, json: { code: 'OUTCOME_UNKNOWN' } },
    { code: status.DEADLINE_EXCEEDED },
  ]);

  await waitFor(
    'a failing health check',
    async () => (await grpc.call('Health/Check')).status === 'NOT_SERVING',
  );
  expect((await http(1, 'GET /readyz')).status).toBe(503);
  expect((await http(1, 'GET /livez')).status).toBe(200);
  await expect
    .poll(put, { timeout: 30_000 })
    .toMatchObject([
      { status: 503, headers: { 'retry-after': '1' }, json: { kind: 'refused' } },
      { code: status.UNAVAILABLE },
    ]);
});
