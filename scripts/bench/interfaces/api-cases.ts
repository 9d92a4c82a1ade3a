/** The cases for the APIs, watches and locks. */
import assert from 'node:assert/strict';
import { type Dataset, times } from '../commands/dataset.js';
import { type InterfaceCase, loadOnce, type Run } from './case.js';
import type { Servers } from './servers.js';
import type { Coordinator, Pair, Store } from './store.js';

const CALLERS = 32;
const CONCURRENT_REQUESTS = 640;
const SEQUENTIAL_REQUESTS = 100;
const PAIRS_PER_WRITE = 100;
const WARM_UP = { gets: 2000, puts: 500, callers: 4 };

/** The size is part of each prefix, so that the keys of the sizes do not mix. */
export const recordPrefix = (d: Dataset): string => `record:${d.size}:`;
export const valueKey = (d: Dataset, i: number): string => `value:${d.size}:${i % CALLERS}`;
/** One byte per element. */
export const sizedValue = (d: Dataset): string => d.text.slice(0, d.size);
const record = (d: Dataset, i: number): Pair => [recordPrefix(d) + d.id(i), d.job(i)];
/** About 1, 10 and 100. */
const crowd = (d: Dataset): number => Math.round(d.size / 200);

async function putInBatches(store: Pick<Store, 'putMany'>, pairs: readonly Pair[]): Promise<void> {
  for (let i = 0; i < pairs.length; i += PAIRS_PER_WRITE)
    await store.putMany(pairs.slice(i, i + PAIRS_PER_WRITE));
}

export const loadRecords = (store: Store, d: Dataset): Promise<void> =>
  loadOnce(d, store, () =>
    putInBatches(store, [
      ...times(CALLERS, (i): Pair => [valueKey(d, i), sizedValue(d)]),
      ...times(d.size, (i) => record(d, i)),
    ]),
  );

/** Each caller waits for its reply before it sends the next request. */
const requests =
  (count: number, callers: number, send: (i: number, caller: number) => Promise<unknown>): Run =>
  async () => {
    let next = 0;
    const runCaller = async (caller: number) => {
      while (next < count) await send(next++, caller);
    };
    await Promise.all(times(callers, runCaller));
  };

const gets = (count: number, callers: number) => (store: Store, d: Dataset) => {
  const value = sizedValue(d);
  return requests(count, callers, async (i) => assert((await store.get(valueKey(d, i))) === value));
};

const puts = (count: number, callers: number) => (store: Store, d: Dataset) =>
  requests(count, callers, (i) => store.put(valueKey(d, i), sizedValue(d)));

const OPERATIONS: Readonly<Record<string, (store: Store, data: Dataset) => Run>> = {
  [`get, ${CALLERS} callers`]: gets(CONCURRENT_REQUESTS, CALLERS),
  [`put, ${CALLERS} callers`]: puts(CONCURRENT_REQUESTS, CALLERS),
  'get, one caller': gets(SEQUENTIAL_REQUESTS, 1),
  'put, one caller': puts(SEQUENTIAL_REQUESTS, 1),
  'batch get'(store, d) {
    const pairs = times(d.batch, (i) => record(d, d.pick(i)));
    const keys = pairs.map(([key]) => key);
    return async () => {
      const values = await store.getMany(keys);
      return () =>
        assert.deepEqual(
          values,
          pairs.map(([, value]) => value),
        );
    };
  },
  'batch put'(store, d) {
    const pairs = times(d.batch, (i) => record(d, d.pick(i)));
    return async () => {
      await store.putMany(pairs);
      return async () => assert.equal(await store.get(pairs.at(-1)![0]), pairs.at(-1)![1]);
    };
  },
  scan: (store, d) => async () => {
    const values = await store.scan(recordPrefix(d));
    return () => assert.deepEqual(values.sort(), times(d.size, d.job).sort());
  },
};

const warmStores = new WeakSet<Store>();

/** Lets Node.js compile the path of a request, in the client and in the servers. */
async function warmUp(store: Store, d: Dataset): Promise<void> {
  if (warmStores.has(store)) return;
  warmStores.add(store);
  await gets(WARM_UP.gets, WARM_UP.callers)(store, d)();
  await puts(WARM_UP.puts, WARM_UP.callers)(store, d)();
}

type StoreName = keyof Servers['stores'];

/** Each API with its peer. The last name is that of the store through which the peer is loaded. */
const APIS: readonly (readonly [string, StoreName, string, StoreName, StoreName])[] = [
  ['TypeScript client', 'client', 'ioredis on Redis', 'redis', 'redis'],
  ['gRPC', 'grpc', 'etcd', 'etcdGrpc', 'etcdGrpc'],
  ['HTTP', 'http', "etcd's JSON gateway", 'etcdHttp', 'etcdGrpc'],
  ['Upstash', 'upstash', 'ioredis on rkv', 'resp', 'client'],
];

const STORE_CASES = APIS.flatMap(([api, own, peerName, other, loader]) =>
  Object.entries(OPERATIONS).map(([operation, prepare]): InterfaceCase => {
    const on =
      (name: StoreName, loadWith: StoreName) =>
      async ({ stores }: Servers, d: Dataset) => {
        await loadRecords(await stores[loadWith](), d);
        const store = await stores[name]();
        await warmUp(store, d);
        return prepare(store, d);
      };
    return {
      name: `${api}, ${operation}`,
      api,
      rkv: on(own, 'client'),
      peerName,
      peer: on(other, loader),
    };
  }),
);

const COORDINATION: Readonly<Record<string, (store: Coordinator, data: Dataset) => Promise<Run>>> =
  {
    async 'Watch, many events'(store, d) {
      const pairs = times(d.batch, (i): Pair => [`event:${d.id(i)}`, d.job(i)]);
      const { received } = await store.watch('event:', pairs.length);
      return async () => void (await Promise.all([putInBatches(store, pairs), received]));
    },
    async 'Watch, many watchers'(store, d) {
      const watches = await Promise.all(
        times(crowd(d), () => store.watch('event:', SEQUENTIAL_REQUESTS)),
      );
      const write = requests(SEQUENTIAL_REQUESTS, 1, (i) =>
        store.put(`event:${d.id(i)}`, d.job(i)),
      );
      return async () =>
        void (await Promise.all([write(), ...watches.map((each) => each.received)]));
    },
    async 'Lock, many contenders'(store, d) {
      const contenders = await Promise.all(times(crowd(d), () => store.contender('report')));
      let holders = 0;
      return requests(Math.max(SEQUENTIAL_REQUESTS, crowd(d)), crowd(d), async (_, caller) => {
        const release = await contenders[caller]!();
        assert.equal(++holders, 1);
        await new Promise(setImmediate);
        holders--;
        await release();
      });
    },
  };

export const API_CASES: readonly InterfaceCase[] = [
  ...STORE_CASES,
  ...Object.entries(COORDINATION).map(
    ([name, prepare]): InterfaceCase => ({
      name,
      rkv: async ({ stores }, d) => prepare(await stores.client(), d),
      peerName: 'etcd',
      peer: async ({ stores }, d) => prepare(await stores.etcdGrpc(), d),
    }),
  ),
];
