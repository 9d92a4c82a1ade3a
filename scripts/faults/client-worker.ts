/** An rkv client in its own process, so it can run in a network namespace. Controlled over IPC. */
import { randomBytes } from 'node:crypto';
import { Redis } from 'ioredis';
import { connect } from '../../src/index.js';
import { classifyWrite, KEY_PREFIX, WriteStats } from './workload.js';

const PADDING = 'x'.repeat(200);
const READ_BATCH_SIZE = 500;

const client = await connect({ endpoints: process.argv.slice(2), timeoutMs: 10_000 });
const acknowledgedKeys: string[] = [];
let stats = new WriteStats();
let writers: Promise<void>[] = [];
let stopped = false;
let nextKey = 0;

const valueForKey = (key: string) => `${key}:${PADDING}`;
const write = (key: string, timeoutMs: number) =>
  classifyWrite(client.set(key, valueForKey(key), { timeoutMs }));

async function runWriter(): Promise<void> {
  while (!stopped) {
    const key = `${KEY_PREFIX}${nextKey++}`;
    const outcome = await write(key, 5_000);
    stats.record(outcome);
    if (outcome === 'ok') acknowledgedKeys.push(key);
  }
}

const methods = {
  startLoad(concurrency: number) {
    writers = Array.from({ length: concurrency }, runWriter);
  },
  /** Returns the statistics since the previous call. */
  takeStats() {
    const snapshot = stats.snapshot();
    stats = new WriteStats();
    return snapshot;
  },
  async stopAndReadBack() {
    stopped = true;
    await Promise.all(writers);
    let lost = 0;
    for (let offset = 0; offset < acknowledgedKeys.length; offset += READ_BATCH_SIZE) {
      const keys = acknowledgedKeys.slice(offset, offset + READ_BATCH_SIZE);
      const values = await client.mget(keys, { timeoutMs: 20_000 });
      lost += keys.filter((key, i) => values[i]?.value.toString() !== valueForKey(key)).length;
    }
    return { acknowledged: acknowledgedKeys.length, lost };
  },
  status: (node: number) => client.admin.status({ node, timeoutMs: 2_000 }),
  async set(key: string, value: string) {
    await client.set(key, value);
  },
  async get(key: string, timeoutMs: number) {
    return (await client.get(key, { timeoutMs }))?.value.toString() ?? null;
  },
  /** Sets `count` random values at once over the Redis protocol, whose clients do not retry errors. */
  async setLarge(address: string, count: number, bytes: number) {
    const set = async (key: string) => {
      const redis = new Redis(`redis://${address}`);
      await redis.set(key, randomBytes(bytes)).finally(() => redis.disconnect());
    };
    const results = await Promise.allSettled(
      Array.from({ length: count }, (_, i) => set(`large:${i}`)),
    );
    return results.flatMap((result) => (result.status === 'rejected' ? `${result.reason}` : []));
  },
  /** Writes one large value with default settings. */
  async writeLarge(api: 'http' | 'client' | 'mset', address: string, bytes: number) {
    const value = randomBytes(bytes);
    if (api === 'http') {
      const response = await fetch(`http://${address}/v1/kv/large`, { method: 'PUT', body: value });
      if (!response.ok) throw new Error(await response.text());
    } else if (api === 'client') {
      const other = await connect({ endpoints: [address] });
      await other.set('large', value).finally(() => other.close());
    } else {
      const redis = new Redis(`redis://${address}`);
      await redis.mset('a', value, 'b', '', 'c', '').finally(() => redis.disconnect());
    }
  },
  /** Sends `count` writes at once and returns how many were acknowledged. */
  async flood(count: number) {
    const writes = Array.from({ length: count }, (_, i) => write(`flood:${i}`, 3_000));
    return (await Promise.all(writes)).filter((outcome) => outcome === 'ok').length;
  },
};

export type ClientMethods = typeof methods;

process.on('message', async (call: { method: keyof ClientMethods; args: unknown[] }) => {
  try {
    process.send?.({ result: await Reflect.apply(methods[call.method], undefined, call.args) });
  } catch (error) {
    process.send?.({ error: String(error) });
  }
});
process.on('disconnect', () => process.exit(0));
process.send?.({ result: 'ready' });
