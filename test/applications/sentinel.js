/**
 * Writes through Sentinel discovery until killed: `node sentinel.js CLIENT PORT...`. Prints each
 * number whose write was acknowledged. It ends up in the set `written:CLIENT`. The timeouts
 * are those that the Redis guide recommends.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';

const [client, ...ports] = process.argv.slice(2);
const name = 'mymaster';
const sentinels = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));
const options = { name, sentinels, socketTimeout: 2000, sentinelCommandTimeout: 2000 };
const report = (error) => console.error(String(error));

const writers = {
  ioredis() {
    const redis = new Redis(options).on('error', report);
    return (n) => redis.sadd(`written:${client}`, n);
  },
  'ioredis-detector'() {
    const redis = new Redis({
      name,
      sentinels,
      sentinelCommandTimeout: 2000,
      failoverDetector: true,
    }).on('error', report);
    redis.on('end', () => redis.connect().catch(report));
    return (n) => redis.sadd(`written:${client}`, n);
  },
  async 'node-redis'() {
    const { createSentinel } = await import('redis');
    const redis = await createSentinel({
      name,
      sentinelRootNodes: sentinels,
      sentinelClientOptions: { pingInterval: 1000, socket: { socketTimeout: 2000 } },
    })
      .on('error', report)
      .connect();
    return (n) => redis.sAdd(`written:${client}`, String(n));
  },
  async bullmq() {
    const { Queue, Worker } = await import('bullmq');
    // A worker blocks for up to 10 s.
    const connection = { ...options, socketTimeout: 15_000 };
    const redis = new Redis({ ...connection, maxRetriesPerRequest: null }).on('error', report);
    // A job whose reply was lost with its connection stalls, by default for a minute.
    const stalls = { lockDuration: 4000, stalledInterval: 1000, maxStalledCount: 100 };
    const process = (job) => redis.sadd(`written:${client}`, job.data.n);
    new Worker('jobs', process, { connection, concurrency: 8, ...stalls }).on('error', report);
    const queue = new Queue('jobs', { connection }).on('error', report);
    return async (n) => {
      // On a slow machine, the worker would fall further and further behind.
      while ((await queue.getWaitingCount()) > 2) await sleep(100);
      await queue.add('write', { n });
    };
  },
};

const write = await writers[client]();
for (let n = 0; ; n++) {
  await write(n).then(() => console.log(n), report);
  await sleep(100);
}
