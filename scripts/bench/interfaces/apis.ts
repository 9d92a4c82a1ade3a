/** rkv's APIs, and the Redis protocol, as stores. */
import { join } from 'node:path';
import { Redis } from 'ioredis';
import type { Client } from '../../../src/index.js';
import { ROOT } from '../../lib/paths.js';
import type { Scope } from '../../lib/scope.js';
import { type Coordinator, connectGrpc, connectHttp, type Pair, type Store } from './store.js';

const PAGE_KEYS = 1000;

export const overClient = (client: Client): Store & Coordinator => ({
  get: async (key) => String((await client.get(key))?.value),
  put: (key, value) => client.set(key, value),
  getMany: async (keys) => (await client.mget(keys)).map((item) => String(item?.value)),
  putMany: (pairs) => client.mset(pairs),
  async scan(prefix) {
    const values: string[] = [];
    for await (const { items } of client.scan({ prefix }))
      values.push(...items.map(({ value }) => String(value)));
    return values;
  },
  async watch(prefix, count) {
    const events = client.watch({ prefix, progress: true });
    await events.next();
    const receive = async () => {
      let seen = 0;
      for await (const { type } of events) if (type === 'put' && ++seen === count) break;
    };
    return { received: receive() };
  },
  contender: async (name) => async () => {
    const lock = await client.lock(name);
    return () => lock.release();
  },
});

export function overGrpc(scope: Scope, address: string): Store {
  const { unary, serverStream } = connectGrpc(scope, address, join(ROOT, 'proto/kv.proto'));
  const method = (name: string) =>
    [`/rkv.v1.Kv/${name}`, `${name}Request`, `${name}Reply`] as const;
  type Item = { value: Buffer };
  const get = unary<Item>(method('Get'));
  const put = unary(method('Put'));
  const batchGet = unary<{ results: { item: Item }[] }>(method('BatchGet'));
  const batchPut = unary(method('BatchPut'));
  const toItem = ([key, value]: Pair) => ({ key: Buffer.from(key), value: Buffer.from(value) });
  return {
    get: async (key) => String((await get({ key: Buffer.from(key) })).value),
    put: (key, value) => put(toItem([key, value])),
    getMany: async (keys) =>
      (await batchGet({ keys: keys.map((key) => Buffer.from(key)) })).results.map(({ item }) =>
        String(item.value),
      ),
    putMany: (pairs) => batchPut({ items: pairs.map(toItem) }),
    async scan(prefix) {
      const values: string[] = [];
      const replies = serverStream<{ items: Item[] }>(method('Scan'), {
        prefix: Buffer.from(prefix),
      });
      for await (const { items } of replies)
        values.push(...items.map(({ value }) => String(value)));
      return values;
    },
  };
}

export function overHttp(scope: Scope, address: string): Store {
  const http = connectHttp(scope, address);
  const valuesOf = (items: { value: string }[]) => items.map(({ value }) => value);
  return {
    get: (key) => http('GET', `/v1/kv/${key}`),
    put: (key, value) => http('PUT', `/v1/kv/${key}`, value),
    getMany: async (keys) =>
      valuesOf(JSON.parse(await http('POST', '/v1/batch/get', JSON.stringify({ keys }))).items),
    putMany: (pairs) =>
      http(
        'POST',
        '/v1/batch/put',
        JSON.stringify({ items: pairs.map(([key, value]) => ({ key, value })) }),
      ),
    async scan(prefix) {
      const values: string[] = [];
      for (let cursor = ''; cursor !== null;) {
        const page = JSON.parse(await http('GET', `/v1/kv?prefix=${prefix}&cursor=${cursor}`));
        values.push(...valuesOf(page.items));
        cursor = page.cursor;
      }
      return values;
    },
  };
}

/** A store on any transport for Redis's commands. */
function overCommands(call: (name: string, args: readonly string[]) => Promise<unknown>): Store {
  const getMany = (keys: readonly string[]) => call('MGET', keys) as Promise<string[]>;
  return {
    get: (key) => call('GET', [key]) as Promise<string>,
    put: (key, value) => call('SET', [key, value]),
    getMany,
    putMany: (pairs) => call('MSET', pairs.flat()),
    async scan(prefix) {
      const values: string[] = [];
      let cursor = '0';
      do {
        const args = [cursor, 'MATCH', `${prefix}*`, 'COUNT', String(PAGE_KEYS)];
        const [next, keys] = (await call('SCAN', args)) as [string, string[]];
        if (keys.length > 0) values.push(...(await getMany(keys)));
        cursor = next;
      } while (cursor !== '0');
      return values;
    },
  };
}

export function overUpstash(scope: Scope, address: string): Store {
  const http = connectHttp(scope, address, { authorization: 'Bearer any' });
  return overCommands(
    async (name, args) =>
      JSON.parse(await http('POST', '/upstash', JSON.stringify([name, ...args]))).result,
  );
}

export function overIoredis(scope: Scope, port: number): Store {
  const redis = new Redis({ host: '127.0.0.1', port, protocol: 2 });
  scope.defer(() => redis.disconnect());
  return overCommands((name, args) => redis.call(name, [...args]));
}
