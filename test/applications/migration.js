/**
 * An application with a BullMQ queue, sessions, counters and a consumer group, which moves from Redis to
 * rkv. `run PORT` works until its input ends, and prints its number of requests. `drain PORT REQUESTS`
 * does the remaining work, and checks that each request has had its effects exactly once.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';

const [mode, port, expected] = process.argv.slice(2);
const connection = { host: '127.0.0.1', port: Number(port) };
const redis = new Redis(connection);
const queue = new Queue('mail', { connection });
const worker = new Worker(
  'mail',
  async ({ data, attemptsMade }) => {
    if (data.id % 10 === 0 && attemptsMade === 0) throw new Error('the first attempt fails');
    await redis.rpush('sent', data.id);
  },
  { connection, concurrency: 8 },
);

async function handleRequest(id) {
  await queue.add(
    'send',
    { id },
    { attempts: 2, delay: id % 7 ? 0 : 300, priority: id % 3, removeOnComplete: 50 },
  );
  await redis
    .multi()
    .incr('requests')
    .hincrby('requests-by-user', id % 20, 1)
    .set(`session:short:${id}`, id, 'PX', 300)
    .hset(`session:${id % 20}`, 'last', id)
    .expire(`session:${id % 20}`, 3600)
    .xadd('orders', '*', 'id', id)
    .exec();
}

async function consume(start, shouldAcknowledge) {
  const reply = await redis.xreadgroup('GROUP', 'billing', 'worker', 'STREAMS', 'orders', start);
  const batch = redis.multi();
  for (const [entryId, [, id]] of reply?.[0][1] ?? [])
    if (shouldAcknowledge(id)) batch.rpush('billed', id).xack('orders', 'billing', entryId);
  await batch.exec();
}

async function run() {
  await redis.xgroup('CREATE', 'orders', 'billing', 0, 'MKSTREAM');
  let requests = 0;
  for (process.stdin.resume(); !process.stdin.readableEnded; await sleep(20)) {
    await handleRequest(requests++);
    await consume('>', (id) => id % 5 !== 0);
  }
  // Leaves waiting jobs, delayed jobs and undelivered orders.
  await worker.close();
  for (let i = 0; i < 50; i++) await handleRequest(requests++);
  console.log(requests);
}

async function drain(requests) {
  for (const start of ['0', '>']) await consume(start, () => true);
  while (await queue.getJobCountByTypes('waiting', 'prioritized', 'delayed', 'active'))
    await sleep(50);
  const ids = Array.from({ length: requests }, (_, id) => `${id}`);
  for (const list of ['sent', 'billed']) assert.deepEqual(await redis.sort(list), ids);
  const lag = "return redis.call('xinfo', 'groups', KEYS[1])[1][12]";
  assert.equal(await redis.eval(lag, 1, 'orders'), 0);
  assert.equal(await redis.get('requests'), `${requests}`);
}

await (mode === 'run' ? run() : drain(Number(expected)));
await Promise.all([worker.close(), queue.close(), redis.quit()]);
